import { expect, test, vi } from 'vitest'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { REPOSITORY, WAIT } from './first-tutorial.ts'
import { app } from './rollout-apps.ts'
import { APPS, FAILED, HEALTHY, openRolloutStory } from './rollout-story.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts() ?? missingPrograms('gitea')
/** A Secret's value. Flux substitutes it into manifests, and the API server, Helm and the kubelet quote it. */
const PLANTED = 'planted-value-7f3a'
const NAMES = ['good', 'pushed', 'immutable', 'image', 'crash', 'first', 'second', 'third']

const release = (greeting: string): string => `apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: { name: greeter, namespace: default }
spec:
  interval: 10m
  chart: { spec: { chart: ./charts/greeter, sourceRef: { kind: GitRepository, name: flux-system, namespace: flux-system } } }
  values: { greeting: '${greeting}' }
`
const CHART = {
  'charts/greeter/Chart.yaml': 'apiVersion: v2\nname: greeter\nversion: 1.0.0\n',
  'charts/greeter/templates/greeting.yaml': `{{ if ne .Values.greeting "hello" }}{{ fail .Values.greeting }}{{ end }}\n${app('greeter')}`,
}

test(
  'every merge gets its own result from real Gitea and Flux',
  { ...skipWithout(missing), timeout: 45 * 60_000 },
  async () => {
    await using homelab = await openRolloutStory({ kubernetes: ['1.36.3'] })
    const { api, comments, expectStatus, kubectl, mergeCommit, notifications, push, result, shell, statusOf } = homelab
    const merge = async (name: string, options: Parameters<typeof app>[1]): Promise<number> => {
      await push(name, { [`${APPS}/${name}.yaml`]: app(name, options) })
      return homelab.merge(name, /home/)
    }
    const runs = (name: string, tag: string) =>
      vi.waitFor(async () => {
        expect(await kubectl(`get deployment ${name} -o wide`)).toContain(tag)
        await kubectl(`rollout status deployment/${name} --timeout=1s`)
      }, WAIT)
    const list = (...more: readonly string[]) => ({
      [`${APPS}/kustomization.yaml`]: `resources: [${[...NAMES, 'greeter', ...more].map((name) => `${name}.yaml`).join(', ')}]\n`,
    })

    await kubectl(`-n flux-system create secret generic planted --from-literal=PLANTED=${PLANTED}`)
    const files = Object.fromEntries(NAMES.map((name) => [`${APPS}/${name}.yaml`, app(name)]))
    await push(
      'apps',
      { ...files, ...CHART, ...list(), [`${APPS}/greeter.yaml`]: release('hello') },
      "slipway config set home gitops.postBuild '{ substituteFrom: [{ kind: Secret, name: planted }] }' && slipway render",
    )
    await homelab.merge('apps', /default\/good/)
    for (const name of [...NAMES, 'greeter']) await runs(name, '1.35.0')

    // A good image bump and a direct push. The next merge stops the unit while they settle.
    const good = await merge('good', { tag: '1.37.0' })
    const pushed = await push('main', { [`${APPS}/pushed.yaml`]: app('pushed', { tag: '1.37.0' }) })
    await runs('pushed', '1.37.0')

    // An immutable field, and its revert through a restart
    const immutable = await merge('immutable', { label: '${PLANTED}' })
    expect(await result(immutable, FAILED)).toMatch(
      /Deployment `default\/immutable`.*`FieldImmutable` at `spec.selector`/,
    )
    expect(await kubectl('-n flux-system get kustomization apps')).toContain(PLANTED)
    await expectStatus(await mergeCommit(immutable), 'failure')
    expect(await result(good, HEALTHY)).toContain('`default/good` 1/1 ready')
    await expectStatus(pushed, 'success')
    await api('POST', `${REPOSITORY}/issues/${immutable}/comments`, { body: '/slipway revert' })
    const revert = await vi.waitFor(async () => {
      const open = await api<{ number: number; title: string; head: { sha: string } }[]>(
        'GET',
        `${REPOSITORY}/pulls?state=open`,
      )
      const found = open.find(({ title }) => title.startsWith('Revert'))
      expect(await api('GET', `${REPOSITORY}/commits/${found?.head.sha}/status`)).toMatchObject({ state: 'success' })
      await api('POST', `${REPOSITORY}/pulls/${found?.number}/merge`, { Do: 'merge' })
      return found!.number
    }, WAIT)
    await expectStatus(await mergeCommit(revert), 'pending')
    await homelab.restartUp()
    await result(revert, HEALTHY)
    expect(await result(immutable, /the rollout has recovered/)).toContain('FieldImmutable')
    await expectStatus(await mergeCommit(immutable), 'success')
    expect(await shell('git checkout -q --detach origin/main && slipway sync home')).toContain('✔ home is synced')

    // A missing CRD
    await push('crd', {
      ...list('widget'),
      [`${APPS}/widget.yaml`]:
        'apiVersion: example.org/v1\nkind: Widget\nmetadata: { name: one, namespace: default }\n',
    })
    const crd = await homelab.merge('crd', /home/)
    expect(await result(crd, FAILED)).toMatch(/Widget `default\/one`.*`NoMatchesForKind`/)
    await push('main', { ...list(), [`${APPS}/widget.yaml`]: null })
    await result(crd, /the rollout has recovered/)

    // The rest is merged without waiting, and Flux applies most of it at once.
    const first = await merge('first', { tag: '1.37.0' })
    const second = await merge('second', { tag: 'missing' })
    const third = await merge('third', { tag: '1.37.0' })
    const image = await merge('image', { tag: '${PLANTED}' })
    const crash = await merge('crash', {
      script: 'sleep 30; echo ${PLANTED}; exit 1',
      container: { terminationMessagePolicy: 'FallbackToLogsOnError' },
    })
    await push('helm', { [`${APPS}/greeter.yaml`]: release('${PLANTED}') })
    const helm = await homelab.merge('helm', /home/)
    expect(await result(second, FAILED)).toMatch(/`default\/second` has 0 of 1 new pods ready: `ImagePullBackOff`/)
    expect(await result(helm, FAILED)).toMatch(/HelmRelease `default\/greeter`.*`UpgradeFailed`/)
    expect(await result(image, FAILED)).toMatch(/`default\/image`.*`ImagePullBackOff`/)
    expect(await result(crash, FAILED)).toMatch(/`default\/crash`.*`CrashLoopBackOff` in container `server`/)
    for (const pull of [first, third]) await result(pull, HEALTHY)
    await expect(shell('slipway sync home')).rejects.toThrow(/✖ home is not synced[^]*default\/(crash|greeter)/)
    expect(await shell('slipway status home || true')).toContain('HelmRelease default/greeter: UpgradeFailed')

    for (const pull of [good, first, third, revert])
      expect((await comments(pull)).join()).not.toMatch(/the rollout (failed|is blocked)/)
    const failures = [immutable, crd, second, image, crash, helm]
    await vi.waitFor(() => {
      for (const pull of failures) expect(notifications.bodies.join()).toContain(`#${pull}`)
    }, WAIT)
    const published = await Promise.all(
      failures.map(async (pull) => [await comments(pull), await statusOf(await mergeCommit(pull))]),
    )
    expect(JSON.stringify([published, notifications.bodies])).not.toContain(PLANTED)
    await homelab.stopUp()
  },
)
