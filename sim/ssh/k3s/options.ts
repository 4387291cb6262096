/**
 * Flags that both server and agent accept; `name+` appends to a list. @see https://docs.k3s.io/cli/server and
 * https://docs.k3s.io/cli/agent
 */
const BOTH = `
debug v vmodule log alsologtostderr bind-address data-dir token token-file server kubelet-arg kube-proxy-arg
node-name with-node-id node-label node-taint image-credential-provider-bin-dir
image-credential-provider-config protect-kernel-defaults selinux lb-server-port docker
container-runtime-endpoint image-service-endpoint default-runtime disable-default-registry-endpoint
nonroot-devices pause-image snapshotter private-registry airgap-extra-registry node-ip node-external-ip
node-internal-dns node-external-dns resolv-conf flannel-iface flannel-conf flannel-cni-conf vpn-auth
vpn-auth-file enable-pprof rootless prefer-bundled-bin cluster-secret`

const SERVER = `
https-listen-port supervisor-port apiserver-port apiserver-bind-address advertise-address advertise-port
tls-san tls-san-security cluster-cidr service-cidr service-node-port-range cluster-dns cluster-domain
flannel-backend flannel-ipv6-masq flannel-external-ip egress-selector-mode servicelb-namespace
write-kubeconfig write-kubeconfig-mode write-kubeconfig-group helm-job-image helm-controller-arg agent-token
agent-token-file cluster-init cluster-reset cluster-reset-restore-path kube-apiserver-arg etcd-arg
kube-controller-manager-arg kube-scheduler-arg kube-cloud-controller-manager-arg kube-controller-arg
kube-cloud-controller-arg datastore-endpoint datastore-cafile datastore-certfile datastore-keyfile kine-tls
etcd-expose-metrics etcd-disable-snapshots etcd-snapshot-name etcd-snapshot-schedule-cron
etcd-snapshot-reconcile-interval etcd-snapshot-retention etcd-snapshot-dir etcd-snapshot-compress etcd-s3
etcd-s3-endpoint etcd-s3-endpoint-ca etcd-s3-skip-ssl-verify etcd-s3-access-key etcd-s3-secret-key
etcd-s3-session-token etcd-s3-bucket etcd-s3-bucket-lookup-type etcd-s3-region etcd-s3-folder
etcd-s3-retention etcd-s3-proxy etcd-s3-config-secret etcd-s3-insecure etcd-s3-timeout
default-local-storage-path disable disable-scheduler disable-cloud-controller disable-kube-proxy
disable-network-policy disable-helm-controller disable-apiserver disable-controller-manager disable-etcd
disable-agent embedded-registry supervisor-metrics system-default-registry secrets-encryption
secrets-encryption-provider`

const AGENT = `
disable-apiserver-lb no-flannel disable-selinux`

const words = (list: string): readonly string[] => list.trim().split(/\s+/)

/** Whether `k3s server` or `k3s agent` takes an option of this name in `config.yaml`. */
export function isOption(role: 'server' | 'agent', name: string): boolean {
  const bare = name.replace(/\+$/, '')
  return words(BOTH).includes(bare) || words(role === 'server' ? SERVER : AGENT).includes(bare)
}
