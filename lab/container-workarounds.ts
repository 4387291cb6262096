import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { GOGC } from './go-environment.ts'

/** Sysctls of the shared kernel. Each machine gets private files to write and read back. */
const SHARED_SETTINGS: readonly string[] = [
  'fs/file-max',
  'fs/inotify/max_user_instances',
  'fs/inotify/max_user_watches',
  'fs/nr_open',
  'kernel/keys/root_maxbytes',
  'kernel/keys/root_maxkeys',
  'kernel/panic',
  'kernel/panic_on_oops',
  'kernel/pid_max',
  'vm/max_map_count',
  'vm/overcommit_memory',
  'vm/panic_on_oom',
  'vm/swappiness',
]

/** Kernel features that Kubernetes needs: module path by config option. */
const MODULES: Readonly<Record<string, string>> = {
  OVERLAY_FS: 'fs/overlayfs/overlay',
  BRIDGE: 'net/bridge/bridge',
  BRIDGE_NETFILTER: 'net/bridge/br_netfilter',
  NF_CONNTRACK: 'net/netfilter/nf_conntrack',
  NF_TABLES: 'net/netfilter/nf_tables',
  IP_VS: 'net/netfilter/ipvs/ip_vs',
  IP_VS_RR: 'net/netfilter/ipvs/ip_vs_rr',
  VXLAN: 'drivers/net/vxlan/vxlan',
  WIREGUARD: 'drivers/net/wireguard/wireguard',
}

/** Host devices that container runtimes, overlay networks and the kubelet open. */
const DEVICES: readonly string[] = ['/dev/fuse', '/dev/kmsg', '/dev/net/tun']
/** Host-wide limits, sized for ten machines with a few dozen pods each. */
const SHARED_LIMITS: Readonly<Record<string, number>> = {
  'fs/inotify/max_user_instances': 8_192,
  'fs/inotify/max_user_watches': 524_288,
}
/** kube-proxy's defaults. It cannot write this sysctl in a container, and does not try if the value already matches. */
const CONNTRACK_PER_CORE = 32_768
const CONNTRACK_LEAST = 131_072
/** A cgroup v2 mount for kubeadm, which checks the first one in /proc/mounts. */
const GROUP2 = '/usr/lib/lab/cgroup2'

interface Workarounds {
  readonly files: readonly { readonly path: string; readonly text: string; readonly mode: number }[]
  /** Extra arguments for systemd-nspawn. */
  readonly inside: readonly string[]
}

/**
 * All workarounds for sharing the host's kernel. They live here so that the code under test does not need to know that
 * it runs in a container.
 * @param kernel - As `uname -r` prints it.
 * @param groups - The machine's cgroup v1 directories; empty on a cgroup v2 host.
 * @param folder - The machine's directory on the host, not visible from inside.
 */
export function containerWorkarounds(kernel: string, groups: readonly string[], folder: string): Workarounds {
  const modules = `/lib/modules/${kernel}`
  const service = (name: string, start: string): Workarounds['files'] => [
    {
      path: `etc/systemd/system/${name}.service`,
      text: `[Unit]\nDefaultDependencies=no\nBefore=cloud-init-local.service systemd-networkd.service systemd-sysctl.service sysinit.target\n\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=${start}\n\n[Install]\nWantedBy=sysinit.target\n`,
      mode: 0o644,
    },
    {
      path: `etc/systemd/system/sysinit.target.d/${name}.conf`,
      text: `[Unit]\nWants=${name}.service\n`,
      mode: 0o644,
    },
  ]
  return {
    files: [
      ...service('lab-settings', '/usr/local/sbin/lab-settings'),
      { path: 'usr/local/sbin/lab-settings', text: SETTINGS, mode: 0o755 },
      // The clock belongs to the host, so chrony runs without adjusting it.
      {
        path: 'etc/systemd/system/chrony.service.d/lab.conf',
        text: '[Unit]\nConditionCapability=\n\n[Service]\nExecStart=\nExecStart=!/usr/sbin/chronyd -x -F 0\n',
        mode: 0o644,
      },
      // One file applies to services, the other to login sessions.
      {
        path: 'etc/systemd/system.conf.d/lab.conf',
        text: `[Manager]\nDefaultEnvironment=GOGC=${GOGC}\n`,
        mode: 0o644,
      },
      { path: 'etc/environment', text: `GOGC=${GOGC}\n`, mode: 0o644 },
      { path: 'etc/systemd/journald.conf.d/lab.conf', text: '[Journal]\nReadKMsg=no\n', mode: 0o644 },
      // This unit comes with the NFS client and fails on a kernel without NFS.
      {
        path: 'etc/systemd/system/run-rpc_pipefs.mount.d/lab.conf',
        text: '[Unit]\nConditionPathExists=/proc/net/rpc\n',
        mode: 0o644,
      },
      ...containerd(),
      ...crio(),
      ...kubelet(groups.length > 0),
      ...bpfFileSystem(),
      ...(existsSync(modules) ? [] : builtIn(kernel)),
    ],
    inside: [
      // Allow everything except setting the host's clock, including the system calls that container runtimes need.
      '--capability=all',
      '--drop-capability=CAP_SYS_TIME',
      '--system-call-filter=@known',
      ...DEVICES.filter((path) => existsSync(path)).map((path) => `--bind=${path}`),
      // Modules that the host has loaded count as loaded. Others cannot be loaded from inside.
      ...(existsSync(modules) ? [`--bind-ro=${modules}`] : []),
      ...groupsOfVersion2(groups, folder),
    ],
  }
}

