# yaml-language-server: $schema=../../../../schema/cluster.schema.json
# Proxmox VMs with kubeadm, CRI-O, Cilium, CephFS, one GPU node and Argo CD.
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: a-proxmox-cilium }
spec:
  kubernetes:
    distribution: kubeadm
    version: 1.36
    runtime: crio # the minor version follows Kubernetes
    firewall: managed

  endpoint: { address: 10.0.4.11, port: 6443 }

  network:
    pods: 10.244.0.0/16
    services: 10.96.0.0/12
    cni:
      kind: cilium
      encryption: wireguard
      loadBalancer: { announce: l2, addresses: [10.0.4.200-10.0.4.220] }
      gatewayApi: true
      hubble: { ui: true, metrics: [dns, drop, tcp, flow, http] }

  providers:
    pve:
      kind: proxmox
      connection: lab
      image: ubuntu-24.04
      storage: local-zfs
      imageStorage: local
      bridge: vmbr0
      gateway: 10.0.4.1
      nameservers: [10.0.4.1, 9.9.9.9]

  machines:
    - name: cp-1
      role: control-plane
      provider: pve
      node: pve1
      id: 401
      address: 10.0.4.11/24
      cores: 4
      memory: 8GiB
      disk: 40GiB
    - name: w-{1..2}
      role: worker
      provider: pve
      node: [pve1, pve2]
      id: 411..
      address: 10.0.4.21../24
      cores: 8
      memory: 32GiB
      disk: 100GiB
      labels: { workload: general }
    - name: cuda-1
      role: worker
      provider: pve
      node: pve1
      id: 421
      address: 10.0.4.31/24
      cores: 8
      memory: 32GiB
      disk: 150GiB
      passthrough: [gpu-a2000] # a resource mapping that includes the GPU and its audio function
      gpus: { nvidia: 1, driver: host, driverBranch: second-latest }
      labels: { compute: cuda }

  gitops:
    engine: argocd
    project: homelab
    domain: argocd.home.example.org
    secrets: { sops: true, separate: true }

  components:
    cephfs:
      fsid: 8f6b1f7c-2d0e-4f6a-9c55-2f6f2b1f0a11
      monitors: [10.0.4.41, 10.0.4.42, 10.0.4.43]
      classes:
        - { name: cephfs, default: true, reclaim: Delete }
        - { name: cephfs-retain, reclaim: Retain }
    gpu-device-plugin: {}
    dcgm: {}
    monitoring:
      host: grafana.home.example.org
      storage: { class: cephfs, size: 50Gi }
      grafanaStorage: { class: cephfs, size: 1Gi }
    cert-manager: { issuer: { selfSigned: true } }
    gateway: { class: cilium, address: 10.0.4.200, hosts: ['*.home.example.org'] }
