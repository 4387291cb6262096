import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { homeWith, ROOT } from '../../unit/core/spec/home.ts'
import { program } from './program.ts'

const PRESET = readFileSync(join(ROOT, 'renovate/preset.json'), 'utf8')

const FILES = {
  'renovate.json': PRESET,
  'clusters/exact/cluster.yaml': homeWith(`
kubernetes: { distribution: kubeadm, version: 1.36.2 }
network: { cni: { kind: cilium, version: 1.20.0 } }
gitops: { engine: argocd, version: 3.4.1 }
components: { cert-manager: { version: v1.21.0, values: { version: 9.9.9 } }, monitoring: {} }
charts:
  db: { repository: 'https://charts.example.org', version: 2.0.0 }
  web: { repository: 'oci://registry.example.org/charts/', chart: app, version: 1.0.0 }`),
  'clusters/k3s/cluster.yaml': homeWith('kubernetes: { distribution: k3s, version: 1.36.2+k3s1 }\ngitops: none'),
  'clusters/floating/cluster.yaml': homeWith('gitops: { engine: flux, version: 2.9 }'),
}

interface Report {
  readonly problems: readonly unknown[]
  readonly repositories: Readonly<
    Record<string, { readonly packageFiles: { readonly jsonata?: readonly { packageFile: string; deps: object[] }[] } }>
  >
}

test('Renovate extracts every exact version of a cluster file, and no bare minor', { timeout: 300_000 }, () => {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-renovate-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const cwd = join(directory, 'repository')
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text)
  }
  const file = join(directory, 'report.json')
  // Extraction looks nothing up, so this needs no network.
  const flags = ['--platform=local', '--dry-run=extract', '--enabled-managers=custom.jsonata', '--report-type=file']
  const { status, stdout } = spawnSync(process.execPath, [program('renovate'), ...flags, `--report-path=${file}`], {
    cwd,
    env: { PATH: process.env['PATH'], HOME: directory, RENOVATE_BASE_DIR: directory, RENOVATE_X_IGNORE_RE2: 'true' },
    encoding: 'utf8',
  })
  expect({ status, stdout }).toMatchObject({ status: 0 })
  const { repositories } = JSON.parse(readFileSync(file, 'utf8')) as Report
  const found = Object.values(repositories).flatMap(({ packageFiles }) => packageFiles.jsonata ?? [])
  const dependencies = (cluster: string): readonly object[] =>
    found.filter(({ packageFile }) => packageFile === `clusters/${cluster}/cluster.yaml`).flatMap(({ deps }) => deps)

  const release = (depName: string, currentValue: string) => ({ depName, currentValue, datasource: 'github-releases' })
  expect(dependencies('exact')).toMatchObject([
    release('kubernetes/kubernetes', '1.36.2'),
    release('cilium/cilium', '1.20.0'),
    release('argoproj/argo-cd', '3.4.1'),
    {
      depName: 'cert-manager',
      currentValue: 'v1.21.0',
      datasource: 'helm',
      registryUrls: ['https://charts.jetstack.io/'],
    },
    { depName: 'db', currentValue: '2.0.0', datasource: 'helm', registryUrls: ['https://charts.example.org/'] },
    { packageName: 'registry.example.org/charts/app', currentValue: '1.0.0', datasource: 'docker' },
  ])
  expect(dependencies('k3s')).toMatchObject([release('k3s-io/k3s', '1.36.2+k3s1')])
  expect(dependencies('floating')).toEqual([])
})

test("Renovate's validator accepts the configuration of this repository", { timeout: 300_000 }, () => {
  const { status, stdout } = spawnSync(process.execPath, [program('renovate-config-validator'), '--strict'], {
    cwd: ROOT,
    env: { PATH: process.env['PATH'], RENOVATE_X_IGNORE_RE2: 'true' },
    encoding: 'utf8',
  })
  expect({ status, stdout }).toMatchObject({ status: 0, stdout: expect.stringContaining('.github/renovate.json') })
})

test("Renovate ignores the commits of Slipway's bot on each forge, and not those of people", async () => {
  const { matchRegexOrGlobList } = (await import(
    join(realpathSync(program('renovate')), '../util/string-match.js')
  )) as {
    matchRegexOrGlobList: (text: string, patterns: readonly string[]) => boolean
  }
  const { gitIgnoredAuthors } = JSON.parse(PRESET) as { gitIgnoredAuthors: string[] }
  const bots = [
    '1234+slipway-ada-homelab[bot]@users.noreply.github.com',
    'project_42_bot_0123abcd@noreply.gitlab.com',
    'service_account_group_7_0123abcd@noreply.gitlab.com',
    'slipway@noreply.git.example',
  ]
  const people = ['1234+ada@users.noreply.github.com', 'ada@slipway.example']
  expect([...bots, ...people].filter((address) => matchRegexOrGlobList(address, gitIgnoredAuthors))).toEqual(bots)
})