/**
 * Raises host-wide limits that are too low for several machines. Also sets the conntrack table size that kube-proxy
 * expects, which cannot be changed from a network namespace.
 */
export function tuneHostKernel(): void {
  for (const [key, least] of Object.entries(SHARED_LIMITS)) {
    const file = join('/proc/sys', key)
    if (Number(readFileSync(file, 'utf8')) < least) writeFileSync(file, String(least))
  }
  const connections = '/proc/sys/net/netfilter/nf_conntrack_max'
  const wanted = Math.max(CONNTRACK_LEAST, CONNTRACK_PER_CORE * cpus().length)
  if (existsSync(connections) && Number(readFileSync(connections, 'utf8')) !== wanted)
    writeFileSync(connections, String(wanted))
}

/**
 * kubeadm 1.35 and later requires cgroup v2 and creates a cgroup to test it. Only kubeadm uses this mount: the kubelet
 * and containerd see the machine's own cgroups.
 */
function groupsOfVersion2(groups: readonly string[], folder: string): readonly string[] {
  const own = groups.find((path) => path.startsWith('/sys/fs/cgroup/unified/'))
  if (own === undefined) return []
  const controllers = join(folder, 'cgroup.controllers')
  writeFileSync(controllers, 'cpuset cpu io memory hugetlb pids\n')
  return [`--bind=${own}:${GROUP2}`, `--bind-ro=${controllers}:${GROUP2}/cgroup.controllers`]
}

/** If the lab process cannot lower OOM scores, containerd inside a machine cannot either. */
function containerd(): Workarounds['files'] {
  const script = `#!/bin/sh
case "$(containerd --version)" in *" v2."* | *" 2."*) ;; *) exit 0 ;; esac
mkdir -p /etc/containerd/conf.d
printf 'version = 3\\n[plugins."io.containerd.cri.v1.runtime"]\\n  restrict_oom_score_adj = true\\n' > /etc/containerd/conf.d/lab.toml
`
  return [
    { path: 'usr/local/sbin/lab-containerd', text: script, mode: 0o755 },
    {
      path: 'etc/systemd/system/containerd.service.d/lab.conf',
      text: '[Service]\nExecStartPre=/usr/local/sbin/lab-containerd\n',
      mode: 0o644,
    },
  ]
}

/**
 * CRI-O asks for every capability for a privileged pod, and has no setting that limits OOM scores. A wrapper removes what
 * the machine lacks; runc ignores a capability that it does not know. It is runc because crun rejects hybrid cgroups.
 */
function crio(): Workarounds['files'] {
  const runc = String.raw`#!/bin/sh
previous=
for argument; do
  case $previous in --bundle) file=$argument/config.json ;; --process) file=$argument ;; *) file= ;; esac
  [ -z "$file" ] || sed -i -E 's/"CAP_SYS_(RESOURCE|TIME)"/"CAP_UNAVAILABLE"/g; s/("oomScoreAdj": *)-[0-9]+/\10/' "$file"
  previous=$argument
done
exec /usr/libexec/crio/runc "$@"
`
  // Other handlers, such as NVIDIA's, call crun by its path too.
  const script = `#!/bin/sh
ln -sf /usr/local/sbin/lab-runc /usr/libexec/crio/crun
cat > /etc/crio/crio.conf.d/99-lab.conf <<CONF
[crio.runtime]
default_runtime = "lab"
[crio.runtime.runtimes.lab]
runtime_path = "/usr/local/sbin/lab-runc"
runtime_root = "/run/runc"
monitor_path = "/usr/libexec/crio/conmon"
CONF
`
  return [
    { path: 'usr/local/sbin/lab-runc', text: runc, mode: 0o755 },
    { path: 'usr/local/sbin/lab-crio', text: script, mode: 0o755 },
    {
      path: 'etc/systemd/system/crio.service.d/lab.conf',
      text: '[Service]\nExecStartPre=/usr/local/sbin/lab-crio\n',
      mode: 0o644,
    },
  ]
}

