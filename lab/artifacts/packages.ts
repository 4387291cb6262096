import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { SmallPackage } from '../apt-repository.ts'
import { DEBIAN_RELEASES, type DebianVersion } from '../debian-release.ts'
import { cniPlugins } from './cni-plugins.ts'
import { criTools } from './cri-tools.ts'
import { debianPrograms } from './debian-programs.ts'
import type { Artifact } from './artifact.ts'

/**
 * The packages of one Kubernetes minor, as on `pkgs.k8s.io`. @see
 * https://github.com/kubernetes/release/tree/master/cmd/krel/templates/latest
 */
export function kubernetesPackages(
  kubernetes: Artifact,
  folderOf: (artifact: Artifact) => string,
): readonly SmallPackage[] {
  const from = (program: string): string => join(folderOf(kubernetes), program)
  const version = `${kubernetes.version}-1.1`
  return [
    {
      name: 'kubeadm',
      version,
      description: 'Command-line utility for administering a Kubernetes cluster',
      programs: { 'usr/bin/kubeadm': from('kubeadm') },
      files: { 'usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf': KUBEADM_DROP_IN },
    },
    {
      name: 'kubectl',
      version,
      description: 'Command-line utility for interacting with a Kubernetes cluster',
      programs: { 'usr/bin/kubectl': from('kubectl') },
      files: {},
    },
    {
      name: 'kubelet',
      version,
      depends: ['kubernetes-cni (>= 1.2.0)', 'mount', 'util-linux'],
      fields: ['Recommends: iptables (>= 1.8.4)'],
      description: 'Node agent for Kubernetes clusters',
      programs: { 'usr/bin/kubelet': from('kubelet') },
      files: {
        'usr/lib/systemd/system/kubelet.service': KUBELET_UNIT,
        'etc/default/kubelet': 'KUBELET_EXTRA_ARGS=\n',
        'etc/kubernetes/manifests/.kubelet-keep': '',
        'var/lib/kubelet/.kubelet-keep': '',
      },
      conffiles: ['/etc/default/kubelet'],
    },
    {
      name: 'kubernetes-cni',
      version: `${cniPlugins.version}-1.1`,
      description: 'Binaries required to provision kubernetes container networking',
      programs: Object.fromEntries(
        readdirSync(folderOf(cniPlugins)).map((name) => [`opt/cni/bin/${name}`, join(folderOf(cniPlugins), name)]),
      ),
      files: {},
    },
    {
      name: 'cri-tools',
      version: `${criTools.version}-1.1`,
      description: 'Command-line utility for interacting with a container runtime',
      programs: { 'usr/bin/crictl': join(folderOf(criTools), 'crictl') },
      files: {},
    },
  ]
}

/** `containerd.io` as in Docker's repository; its runc is Debian's. */
export function containerdPackage(
  containerd: Artifact,
  debian: DebianVersion,
  folderOf: (artifact: Artifact) => string,
): SmallPackage {
  const { version } = containerd
  return {
    name: 'containerd.io',
    version: `${version}-1~debian.${debian}~${DEBIAN_RELEASES[debian].codename}`,
    depends: ['libc6', 'libseccomp2 (>= 2.5.0)'],
    fields: ['Provides: containerd, runc', 'Conflicts: containerd, runc', 'Replaces: containerd, runc'],
    description: 'An open and reliable container runtime',
    programs: {
      ...Object.fromEntries(
        ['containerd', 'containerd-shim-runc-v2', 'ctr'].map((name) => [
          `usr/bin/${name}`,
          join(folderOf(containerd), name),
        ]),
      ),
      'usr/bin/runc': join(folderOf(debianPrograms), 'root/usr/sbin/runc'),
    },
    files: {
      'usr/lib/systemd/system/containerd.service': CONTAINERD_UNIT,
      // Docker does not need the CRI plugin, so its package disables it.
      'etc/containerd/config.toml': `# containerd ${version}\ndisabled_plugins = ["cri"]\n`,
    },
    conffiles: ['/etc/containerd/config.toml'],
    postinst: 'systemctl daemon-reload\nsystemctl enable --now containerd.service',
  }
}

const KUBEADM_DROP_IN = `[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
# kubeadm writes this one.
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
# The administrator's own: KUBELET_EXTRA_ARGS.
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
`

const KUBELET_UNIT = `[Unit]
Description=kubelet: The Kubernetes Node Agent
Documentation=https://kubernetes.io/docs/
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=/usr/bin/kubelet
Restart=always
StartLimitInterval=0
RestartSec=10

[Install]
WantedBy=multi-user.target
`

const CONTAINERD_UNIT = `[Unit]
Description=containerd container runtime
Documentation=https://containerd.io
After=network.target dbus.service local-fs.target

[Service]
ExecStartPre=-/sbin/modprobe overlay
ExecStart=/usr/bin/containerd
Type=notify
Delegate=yes
KillMode=process
Restart=always
RestartSec=5
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity
OOMScoreAdjust=-999

[Install]
WantedBy=multi-user.target
`
