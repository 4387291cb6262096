# yaml-language-server: $schema=../../../../schema/cluster.schema.json
# One Proxmox host: K3s with three control planes, four workers with two GPUs each, Rancher and Fleet, JupyterHub.
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: b-k3s-gpu-lab }
spec:
  kubernetes:
    distribution: k3s
    version: 1.36
    datastore: etcd
    disable: [traefik, servicelb, local-storage]

  endpoint:
    address: 10.20.0.10
    managedBy: kube-vip
    certSANs: [lab.example.org]

  network:
    pods: 10.42.0.0/16
    services: 10.43.0.0/16
    cni: { kind: flannel, backend: vxlan }

  providers:
    pve:
      kind: proxmox
      connection: gpu-lab
      template: 9000 # a cloud-init template with q35 and OVMF
      storage: nvme
      bridge: vmbr0
      gateway: 10.20.0.1

  machines:
    - name: cp-{1..3}
      role: control-plane
      provider: pve
      node: pve1
      id: 501..
      address: 10.20.0.11../24
      cores: 4
      memory: 16GiB
      disk: 100GiB
      labels: { node-type: control }
      taints: ['node-role.kubernetes.io/control-plane:PreferNoSchedule'] # Fleet and Rancher run on these nodes
    # Four separate entries, because each worker has its own GPUs and pinned cores.
    - name: gpu-1
      role: worker
      provider: pve
      node: pve1
      id: 511
      address: 10.20.0.21/24
      cores: 16
      memory: 128GiB
      disk: 500GiB
      extraDisks: [{ storage: nvme, size: 1TiB, purpose: scratch }]
      passthrough: [gpu-1a, gpu-1b]
      performance: { pinnedCores: 0-15, hugePages: true }
      gpus: { nvidia: 2, driver: operator }
      labels: { node-type: gpu }
      taints: ['nvidia.com/gpu=present:NoSchedule']
    - name: gpu-2
      role: worker
      provider: pve
      node: pve1
      id: 512
      address: 10.20.0.22/24
      cores: 16
      memory: 128GiB
      disk: 500GiB
      extraDisks: [{ storage: nvme, size: 1TiB, purpose: scratch }]
      passthrough: [gpu-2a, gpu-2b]
      performance: { pinnedCores: 16-31, hugePages: true }
      gpus: { nvidia: 2, driver: operator }
      labels: { node-type: gpu }
      taints: ['nvidia.com/gpu=present:NoSchedule']
    - name: gpu-3
      role: worker
      provider: pve
      node: pve1
      id: 513
      address: 10.20.0.23/24
      cores: 16
      memory: 128GiB
      disk: 500GiB
      extraDisks: [{ storage: nvme, size: 1TiB, purpose: scratch }]
      passthrough: [gpu-3a, gpu-3b]
      performance: { pinnedCores: 32-47, hugePages: true }
      gpus: { nvidia: 2, driver: operator }
      labels: { node-type: gpu }
      taints: ['nvidia.com/gpu=present:NoSchedule']
    - name: gpu-4
      role: worker
      provider: pve
      node: pve1
      id: 514
      address: 10.20.0.24/24
      cores: 16
      memory: 128GiB
      disk: 500GiB
      extraDisks: [{ storage: nvme, size: 1TiB, purpose: scratch }]
      passthrough: [gpu-4a, gpu-4b]
      performance: { pinnedCores: 48-63, hugePages: true }
      gpus: { nvidia: 2, driver: operator }
      labels: { node-type: gpu }
      taints: ['nvidia.com/gpu=present:NoSchedule']

  gitops:
    engine: fleet
    secrets: { sops: true, separate: true }

  access: { sshFrom: [10.20.0.0/24] }

  backup:
    etcd:
      schedule: '0 */6 * * *'
      keep: 28
      recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p] # keep the private key offline
      s3: { endpoint: 'https://s3.example.org', bucket: lab-etcd, secret: etcd-s3 }
    volumes:
      s3: { endpoint: 'https://s3.example.org', bucket: lab-velero, secret: velero-s3 }

  components:
    cert-manager: { issuer: { selfSigned: true } }
    traefik: { address: 10.20.0.200 }
    metallb: { addresses: [10.20.0.200-10.20.0.219] }
    ingress: { class: traefik, domain: lab.example.org, issuer: self-signed }
    nfs:
      server: 10.20.0.5
      path: /export/k8s
      class: nfs-client
      mountOptions: [rsize=1048576, wsize=1048576, nfsvers=4.2]
    scratch: { class: fast-scratch, path: /var/lib/scratch, purpose: scratch }
    gpu-operator: { dcgm: true, mig: none }
    rancher: { host: rancher.lab.example.org, replicas: 3 }
    jupyterhub:
      host: jupyter.lab.example.org
      auth: dummy
      cullAfter: 1h
      profiles:
        - { name: CPU only, image: 'quay.io/jupyter/scipy-notebook:2026-10-05' }
        - { name: One GPU (PyTorch), image: 'quay.io/jupyter/pytorch-notebook:cuda12-2026-10-05', gpus: 1, memory: 64Gi }
        - { name: Two GPUs (PyTorch), image: 'quay.io/jupyter/pytorch-notebook:cuda12-2026-10-05', gpus: 2, memory: 110Gi }
        # A pod gets the GPUs of one machine, so two is the most that a profile can have here.
        - { name: Two GPUs (TensorFlow), image: 'quay.io/jupyter/tensorflow-notebook:cuda-2026-10-05', gpus: 2, memory: 110Gi }
      home: { class: nfs-client, size: 50Gi }
      scratch: { class: fast-scratch, size: 200Gi }
    monitoring: { host: grafana.lab.example.org, logs: loki }
    quotas:
      jupyter:
        { cpu: 64, memory: 512Gi, gpus: 8, defaults: { cpu: 4, memory: 16Gi } }
