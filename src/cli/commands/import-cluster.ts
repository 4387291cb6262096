import { visible } from '../../core/report/escape.ts'
import type { CommandSpec } from '../command.ts'
import { table } from '../output/table.ts'
import { importCluster as runImport, type ImportOptions } from '../setup/import/import-cluster.ts'
import { importJson, observedRows, recommendations } from '../setup/import/report.ts'
import { openSite } from '../setup/site.ts'
import { openWorkspace } from '../workspace/clusters.ts'

const SIGNS = { written: '+', extended: '~', kept: ' ' } as const

export const importCluster: CommandSpec<ImportOptions> = {
  arguments: '[name]',
  argumentText: 'Cluster name (default: the name in a synced `clusters/NAME`, or home)',
  options: [
    ['--kubeconfig <file>', 'The kubeconfig, which the runner keeps using (default: KUBECONFIG, or ~/.kube/config)'],
    ['--context <name>', 'Its context (default: the current one)'],
    ['--connection <name>', 'Name of the connection in runner.yaml (default: the cluster name)'],
    ['--engine <engine>', 'Which engine to follow if several sync this repository: `flux`, `argocd` or `fleet`'],
    [
      '--root <namespace/name>',
      'Which root to follow if there are several (default: the one that applies most others)',
    ],
    ['--proxy <url>', 'SOCKS5 proxy through which the cluster is reached (default: the one in runner.yaml)'],
  ],
  details:
    "Run it in a clone of the repository that the cluster syncs. It only reads the cluster, and requests no Secret. It writes `clusters/NAME/cluster.yaml`, keeps the cluster's GitOps engine from applying that file, adds the connection to `runner.yaml`, and lists what the file cannot express. It never overwrites a file; running it again adds what is missing. See [Import a cluster](../how-to/import-a-cluster.md).",
  output:
    "{ cluster: string, files: { path: string, outcome: 'written' | 'extended' | 'kept' }[], observed: { server, version, caFingerprint, nodes, cni?, storageClasses, engines, gitops?: { engine, namespace, name, url, branch?, paths, decryptionSecret? }, recipients }, unsupported: { reason: string, what: string, remedy: string }[], runnerSettings: string[], recommendations: string[] }",
  exits: { 0: 'the cluster file exists; `unsupported` may list limits', 1: 'error; no cluster file was written' },
  async run(call) {
    const { globals, terminal, invocation, print, json } = call
    const imported = await runImport(call, await openSite(call), await openWorkspace(globals, terminal))
    const { cluster, files, unsupported, runnerSettings } = imported
    print(`${table(observedRows(imported))}\n`)
    for (const { path, outcome } of files)
      print(`  ${SIGNS[outcome]} ${path}${outcome === 'kept' ? ' (unchanged)' : ''}\n`)
    if (unsupported.length > 0) print('\nNot covered:\n')
    for (const { what, remedy } of unsupported) print(`! ${visible(what)}\n  → ${visible(remedy)}\n`)
    if (runnerSettings.length > 0) print('\n! Set these in runner.yaml:\n')
    for (const line of runnerSettings) print(`    ${visible(line)}\n`)
    for (const text of recommendations(imported)) print(`\n${visible(text)}\n`)
    print(`\n✔ Read the cluster and changed nothing in it.\n`)
    print(`Next: run ${invocation} plan ${cluster}, then commit the new files together.\n`)
    json(importJson(imported))
    return 0
  },
}
