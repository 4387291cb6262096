// A stand-in for Flannel's CNI plugin, whose module the registry of Go modules refuses: it reads the subnet that
// flanneld leased for this node and hands the work to the plugin `bridge`, which lies beside it.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const leaseFile = "/run/flannel/subnet.env"

func main() {
	if os.Getenv("CNI_COMMAND") == "VERSION" {
		fmt.Println(`{"cniVersion":"1.0.0","supportedVersions":["0.3.0","0.3.1","0.4.0","1.0.0"]}`)
		return
	}
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		fail(5, err)
	}
	var config map[string]any
	if err := json.Unmarshal(input, &config); err != nil {
		fail(6, err)
	}
	lease, err := readLease()
	if err != nil {
		// A node that lost its lease must still be able to remove its pods.
		if os.Getenv("CNI_COMMAND") == "DEL" {
			return
		}
		fail(11, err)
	}
	output, err := delegate(config, lease)
	os.Stdout.Write(output)
	if err != nil {
		os.Exit(1)
	}
}

// delegate runs `bridge` with what Flannel's plugin fills in: the node's subnet and the cluster's route.
func delegate(config map[string]any, lease map[string]string) ([]byte, error) {
	bridge := map[string]any{"type": "bridge", "bridge": "cni0", "ipMasq": lease["FLANNEL_IPMASQ"] == "false"}
	for _, kept := range []string{"name", "cniVersion", "runtimeConfig"} {
		if value, given := config[kept]; given {
			bridge[kept] = value
		}
	}
	if wanted, given := config["delegate"].(map[string]any); given {
		for key, value := range wanted {
			bridge[key] = value
		}
	}
	if mtu := lease["FLANNEL_MTU"]; mtu != "" {
		bridge["mtu"] = json.Number(mtu)
	}
	bridge["ipam"] = map[string]any{
		"type":   "host-local",
		"ranges": [][]map[string]string{{{"subnet": lease["FLANNEL_SUBNET"]}}},
		"routes": []map[string]string{{"dst": lease["FLANNEL_NETWORK"]}},
	}
	input, err := json.Marshal(bridge)
	if err != nil {
		return nil, err
	}
	command := exec.Command(filepath.Join(filepath.Dir(os.Args[0]), "bridge"))
	command.Stdin = strings.NewReader(string(input))
	command.Stderr = os.Stderr
	return command.Output()
}

func readLease() (map[string]string, error) {
	text, err := os.ReadFile(leaseFile)
	if err != nil {
		return nil, err
	}
	lease := map[string]string{}
	for _, line := range strings.Split(string(text), "\n") {
		if key, value, found := strings.Cut(line, "="); found {
			lease[key] = value
		}
	}
	// The lease names the bridge's own address; `host-local` wants the network that it is in.
	_, subnet, err := net.ParseCIDR(lease["FLANNEL_SUBNET"])
	if err != nil || lease["FLANNEL_NETWORK"] == "" {
		return nil, fmt.Errorf("%s names no subnet", leaseFile)
	}
	lease["FLANNEL_SUBNET"] = subnet.String()
	return lease, nil
}

func fail(code int, err error) {
	answer, _ := json.Marshal(map[string]any{"cniVersion": "1.0.0", "code": code, "msg": err.Error()})
	os.Stdout.Write(answer)
	os.Exit(1)
}