/**
 * A kubelet drop-in that overrides its configuration: allow cgroup v1, and do not evict pods when the host's disk is
 * full.
 */
function kubelet(version1: boolean): Workarounds['files'] {
  const settings = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    ...(version1 ? { failCgroupV1: false } : {}),
    imageGCHighThresholdPercent: 100,
    evictionHard: { 'nodefs.available': '0%', 'imagefs.available': '0%', 'memory.available': '20Mi' },
  }
  const parts = ['KUBECONFIG_ARGS', 'CONFIG_ARGS', 'KUBEADM_ARGS', 'EXTRA_ARGS'].map((name) => `$KUBELET_${name}`)
  return [
    { path: 'etc/lab/kubelet.conf.d/lab.conf', text: `${JSON.stringify(settings, null, 2)}\n`, mode: 0o644 },
    { path: 'etc/lab/collect-kubelet-drop-ins', text: COLLECT_DROP_INS, mode: 0o755 },
    {
      path: 'etc/systemd/system/kubelet.service.d/99-lab.conf',
      text: `[Service]\nExecStartPre=/etc/lab/collect-kubelet-drop-ins ${parts.join(' ')}\nExecStart=\nExecStart=/usr/bin/kubelet ${parts.join(' ')} --config-dir=/run/lab-kubelet.conf.d\n`,
      mode: 0o644,
    },
  ]
}

/**
 * Gives the machine its own bpffs for Cilium and Calico; systemd-nspawn's /sys is a read-only tmpfs without the mount point.
 * It is done late, because udev would start if it found /sys writable at boot.
 */
function bpfFileSystem(): Workarounds['files'] {
  const script = `#!/bin/sh -e
[ ! -d /sys/fs/bpf ] || exit 0
mount -o remount,bind,rw /sys
mount -o remount,rw /sys
mkdir /sys/fs/bpf
mount -o remount,bind,ro /sys
mount -t bpf bpf /sys/fs/bpf
`
  return [
    { path: 'usr/local/sbin/lab-bpffs', text: script, mode: 0o755 },
    {
      path: 'etc/systemd/system/kubelet.service.d/98-lab-bpffs.conf',
      text: '[Service]\nExecStartPre=/usr/local/sbin/lab-bpffs\n',
      mode: 0o644,
    },
  ]
}

/** The kubelet takes one `--config-dir`, so the lab's must also hold the drop-ins that the machine's own arguments name. */
const COLLECT_DROP_INS = `#!/bin/sh
set -e
rm -rf /run/lab-kubelet.conf.d
cp -r /etc/lab/kubelet.conf.d /run/lab-kubelet.conf.d
for argument; do
  case $argument in --config-dir=*) cp -r "\${argument#*=}/." /run/lab-kubelet.conf.d ;; esac
done
`

const SETTINGS = `#!/bin/sh
# Let pod mounts propagate to the kubelet, and allow creating cgroups.
mount --make-rshared /
# systemd-nspawn gives the interface its own name and MAC address.
ip link set host0 address "$(cat /etc/lab/hardware-address)"
for controller in /sys/fs/cgroup/*/; do mount -o remount,bind,rw "$controller" || true; done
mkdir -p /run/lab-settings
for key in ${SHARED_SETTINGS.join(' ')}; do
  [ -e "/proc/sys/$key" ] || continue
  file=/run/lab-settings/$(echo "$key" | tr / .)
  cat "/proc/sys/$key" > "$file" && mount --bind "$file" "/proc/sys/$key"
done
`

/** For a kernel without a modules directory: makes modprobe accept exactly the built-in modules. */
function builtIn(kernel: string): Workarounds['files'] {
  if (!existsSync('/proc/config.gz')) return []
  const config = gunzipSync(readFileSync('/proc/config.gz')).toString('utf8')
  const present = Object.entries(MODULES).filter(([option]) => config.includes(`CONFIG_${option}=y`))
  return [
    {
      path: `usr/lib/modules/${kernel}/modules.builtin`,
      text: present.map(([, path]) => `kernel/${path}.ko\n`).join(''),
      mode: 0o644,
    },
    { path: `usr/lib/modules/${kernel}/modules.order`, text: '', mode: 0o644 },
  ]
}
