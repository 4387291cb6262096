import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { inventoryProblem } from '../../core/kubespray/ansible-yaml.ts'
import type { InventorySource } from '../../core/kubespray/inventory.ts'
import type { InventoryFiles } from '../../core/kubespray/nodes.ts'
import { isReadInDirectory } from '../../core/kubespray/variable-files.ts'

const VARIABLES = ['group_vars', 'host_vars']
/** What Ansible ignores in an inventory directory (`INVENTORY_IGNORE_EXTS`), apart from `.ini`. */
const IGNORED = /^(?:group_vars|host_vars|vars_plugins)$|\.(?:py[co]|swp|bak|rpm|md|txt|rst|orig|cfg|retry)$/
const INVENTORY_NAME = /(?:^|\/)(?:hosts|inventory)(?:\.(?:ini|ya?ml|json))?$/
/** How an inventory is recognized. Ansible would take each line of any file for a host, but Kubespray keeps credentials here. */
const INVENTORY_CONTENT = [
  // An INI section.
  /^\[[^\]\s]+\][ \t]*(?:#.*)?\r?$/m,
  // An INI host with its address or login.
  /^\S+ .*\bansible_host=/m,
  /^[\w.:[\]-]+[ \t]+(?:\w+=\S+[ \t]+)*(?:ansible_\w+|ip|access_ip)=/m,
  // A section of a YAML group, in block or flow style.
  /^\uFEFF?["']?[\w-]+["']?:\s+(?:[#&][^\n]*\n\s*)*(?:\{\s*)?["']?(?:hosts|children|vars)["']?:/m,
  /"(?:hosts|children)" ?:/,
]
const MAX_FILE_BYTES = 1024 * 1024
/** Symbolic links are followed, as Ansible does. This ends a loop of them. */
const MAX_DEPTH = 8

/**
 * Reads an inventory and the `group_vars` and `host_vars` beside it.
 * @param path - A file, or a directory whose inventory files are merged.
 */
export function readInventoryFiles(path: string): { readonly directory: string; readonly files: InventoryFiles } {
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats === undefined)
    throw inventoryProblem(path, 'the inventory does not exist', 'Name its directory or its file.')
  const directory = stats.isDirectory() ? path : dirname(path)
  const sources = stats.isDirectory()
    ? findInventories(path)
    : { inventories: [{ path: basename(path), text: readText(path) }] }
  // A host's own file or directory may have dots in its name, so only what lies below it is filtered.
  const isRead = (one: string): boolean => one.split('/').length < 3 || isReadInDirectory(basename(one))
  const paths = VARIABLES.flatMap((name) => filesBelow(directory, name, () => true)).filter(isRead)
  const variables = new Map(paths.map((one) => [one, readText(join(directory, one))]))
  return { directory, files: { ...sources, variables } }
}

function findInventories(directory: string): Pick<InventoryFiles, 'inventories' | 'notes'> {
  // A subdirectory with variables of its own is another cluster.
  const isEntered = (path: string): boolean =>
    !IGNORED.test(basename(path)) && !VARIABLES.some((name) => existsSync(join(directory, path, name)))
  const found = filesBelow(directory, '', isEntered).flatMap((path): readonly InventorySource[] => {
    const isNamed = INVENTORY_NAME.test(path)
    if (!isNamed && statSync(join(directory, path)).size > MAX_FILE_BYTES) return []
    const text = readText(join(directory, path))
    return isNamed || INVENTORY_CONTENT.some((pattern) => pattern.test(text)) ? [{ path, text }] : []
  })
  if (found.length === 0)
    throw inventoryProblem(
      directory,
      'the directory has no inventory',
      'Name the inventory file instead of the directory.',
    )
  // The Ansible that Kubespray requires skips them, so the sample's inventory.ini often lies beside the real hosts.yaml.
  const { ini = [], other } = Object.groupBy(found, ({ path }) => (path.endsWith('.ini') ? 'ini' : 'other'))
  if (other === undefined) return { inventories: ini }
  const notes = ini.map(
    ({ path }) => `${path} was not read, because Ansible skips .ini files in a directory. To import it, name the file`,
  )
  return { inventories: other, notes }
}

/** The regular files at or below a path, in Ansible's order. Hidden files and backups are skipped. */
function filesBelow(root: string, path: string, isEntered: (path: string) => boolean, depth = 0): readonly string[] {
  const stats = statSync(join(root, path), { throwIfNoEntry: false })
  if (stats?.isFile() === true) return [path]
  if (stats?.isDirectory() !== true) return []
  if (depth > MAX_DEPTH)
    throw inventoryProblem(join(root, path), 'directories are nested too deeply', 'Check for a loop of symbolic links.')
  return readdirSync(join(root, path))
    .filter((name) => !name.startsWith('.') && !name.endsWith('~'))
    .sort()
    .map((name) => (path === '' ? name : `${path}/${name}`))
    .filter(isEntered)
    .flatMap((one) => filesBelow(root, one, isEntered, depth + 1))
}

function readText(path: string): string {
  const stats = statSync(path)
  if (!stats.isFile() || stats.size > MAX_FILE_BYTES)
    throw inventoryProblem(
      path,
      'this is not a regular file of at most 1 MiB',
      'Move it out of the inventory directory.',
    )
  return readFileSync(path, 'utf8')
}
