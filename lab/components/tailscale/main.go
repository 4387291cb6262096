// Runs Tailscale's test control server with a DERP relay. Upstream's cmd/testcontrol listens only on loopback and
// accepts any auth key.
//
// Usage: control ADDRESS AUTH_KEY PEM_FILE, where the file has a certificate for the address and its key.
// POST http://ADDRESS/expire/HOSTNAME expires a machine's login.
package main

import (
	"log"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"tailscale.com/tailcfg"
	"tailscale.com/tstest/integration"
	"tailscale.com/tstest/integration/testcontrol"
	"tailscale.com/types/logger"
)

const keyLifetime = 180 * 24 * time.Hour

// The methods of testing.TB that starting the relay calls.
type noTest struct{ testing.TB }

func (noTest) Helper()             {}
func (noTest) Cleanup(func())      {}
func (noTest) Logf(string, ...any) {}
func (noTest) Fatal(args ...any)   { log.Fatal(args...) }

func main() {
	address, authKey, pem := os.Args[1], os.Args[2], os.Args[3]
	control := &testcontrol.Server{
		DERPMap:          integration.RunDERPAndSTUN(noTest{}, logger.Discard, address),
		ExplicitBaseURL:  "https://" + address,
		RequireAuthKey:   authKey,
		MagicDNSDomain:   "tailnet.lab",
		TagOwners:        map[string][]string{},
		AllOnline:        true,
		SSHPolicy:        &tailcfg.SSHPolicy{},
		AllNodesSameUser: true,
	}
	// The test server gives a new node key no expiry, or that of the key it replaces.
	var seen sync.Map
	control.HoldMapRequest = func(request *tailcfg.MapRequest) func() {
		if _, known := seen.LoadOrStore(request.NodeKey, true); !known {
			if node := control.Node(request.NodeKey); node != nil {
				node.KeyExpiry = time.Now().Add(keyLifetime)
				control.UpdateNode(node)
			}
		}
		return nil
	}
	http.HandleFunc("POST /expire/{hostname}", func(_ http.ResponseWriter, request *http.Request) {
		for _, node := range control.AllNodes() {
			if node.Hostinfo.Hostname() == request.PathValue("hostname") {
				node.KeyExpiry = time.Now().Add(-time.Minute)
				control.UpdateNode(node)
			}
		}
	})
	go func() { log.Fatal(http.ListenAndServe(address+":80", nil)) }()
	log.Fatal(http.ListenAndServeTLS(address+":443", pem, pem, control))
}
