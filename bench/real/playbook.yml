# Prepares a host for kubeadm as Slipway does, using only ansible-core modules.
# `name`, `mirror` and `registry` come from the inventory.
- hosts: all
  become: true
  gather_facts: true
  vars:
    kubernetes: '{{ mirror }}/pkgs.k8s.io/core:/stable:/v1.36/deb/'
    docker: '{{ mirror }}/download.docker.com/linux/debian'
  tasks:
    - name: Host name
      ansible.builtin.hostname: { name: '{{ name }}', use: systemd }
    - name: Timers of apt
      ansible.builtin.systemd: { name: '{{ item }}', state: stopped, masked: true }
      loop: [apt-daily.timer, apt-daily-upgrade.timer, unattended-upgrades.service]
    - name: Swap
      ansible.builtin.command: swapoff -a
      changed_when: false
    - name: Modules to load at boot
      ansible.builtin.copy: { dest: /etc/modules-load.d/kubernetes.conf, content: "br_netfilter\noverlay\n", mode: '0644' }
    - name: Load modules
      ansible.builtin.command: modprobe -a br_netfilter overlay
      changed_when: false
    - name: Kernel settings
      ansible.builtin.copy:
        dest: /etc/sysctl.d/90-kubernetes.conf
        mode: '0644'
        content: |
          fs.inotify.max_user_instances = 8192
          fs.inotify.max_user_watches = 524288
          kernel.panic = 10
          kernel.panic_on_oops = 1
          net.bridge.bridge-nf-call-ip6tables = 1
          net.bridge.bridge-nf-call-iptables = 1
          net.ipv4.ip_forward = 1
          vm.max_map_count = 262144
          vm.overcommit_memory = 1
          vm.panic_on_oom = 0
      register: settings
    - name: Apply kernel settings
      ansible.builtin.command: sysctl -q -p /etc/sysctl.d/90-kubernetes.conf
      when: settings.changed
    - name: Keys
      ansible.builtin.command: /usr/lib/apt/apt-helper -q download-file {{ item.url }} /etc/apt/keyrings/{{ item.name }}.asc
      args: { creates: '/etc/apt/keyrings/{{ item.name }}.asc' }
      loop:
        - { name: kubernetes, url: '{{ kubernetes }}Release.key' }
        - { name: docker, url: '{{ docker }}/gpg' }
    - name: Repositories
      ansible.builtin.copy:
        dest: '/etc/apt/sources.list.d/{{ item.name }}.list'
        content: "deb [signed-by=/etc/apt/keyrings/{{ item.name }}.asc] {{ item.line }}\n"
        mode: '0644'
      loop:
        - { name: kubernetes, line: '{{ kubernetes }} /' }
        - { name: docker, line: '{{ docker }} bookworm stable' }
      register: repositories
    - name: Lists
      ansible.builtin.apt: { update_cache: true }
      when: repositories.changed
    - name: Packages
      ansible.builtin.apt:
        name: [ca-certificates, chrony, conntrack, ethtool, iptables, nftables, socat, containerd.io, kubeadm, kubectl, kubelet]
        install_recommends: false
    - name: Held packages
      ansible.builtin.dpkg_selections: { name: '{{ item }}', selection: hold }
      loop: [containerd.io, kubeadm, kubectl, kubelet]
    - name: containerd
      ansible.builtin.copy:
        dest: /etc/containerd/config.toml
        mode: '0644'
        content: |
          version = 3
          imports = ["/etc/containerd/conf.d/*.toml"]

          [plugins.'io.containerd.cri.v1.images'.pinned_images]
            sandbox = "registry.k8s.io/pause:3.10.2"

          [plugins.'io.containerd.cri.v1.images'.registry]
            config_path = "/etc/containerd/certs.d"

          [plugins.'io.containerd.cri.v1.runtime']
            stats_collect_period = "1m"

          [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
            runtime_type = "io.containerd.runc.v2"

          [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
            SystemdCgroup = true
      notify: restart containerd
    - name: Folders of mirrors
      ansible.builtin.file: { path: '/etc/containerd/certs.d/{{ item }}', state: directory, mode: '0755' }
      loop: [docker.io, ghcr.io, registry.k8s.io]
    - name: Mirrors
      ansible.builtin.copy:
        dest: '/etc/containerd/certs.d/{{ item }}/hosts.toml'
        content: "server = \"https://{{ item }}\"\n\n[host.\"{{ registry }}\"]\n  capabilities = [\"pull\", \"resolve\"]\n"
        mode: '0644'
      loop: [docker.io, ghcr.io, registry.k8s.io]
    - name: crictl
      ansible.builtin.copy:
        dest: /etc/crictl.yaml
        content: "runtime-endpoint: unix:///run/containerd/containerd.sock\nimage-endpoint: unix:///run/containerd/containerd.sock\ntimeout: 10\n"
        mode: '0644'
    - name: Services
      ansible.builtin.systemd: { name: '{{ item }}', enabled: true }
      loop: [containerd, kubelet, chrony]
    - name: Running services
      ansible.builtin.systemd: { name: '{{ item }}', state: started }
      loop: [containerd, chrony]
  handlers:
    - name: restart containerd
      ansible.builtin.systemd: { name: containerd, state: restarted }
