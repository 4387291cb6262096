import { runCommand } from '../command.ts'

/** The directory of a Go module from the module proxy, including its manifests and charts. */
export async function moduleDirectory(path: string, version: string): Promise<string> {
  const { Dir } = JSON.parse(await runCommand('go', 'mod', 'download', '-json', `${path}@${version}`)) as {
    Dir: string
  }
  return Dir
}
