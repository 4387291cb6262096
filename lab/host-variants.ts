import type { Guest } from './guest.ts'

const SWAPS = '/run/lab-swaps'
const HEADING = String.raw`Filename\tType\tSize\tUsed\tPriority\n`

/**
 * Gives a container a service that enables swap at boot without `swap.target`, as dphys-swapfile does. Real swap would
 * belong to the host's kernel, so swapon and swapoff are replaced by scripts that change the machine's /proc/swaps.
 */
export async function addSwapService(machine: Guest): Promise<void> {
  await machine.run(String.raw`set -e
cat > /sbin/swapon <<'SCRIPT'
#!/bin/sh
printf '${HEADING}/var/swap\tfile\t102396\t0\t-2\n' > ${SWAPS}
grep -q ' /proc/swaps ' /proc/mounts || mount --bind ${SWAPS} /proc/swaps
SCRIPT
cat > /sbin/swapoff <<'SCRIPT'
#!/bin/sh
printf '${HEADING}' > ${SWAPS}
SCRIPT`)
  await addBootService(machine, 'dphys-swapfile', '', '/sbin/swapon /var/swap')
}

/** Moves the default route to a second interface, `wan0`, on which no other machine can be reached. */
export async function addUplink(machine: Guest): Promise<void> {
  const commands = [
    'ip link add wan0 type veth peer name wan0-peer',
    `ip address add 192.0.2.${machine.address.split('.').at(-1)}/24 dev wan0`,
    'ip link set wan0-peer up',
    'ip link set wan0 up',
    'ip route replace default via 192.0.2.1 dev wan0',
  ]
  const order = 'Wants=network-online.target\nAfter=network-online.target\nBefore=kubelet.service'
  await addBootService(machine, 'uplink', order, `/bin/sh -ec '${commands.join('; ')}'`)
}

async function addBootService(machine: Guest, name: string, order: string, command: string): Promise<void> {
  await machine.run(`cat > /etc/systemd/system/${name}.service <<'UNIT'
[Unit]
${order}
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=${command}
[Install]
WantedBy=multi-user.target
UNIT
systemctl enable --now ${name}.service`)
}

/** Puts sudo-rs and the Rust coreutils before GNU's on a Debian 13 machine. Ubuntu 26.04 has them, except for cp, mv and rm. */
export async function useRustUserland(machine: Guest): Promise<void> {
  await machine.run(`set -e
export PATH=/usr/sbin:/usr/bin
cloud-init status --wait > /dev/null || true
apt-get update -qq && apt-get install -qq --no-install-recommends sudo-rs rust-coreutils > /dev/null
install -m 4755 /usr/lib/cargo/bin/sudo /usr/local/bin/
for path in /usr/lib/cargo/bin/coreutils/*; do
  name=\${path##*/}
  case $name in cp | mv | rm) continue ;; esac
  if dpkg-query -L coreutils | grep -qxF "/usr/bin/$name"; then ln -s "$path" /usr/local/bin/; fi
done`)
}
