# yaml-language-server: $schema=../../../../schema/cluster.schema.json
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes:
    distribution: kubeadm
    version: 1.36
  network:
    pods: 10.244.0.0/16
    services: 10.96.0.0/16
    cni: { kind: flannel }
  providers:
    pve:
      kind: proxmox
      connection: lab # the URL and token are in runner.yaml
      image: debian-13
      storage: local-lvm
      bridge: vmbr0
      gateway: 10.4.0.1
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 2, memory: 4GiB, disk: 40GiB }
    - { name: 'w-{1..2}', role: worker, provider: pve, node: pve1, id: 411.., address: 10.4.0.21../24, cores: 4, memory: 8GiB, disk: 60GiB }
  gitops: { engine: flux }
