import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const ROOT = '/sys/fs/cgroup'
/** Half a minute in total: on a busy host, the last processes take seconds to exit. */
const REMOVE_TRIES = 300
const REMOVE_AGAIN_MS = 100

export interface ControlGroups {
  readonly folders: readonly string[]
  /** Removes child cgroups left by the previous boot; the kubelet would wait for each of them. */
  empty(): Promise<void>
  remove(): Promise<void>
}

/**
 * Creates a cgroup for the machine in each cgroup v1 hierarchy, which machines would otherwise share. With cgroup v2
 * the host runs systemd, and systemd-nspawn requests a scope from it.
 */
export function controlGroups(name: string): ControlGroups {
  if (existsSync(join(ROOT, 'cgroup.controllers')))
    return { folders: [], empty: async () => undefined, remove: async () => undefined }
  const own = readFileSync('/proc/self/cgroup', 'utf8').trim().split('\n')
  const folders = own.flatMap((line) => {
    const [, names = '', path = ''] = /^\d+:([^:]*):(.*)$/.exec(line) ?? []
    const hierarchy = names === '' ? 'unified' : names.replace(/^name=/, '')
    if (!existsSync(join(ROOT, hierarchy))) return []
    const folder = join(ROOT, hierarchy, path, name)
    mkdirSync(folder, { recursive: true })
    if (hierarchy === 'cpuset')
      for (const file of ['cpuset.cpus', 'cpuset.mems'])
        writeFileSync(join(folder, file), readFileSync(join(ROOT, hierarchy, path, file), 'utf8'))
    return [folder]
  })
  return {
    folders,
    async empty() {
      for (const folder of folders) for (const inside of foldersIn(folder)) await removeWhenEmpty(join(folder, inside))
    },
    async remove() {
      for (const folder of folders) await removeWhenEmpty(folder)
    },
  }
}

/** The kernel takes a moment to notice that the last process has exited. */
async function removeWhenEmpty(folder: string): Promise<void> {
  for (let tries = 1; existsSync(folder); tries++) {
    try {
      removeTree(folder)
    } catch (error) {
      if (tries === REMOVE_TRIES) throw error
      await new Promise((resolve) => setTimeout(resolve, REMOVE_AGAIN_MS))
    }
  }
}

/** Removes directories only: the files in a cgroup cannot be deleted. */
function removeTree(folder: string): void {
  for (const inside of foldersIn(folder)) removeTree(join(folder, inside))
  rmdirSync(folder)
}

function foldersIn(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [entry.name] : []))
}
