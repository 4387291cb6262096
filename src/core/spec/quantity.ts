/** Mebibytes per unit. Decimal units are not accepted: `8GB` and `8GiB` differ by 7 %, and VM memory is binary. */
const MEBIBYTES = { MiB: 1, GiB: 1024, TiB: 1024 * 1024 } as const

export const SIZE = /^([1-9][0-9]{0,6})(MiB|GiB|TiB)$/

/** `8GiB` → 8192 (MiB); `undefined` for anything else. */
export function mebibytes(text: string): number | undefined {
  const match = SIZE.exec(text)
  if (match === null) return undefined
  return Number(match[1]) * MEBIBYTES[match[2] as keyof typeof MEBIBYTES]
}

/** The kubelet evicts pods when less memory than this is free, so pods cannot use it. */
export const EVICTION_MIB = 100

/** Converts a Kubernetes CPU quantity to millicores: `500m` → 500, `1.5` → 1500. `undefined` if malformed. */
export function milliCpu(text: string): number | undefined {
  const match = /^(?:([0-9]+)m|([0-9]+(?:\.[0-9]+)?))$/.exec(text)
  if (match === null) return undefined
  return match[1] === undefined ? Math.ceil(Number(match[2]) * 1_000) : Number(match[1])
}

/** Converts a Kubernetes memory quantity to MiB, rounded up: `8Gi` → 8192. `undefined` if malformed. */
export function memoryMebibytes(text: string): number | undefined {
  const match = /^([0-9]+)(Ki|Mi|Gi|Ti)$/.exec(text)
  if (match === null) return undefined
  return Math.ceil(
    Number(match[1]) * { Ki: 1 / 1024, Mi: 1, Gi: 1024, Ti: 1024 * 1024 }[match[2] as 'Ki' | 'Mi' | 'Gi' | 'Ti'],
  )
}

/** Converts a size to GiB, rounded up so that a disk is never smaller than requested. */
export function gibibytes(text: string): number | undefined {
  const size = mebibytes(text)
  return size === undefined ? undefined : Math.ceil(size / 1024)
}
