import { parse } from 'yaml'
import type { Disk } from './disk.ts'

/** A kubelet's reserved resources, in millicores and KiB. */
export interface Reserved {
  readonly milliCpu: number
  readonly memoryKi: number
}

/** Reads the reservations from a kubeadm kubelet's configuration files; those in `--config-dir` take precedence. */
export function reservedByFiles(disk: Disk): Reserved {
  const dropIns = '/etc/systemd/system/kubelet.service.d'
  const folder = disk
    .names(dropIns)
    .toSorted()
    .map((name) => / --config-dir=([^\s"]+)/.exec(disk.text(`${dropIns}/${name}`) ?? '')?.[1])
    .findLast((found) => found !== undefined)
  const files = [
    '/var/lib/kubelet/config.yaml',
    ...(folder === undefined
      ? []
      : disk
          .names(folder)
          .filter((name) => name.endsWith('.conf'))
          .toSorted()
          .map((name) => `${folder}/${name}`)),
  ]
  let kept: Readonly<Record<string, unknown>> = {}
  for (const path of files) {
    const value = parse(disk.text(path) ?? '') as { readonly systemReserved?: Record<string, unknown> } | null
    kept = { ...kept, ...value?.systemReserved }
  }
  return amounts(kept)
}

/** Reads the reservations from K3s's kubelet arguments, e.g. `system-reserved=cpu=1,memory=1Gi`. */
export function reservedByFlags(flags: readonly string[]): Reserved {
  const value = flags.findLast((flag) => flag.startsWith('system-reserved='))?.slice('system-reserved='.length) ?? ''
  return amounts(Object.fromEntries(value.split(',').map((pair) => pair.split('='))))
}

function amounts(kept: Readonly<Record<string, unknown>>): Reserved {
  const cpu = words(kept['cpu'])
  const memory = words(kept['memory'])
  const [, amount = '0', unit = ''] = /^(\d+)([KMGT]i)?$/.exec(memory) ?? []
  return {
    milliCpu: cpu.endsWith('m') ? Number(cpu.slice(0, -1)) : Number(cpu) * 1_000,
    memoryKi: Number(amount) * ({ Ki: 1, Mi: 1024, Gi: 1024 ** 2, Ti: 1024 ** 3 }[unit] ?? 1 / 1024),
  }
}

const words = (value: unknown): string => (typeof value === 'string' || typeof value === 'number' ? String(value) : '0')
