import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect } from 'vitest'
import { systemClock } from '../../../runner/clients/system-clock.ts'
import { RunnerConfigDocument } from '../../../runner/config.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { previewObjects } from '../../../runner/workflows/preview-objects.ts'
import { PreviewReport } from '../../../src/core/protocol/wire.ts'
import { type Files, REPOSITORY_URL, repositoryOf } from '../../support/manifests.ts'
import { program } from './program.ts'

const repository = { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] }

/** Previews changes to the cluster `home` as a runner does, with real helm. `state` is the runner's state directory. */
export function previewer() {
  const state = mkdtempDisposableSync(join(tmpdir(), 'slipway-preview-'))
  afterAll(() => state.remove())
  async function preview(
    before: Files,
    edits: Files,
    { yaml = {}, dryRun = false, clock = systemClock, isLocal = false } = {},
  ) {
    const change = { before: repositoryOf(before), after: repositoryOf({ ...before, ...edits }), repository }
    const bytesOf = ({ files }: typeof change.before) => ({
      files,
      readBytes: async (paths: readonly string[]) =>
        new Map(paths.map((path) => [path, Buffer.from(files.get(path)!)])),
    })
    const chartFiles = { before: bytesOf(change.before), after: bytesOf(change.after) }
    const config = { ...RunnerConfigDocument.parse({ tools: { helm: program('helm') }, ...yaml }), file: 'runner.yaml' }
    const logged: string[] = []
    const log = { warn: (message: string) => void logged.push(message) }
    const site = { runner: { config, keys: fileKeystore(state.path) }, clock, log, isLocal }
    const request = { cluster: 'home', change, chartFiles, charts: true, dryRun }
    const { result, guesses } = await previewObjects(request, site, new AbortController().signal)
    expect(PreviewReport.shape.result.safeParse(result).error).toBeUndefined()
    return { result, guesses, change, logged }
  }
  return { preview, state: state.path }
}
