# yaml-language-server: $schema=../../../../schema/cluster.schema.json
# Workstations on a tailnet: K3s over Tailscale, reserved CPU and memory, Flux, SOPS and shared services.
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: d-k3s-tailnet }
spec:
  kubernetes:
    distribution: k3s
    version: 1.36
    datastore: sqlite
    disable: [traefik, local-storage]
    tailnet: { cidr: 100.64.0.0/10, interface: tailscale0 }

  network:
    pods: 10.42.0.0/16
    services: 10.43.0.0/16
    dnsDomain: cluster.local
    cni: { kind: flannel, interface: tailscale0 }

  machines:
    - name: desk
      role: control-plane
      host: 100.101.1.1
      user: ops
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIF7U4qAfI9pu0z1sCou5q8p5w2wZ6Cu7No1s6g2r4e5F
      workstation: true
      reserved: { cpu: 2, memory: 8Gi }
    - name: laptop
      role: worker
      host: 100.101.1.2
      user: ops
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG8V5rBgJ0qv1A2tDpv6r9q6x3xA7Dv8Op2t7h3s5f6G
      workstation: true
      optional: true
      reserved: { cpu: 4, memory: 12Gi }
      taints: ['workstation=true:NoSchedule'] # keeps the databases' local volumes off a machine that sleeps
    - name: gpu-box
      role: worker
      host: 100.101.1.3
      user: ops
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIH9W6sChK1rw2B3uEqw7s0r7y4yB8Ew9Pq3u8i4t6g7H
      workstation: true
      labels: { gpu: 'true' }
      gpus: { nvidia: 1, sharing: { timeSlicing: 4 } }

  gitops:
    engine: flux
    interval: 1m
    secrets: { sops: true, separate: true }

  backup:
    etcd:
      schedule: '0 2 * * *'
      keep: 14
      recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p] # keep the private key offline

  components:
    cert-manager:
      issuer:
        acme: letsencrypt
        email: ops@example.org
        dns01: { provider: cloudflare, zone: example.org }
      certificates:
        - { name: wildcard, namespace: traefik, dnsNames: ['*.home.example.org'] }
    traefik:
      address: 100.101.1.1
    external-dns:
      provider: cloudflare
      zones: [example.org]
    local-path: { default: true }
    gpu-operator: {}
    postgresql: { storage: { size: 20Gi }, host: postgres.home.example.org, secret: postgresql }
    valkey: { storage: { size: 2Gi }, host: redis.home.example.org, secret: valkey }
    authentik: { host: auth.home.example.org, secret: authentik }
    monitoring: { retention: 168h }
