/** A Kubernetes release as numbers: `v1.36.3`, `1.36.3` and `1.36.3+k3s1` are `{ minor: 36, patch: 3 }`. */
export interface KubernetesVersion {
  readonly minor: number
  readonly patch: number
}

/** Returns `undefined` unless the text is a Kubernetes 1.x release. */
export function readVersion(text: string): KubernetesVersion | undefined {
  const match = /^v?1\.([0-9]{1,3})\.([0-9]{1,3})(?:[-+].*)?$/.exec(text)
  return match === null ? undefined : { minor: Number(match[1]), patch: Number(match[2]) }
}

/** Negative if `a` is older than `b`. */
export function compareVersions(a: KubernetesVersion, b: KubernetesVersion): number {
  return a.minor - b.minor || a.patch - b.patch
}

/** `v1.36.3` → `1.36.3` */
export function bareVersion(version: string): string {
  return version.startsWith('v') ? version.slice(1) : version
}

/** The newest of some Kubernetes versions, without `v`. Of two K3s builds of one patch, the higher build is newer. */
export function newestVersion(versions: readonly string[]): string | undefined {
  const parsed = versions.flatMap((text) => {
    const version = readVersion(text)
    return version === undefined ? [] : [{ text, version, build: Number(/\+k3s([0-9]+)$/.exec(text)?.[1] ?? 0) }]
  })
  const [newest] = parsed.toSorted((a, b) => compareVersions(b.version, a.version) || b.build - a.build)
  return newest === undefined ? undefined : bareVersion(newest.text)
}
