import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { runCommand } from '../../lab/command.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { missingCharts } from './chart-repository.ts'
import { missingForEngines } from './engine-environment.ts'
import { monitoring, MONITORING_VALUES, notes, web } from './preview-apps.ts'
import { previewEnvironment, REPOSITORY, WAIT } from './preview-environment.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const APP_TEMPLATE = { old: '3.7.3', next: '4.0.1' }
const STACK = { old: '88.3.0', next: '88.5.3' }
const CHARTS = [
  ...Object.values(APP_TEMPLATE).map((version) => `app-template-${version}`),
  ...Object.values(STACK).map((version) => `kube-prometheus-stack-${version}`),
]
const VERSION_LABELS = /^ *(helm\.sh\/chart|chart|app\.kubernetes\.io\/version): .*\n/gm
const missing = missingForEngines() ?? missingCharts(CHARTS) ?? missingPrograms('gitea', 'helm')

/** The objects in a comment's rendered differences, as `changed Kind namespace/name`. */
function renderedChanges(comment: string): readonly string[] {
  const [details = ''] = /<summary>Rendered differences.*?<\/details>/s.exec(comment) ?? []
  return [...details.matchAll(/^((?:added|changed|deleted) \w+) `([^`]+)`/gm)]
    .map(([, what, name]) => `${what} ${name}`)
    .toSorted()
}

describe('previews', skipWithout(missing), () => {
  let site: Awaited<ReturnType<typeof previewEnvironment>>
  let fork: SimPullRequest
  const previewed: number[] = []

  beforeAll(async () => {
    site = await previewEnvironment(CHARTS, (registry) => ({
      ...notes(registry, APP_TEMPLATE.old),
      ...monitoring(registry, STACK.old),
      ...web({ app: 'web' }),
    }))
  })
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return
    console.log(`${site.logs()}\n${await site.kubectl('get kustomization,helmrelease,pods -A')}`)
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  /** Waits for the message of a Flux object's `Ready` condition. Each object is in the namespace of its name. */
  const fluxReports = (kind: string, name: string, pattern: RegExp) =>
    vi.waitFor(async () => {
      const message = 'jsonpath={.status.conditions[?(@.type=="Ready")].message}'
      expect(await site.kubectl(`-n ${name} get ${kind} ${name} -o ${message}`)).toMatch(pattern)
    }, WAIT)
  /** The plan comment, once the check has ended. */
  async function review(pull: SimPullRequest): Promise<string> {
    await vi.waitFor(async () => expect(['success', 'failure']).toContain(await site.check(pull)), WAIT)
    const comment = await site.comment(pull, 'plan', /./)
    console.log(comment)
    return comment
  }
  async function propose(...args: Parameters<typeof site.openPullRequest>) {
    const pull = await site.openPullRequest(...args)
    previewed.push(pull.number)
    return { pull, comment: await review(pull) }
  }

  /**
   * The text of each object from plain `helm template`, with a fixed password instead of the random one. CRDs are left
   * out, because Flux does not upgrade them by default.
   */
  async function renderStack(version: string): Promise<ReadonlyMap<string, string>> {
    const values = site.write('values.json', JSON.stringify({ ...MONITORING_VALUES, grafana: { adminPassword: 'x' } }))
    const options = ['--namespace=monitoring', '--skip-schema-validation', `--values=${values}`]
    const chart = site.archive(`kube-prometheus-stack-${version}`)
    const texts = (await runCommand('helm', 'template', 'monitoring', chart, ...options)).split(/^---$/m)
    return new Map(
      texts
        .filter((text) => /^kind:/m.test(text))
        .map((text) => {
          const { kind, metadata } = parse(text) as { kind: string; metadata: { name: string; namespace?: string } }
          const name = [metadata.namespace, metadata.name].filter((part) => part !== undefined).join('/')
          return [`${kind} ${name}`, text.replace(/^\s*\n/gm, '')]
        }),
    )
  }

  test('Flux installs both charts from the registry', async () => {
    await fluxReports('helmrelease', 'notes', /install succeeded/)
    await fluxReports('helmrelease', 'monitoring', /install succeeded/)
    expect(await site.kubectl('-n notes get pvc -o name')).toBe('persistentvolumeclaim/notes-data')
  })

  test("a fork's chart bump is reviewed, but not rendered", async () => {
    await site.forge.createUser('mallory')
    await site.forge.grant(REPOSITORY, 'mallory', 'read')
    const { fullName: from } = await site.forge.fork(REPOSITORY, 'mallory')
    const files = notes(site.registry, APP_TEMPLATE.next)
    fork = await site.forge.openPullRequest(REPOSITORY, { branch: 'f', title: 'f', author: 'mallory', from, files })
    const comment = await review(fork)
    expect(comment).toContain(`${APP_TEMPLATE.old} → ${APP_TEMPLATE.next}`)
    expect(comment).toMatch(/not rendered/i)
    expect(renderedChanges(comment)).toEqual([])
  })

  test('a kube-prometheus-stack bump lists only the objects that really change', async () => {
    const { comment } = await propose('stack', monitoring(site.registry, STACK.next))
    const [old, next] = [await renderStack(STACK.old), await renderStack(STACK.next)]
    expect([...next.keys()].toSorted()).toEqual([...old.keys()].toSorted())
    const differing = (ignored: RegExp) =>
      [...old.keys()].filter((key) => old.get(key)!.replace(ignored, '') !== next.get(key)!.replace(ignored, ''))
    const expected = differing(VERSION_LABELS).map((key) => `changed ${key}`)
    expect(differing(/^/).length).toBeGreaterThan(3 * expected.length)
    expect(expected).toContain('changed Deployment monitoring/monitoring-grafana')

    expect(renderedChanges(comment)).toEqual(expected.toSorted())
    expect(comment).toContain('A dry run found no problem')
    expect(comment).not.toContain('would reject')
  })

  test('the app-template bump shows the renamed claim and needs approval', async () => {
    const { pull, comment } = await propose('app-template', notes(site.registry, APP_TEMPLATE.next))
    expect(renderedChanges(comment)).toEqual([
      'added PersistentVolumeClaim notes/notes',
      'changed Deployment notes/notes',
      'changed Service notes/notes',
      'deleted PersistentVolumeClaim notes/notes-data',
    ])
    expect(comment).toMatch(/PersistentVolumeClaim `notes\/notes-data`.*1Gi.*`notes\/notes`/)
    expect(comment).toContain('would reject** Deployment `notes/notes`: `spec.selector` is immutable')
    expect(await site.check(pull)).toBe('failure')

    // An approval counts only from the second after the one in which the plan was shown.
    await sleep(1_100)
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    // With the old Deployment in place, the upgrade would fail on its selector.
    await site.kubectl('-n notes delete deployment notes')
    await site.merge(pull)
    await vi.waitFor(
      async () => expect(await site.kubectl('-n notes get pvc -o name')).toBe('persistentvolumeclaim/notes'),
      WAIT,
    )
  })

  test('a changed selector is reported before the merge, after which Flux fails on it', async () => {
    const { pull, comment } = await propose('selector', web({ app: 'web', tier: 'front' }))
    expect(comment).toContain('would reject** Deployment `web/web`: `spec.selector` is immutable')
    await site.merge(pull)
    await fluxReports('kustomization', 'flux-system', /spec\.selector.*field is immutable/s)
  })

  test('the fork, open all along, caused no request to the runner', () => {
    const requested = site.sentToRunner.flatMap(
      (body) => (JSON.parse(body || '{}') as { preview?: { pull: number } }).preview?.pull ?? [],
    )
    expect(new Set(requested)).toEqual(new Set(previewed))
    expect(site.sentToRunner.filter((body) => body.includes(fork.headSha))).toEqual([])
  })
})
