# yaml-language-server: $schema=../../../../schema/cluster.schema.json
# Existing Debian hosts with the cluster that Kubespray would build: kubeadm, containerd, Calico and node-local DNS, and
# the GPU operator with time-slicing.
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: c-kubespray-hosts }
spec:
  kubernetes:
    distribution: kubeadm
    version: 1.35.4
    runtime: { kind: containerd, storageDir: /var/lib/containerd, stateDir: /run/containerd }
    nodeLocalDns: true
    nodePrefix: 24
    kubelet:
      maxPods: 110
      systemReserved: { cpu: 500m, memory: 512Mi }

  network:
    pods: 10.244.0.0/16
    services: 10.96.0.0/12
    cni:
      kind: calico
      version: 3.31.5
      encapsulation: VXLAN
      networkPolicy: true
      mtu: 1440

  machines:
    - name: cp-1
      role: control-plane
      host: 192.168.30.11
      user: debian
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB3Q0mWbE5lq6v7oYkq1m4l1s8sV2yq3JkXo2c8n0a1B
    - name: cpu-1
      role: worker
      host: 192.168.30.21
      user: debian
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIC4R1nXcF6mr7w8pZlr2n5m2t9tW3zr4KlYp3d9o1b2C
      labels: { workload-type: general }
    - name: gpu-a
      role: worker
      host: 192.168.30.31
      user: debian
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID5S2oYdG7ns8x9qAms3o6n3u0uX4As5LmZq4e0p2c3D
      labels: { workload-type: inference, gpu-model: rtx-3090, inference-ready: 'true' }
      taints: ['nvidia.com/gpu=present:NoSchedule']
      gpus: { nvidia: all, driver: none, sharing: { timeSlicing: 4 } }
    - name: gpu-b # a different GPU model
      role: worker
      host: 192.168.30.32
      user: debian
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIE6T3pZeH8ot9y0rBnt4p7o4v1vY5Bt6Mn0r5f1q3d4E
      labels: { workload-type: training, gpu-model: rtx-4090 }
      taints: ['nvidia.com/gpu=present:NoSchedule']
      gpus: { nvidia: all, driver: none } # install Debian's driver; the operator has none for Debian

  gitops:
    engine: flux
    interval: 1m
    secrets: { sops: true, separate: true }

  components:
    gpu-operator: { toolkit: true, dcgm: true, mig: none, timeSlicing: 4 }
    metrics-server: { insecureKubeletTls: true }
    monitoring: {}
    metallb: { addresses: [192.168.30.200-192.168.30.219] }
    traefik: {}
    ingress: { class: traefik, domain: apps.example.org }
