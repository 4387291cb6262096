import { execFile } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { SOPS_VERSION } from '../../../src/secrets/sops/metadata.ts'

/** Path of the package, and version, by the name of the program. */
export const GO_PROGRAMS = {
  age: ['filippo.io/age/cmd/age', 'v1.3.2'],
  'age-keygen': ['filippo.io/age/cmd/age-keygen', 'v1.3.2'],
  helm: ['helm.sh/helm/v3/cmd/helm', 'v3.22.0'],
  kubeconform: ['github.com/yannh/kubeconform/cmd/kubeconform', 'v0.8.0'],
  sops: ['github.com/getsops/sops/v3/cmd/sops', `v${SOPS_VERSION}`],
} as const

/** A large program with an empty cache takes about three minutes on two processors. */
const BUILD_MS = 480_000
/** Kept from run to run, one folder per version. */
const FOLDER = join(tmpdir(), `slipway-parts-${userInfo().username}`)

/** A program at an exact version, built from its Go module, or why there is none. */
export type GoProgram =
  | { readonly path: string; readonly missing?: never }
  | { readonly path?: never; readonly missing: string }

/** Builds a program from the Go module proxy, once. */
export async function goProgram(name: keyof typeof GO_PROGRAMS): Promise<GoProgram> {
  const [from, version] = GO_PROGRAMS[name]
  const folder = join(FOLDER, version)
  const path = join(folder, name)
  if (existsSync(path)) return { path }
  mkdirSync(folder, { recursive: true })
  try {
    // With the flags of the lab, so that what both need is compiled once.
    await promisify(execFile)('go', ['install', '-trimpath', '-gcflags=all=-dwarf=false', `${from}@${version}`], {
      timeout: BUILD_MS,
      // Another version of Go is not fetched for this, nor a C compiler used.
      env: { ...process.env, GOBIN: folder, CGO_ENABLED: '0', GOTOOLCHAIN: 'local', GOFLAGS: '-buildvcs=false' },
    })
    return { path }
  } catch (error) {
    const { code, stderr } = error as { readonly code?: unknown; readonly stderr?: string }
    if (code === 'ENOENT') return { missing: `${name}: go is not installed` }
    return { missing: `${name} ${version} was not built: ${stderr?.trim().split('\n').at(-1) ?? String(error)}` }
  }
}
