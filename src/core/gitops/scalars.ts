// The types that Go's YAML libraries give to unquoted scalars, where they differ from YAML 1.2.
// See go-yaml/yaml, resolve.go.

/** An integer as both versions of go-yaml read it: `0755` is octal, and underscores are ignored. */
export function goInteger(source: string): number | undefined {
  if (!/^[-+]?\d/.test(source)) return undefined
  const [, sign, digits] = /^([-+]?)(0b[01]+|0o?[0-7]+|0x[\da-f]+|[1-9]\d*)$/i.exec(source.replaceAll('_', '')) ?? []
  if (digits === undefined) return undefined
  const value = Number(digits.replace(/^0(?=\d)/, '0o'))
  return sign === '-' ? 0 - value : value
}

/** The further booleans of YAML 1.1, which Helm and Kubernetes read. Kustomize takes them for strings. */
export function yaml11Boolean(source: string): boolean | undefined {
  if (/^(?:[yY]|[yY]es|YES|[oO]n|ON)$/.test(source)) return true
  return /^(?:[nN]|[nN]o|NO|[oO]ff|OFF)$/.test(source) ? false : undefined
}
