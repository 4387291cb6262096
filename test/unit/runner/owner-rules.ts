/** Rules of a host's owner that mention the cluster's names. */
export const OWNER_RULES = `*filter
:DOCKER-USER - [0:0]
:MY-KUBE-API - [0:0]
-A INPUT -p tcp -m tcp --dport 6443 -j MY-KUBE-API
-A INPUT -p udp -m udp --dport 8472 -m comment --comment "flannel, not -j KUBE-FIREWALL or CNI-X" -j ACCEPT
-A FORWARD -i flannel.1 -j DOCKER-USER
-A MY-KUBE-API -s 10.4.0.0/24 -j ACCEPT
COMMIT
*nat
-A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
COMMIT
`

/** A Podman container with a published port, on a host where the portmap plugin has already made its shared chain. */
export const PODMAN_RULES = String.raw`*nat
:CNI-9f8e7d6c5b4a39281706f5e4 - [0:0]
:CNI-DN-9f8e7d6c5b4a39281706f - [0:0]
-A POSTROUTING -s 10.88.0.2/32 -m comment --comment "name: \"podman\" id: \"7d793037\"" -j CNI-9f8e7d6c5b4a39281706f5e4
-A CNI-DN-9f8e7d6c5b4a39281706f -p tcp -m tcp --dport 8080 -j DNAT --to-destination 10.88.0.2:80
-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \"podman\" id: \"7d793037\"" -m multiport --dports 8080 -j CNI-DN-9f8e7d6c5b4a39281706f
COMMIT
`
