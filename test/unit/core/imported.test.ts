import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { planWithFacts } from '../../../src/blueprint/versions.ts'
import { type Facts, noFacts } from '../../../src/core/model/facts.ts'
import { CA, importedFacts, importedFile, OTHER_CA, OWN_FLUX } from './imported-spec.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'
import { homeWith, parse } from './spec/home.ts'

const NONE = 'gitops: none'
const FLUX = 'gitops: { engine: flux }'
const ENGINES = ['flux', 'argocd', 'fleet'] as const

function specOf(...sections: readonly string[]) {
  const { spec, problems } = parse(importedFile(...sections))
  expect(problems).toEqual([])
  return spec!
}
const codesOf = (text: string) => parse(text).problems.map(({ code }) => code)
const planFor = (facts: Facts, ...sections: readonly string[]) => planWithFacts(specOf(...sections), facts)
const kindsOf = ({ plan, problems }: ReturnType<typeof planFor>) =>
  plan?.steps.map(({ step }) => step.kind) ?? problems.map(({ code }) => code)

describe('the spec', () => {
  test("resolves the user's engine to none, so that nothing is rendered for it", () => {
    const spec = specOf(OWN_FLUX)
    expect(spec.gitops).toMatchObject({
      engine: 'none',
      existing: { engine: 'flux', source: 'flux-system', paths: ['clusters/home'] },
    })
    const { bundle, seed, components, engine } = blueprint(spec)
    expect([...bundle, ...seed, ...components, ...engine.install, ...engine.point]).toEqual([])
  })

  test('accepts the fingerprint as OpenSSL prints it', () => {
    const text = importedFile(NONE).replace(CA, `"sha256 Fingerprint=${Array(32).fill('AB').join(':')}"`)
    expect(parse(text).spec).toEqual(specOf(NONE))
  })

  test.each([
    'machines: []',
    'kubernetes: { distribution: k3s }',
    'network: { cni: { kind: cilium } }',
    'access: { sshFrom: [10.0.0.0/8] }',
    'upgrades: { parallel: 2 }',
    'backup: { etcd: true }',
    'mirrors: { containerImages: { docker.io: https://mirror.example.org } }',
    'components: { gpu-device-plugin: {} }',
    'components: { local-path: { purpose: data } }',
  ])('refuses %s, which needs the hosts', (section) => {
    expect(parse(importedFile(FLUX, section)).problems).toMatchObject([{ code: 'spec.needs-machines', line: 7 }])
  })

  test("refuses settings that would change the user's engine", () => {
    expect(codesOf(importedFile(OWN_FLUX.replace('flux,', 'flux, interval: 5m,')))).toEqual(['spec.unused-field'])
    expect(codesOf(importedFile(OWN_FLUX, 'components: { cert-manager: {} }'))).toEqual(['compat.components'])
  })

  test('refuses an existing engine on a cluster that Slipway builds', () => {
    expect(codesOf(homeWith(OWN_FLUX))).toContain('spec.unused-field')
  })

  test('does not treat an invalid description of the engine as a request to install one', () => {
    const { spec, problems } = parse(importedFile(OWN_FLUX.replace('./clusters/home/', '../home')))
    expect(spec).toBeUndefined()
    expect(problems.map(({ code }) => code)).toEqual(['spec.invalid-value'])
  })

  test('reports a bad fingerprint together with the other problems', () => {
    const text = importedFile(NONE, 'machines: []').replace(CA, 'sha256:abc')
    expect(codesOf(text)).toEqual(['spec.invalid-value', 'spec.needs-machines'])
  })
})

describe('the plan', () => {
  const withFlux = importedFacts({ engines: [{ engine: 'flux', namespace: 'flux-system', managed: false }] })

  test.each([OWN_FLUX, NONE])('with %s is only the record, and then empty', (gitops) => {
    expect(kindsOf(planFor(noFacts('home'), gitops))).toEqual(['record-import'])
    const first = planFor(withFlux, gitops)
    expect(kindsOf(first)).toEqual(['record-import'])
    expect(kindsOf(planFor(applied(first.plan!, withFlux), gitops))).toEqual([])
  })

  test.each([{ caFingerprint: OTHER_CA }, { recorded: OTHER_CA }])('refuses another CA: %o', (imported) => {
    expect(kindsOf(planFor(importedFacts(imported), NONE))).toEqual(['plan.other-cluster'])
  })

  test('says why the cluster could not be read', () => {
    const imported = { problem: { code: 'kube.forbidden', what: 'cannot list nodes' } }
    expect(kindsOf(planFor({ ...noFacts('home'), apiSilent: true, imported }, NONE))).toEqual(['kube.forbidden'])
  })

  test('refuses to turn a built cluster into an imported one, or the reverse', () => {
    const built = applied(planOf(homeSpec()), noFacts('home'))
    for (const facts of [built, importedFacts({ built: true })])
      for (const lifecycle of ['keep', 'destroy'])
        expect(kindsOf(planFor(facts, NONE, `lifecycle: ${lifecycle}`))).toEqual(['plan.import-changed'])
    for (const lifecycle of ['keep', 'destroy'] as const)
      expect(kindsOf(planWithFacts(homeSpec({ lifecycle }), importedFacts({ recorded: CA })))).toEqual([
        'plan.import-changed',
      ])
  })

  test('destroying only forgets the cluster, even if it has an engine or another CA', () => {
    const facts = applied(planFor(importedFacts(), FLUX).plan!, importedFacts())
    const moved = { ...facts, imported: { ...facts.imported, caFingerprint: OTHER_CA } }
    const result = planFor(moved, FLUX, 'lifecycle: destroy')
    expect(kindsOf(result)).toEqual(['forget-import'])
    expect(result.plan?.destroys).toEqual([])
    expect(kindsOf(planFor(applied(result.plan!, moved), FLUX, 'lifecycle: destroy'))).toEqual([])
  })

  test.each(ENGINES)('installs %s with its bundle and no CNI, after the record', (engine) => {
    const sections = [`gitops: { engine: ${engine}, secrets: { sops: true } }`, 'components: { cert-manager: {} }']
    const result = planFor(importedFacts(), ...sections)
    expect(kindsOf(result)).toEqual([
      'record-import',
      ...(engine === 'flux' ? [] : ['apply-component']),
      'register-deploy-key',
      'install-engine',
      'point-engine',
      'await-cluster',
    ])
    for (const { after } of result.plan!.steps.slice(1)) expect(after).toContain('record-import/home')
    const paths = [...blueprint(specOf(...sections)).bundle.keys()].join()
    expect(paths).toContain('cert-manager')
    expect(paths).not.toMatch(/cilium|flannel|calico/)
    const facts = applied(result.plan!, importedFacts({ engines: [{ engine, managed: true }] }))
    expect(kindsOf(planFor(facts, ...sections))).toEqual([])
    // Neither the owner's upgrade of Kubernetes nor giving up the engine touches what runs.
    expect(
      kindsOf(planFor({ ...facts, kubernetes: { ...facts.kubernetes!, version: '1.99.0' } }, ...sections)),
    ).toEqual([])
    expect(kindsOf(planFor(facts, NONE))).toEqual([])
  })

  test.each(ENGINES)("does not install %s over or beside the user's engine, or if there may be one", (engine) => {
    const gitops = `gitops: { engine: ${engine} }`
    expect(kindsOf(planFor(withFlux, gitops))).toEqual(['plan.foreign-engine'])
    expect(kindsOf(planFor({ ...withFlux, imported: { caFingerprint: CA } }, gitops))).toEqual(['plan.foreign-engine'])
    expect(kindsOf(planFor(noFacts('home'), gitops))).toEqual(['plan.import-unseen'])
  })

  test('refuses an engine that does not support the running Kubernetes', () => {
    expect(kindsOf(planFor(importedFacts({}, '1.20.4'), FLUX))).toEqual(['compat.engine'])
  })

  test('says what a component needs on the hosts', () => {
    const { plan } = planFor(importedFacts(), FLUX, 'components: { longhorn: {}, traefik: {} }')
    expect(plan?.notes).toEqual(
      expect.arrayContaining([expect.stringContaining('open-iscsi'), expect.stringContaining('LoadBalancer')]),
    )
  })

  test('retains volumes only when asked to, and needs approval to stop', () => {
    const facts = importedFacts({ recorded: CA })
    const on = planFor(facts, NONE, 'storage: { retainDeleted: 7d }')
    expect(kindsOf(on)).toEqual(['set-volume-retention'])
    const retaining = applied(on.plan!, facts)
    expect(kindsOf(planFor(retaining, NONE))).toEqual([])
    expect(planFor(retaining, NONE, 'storage: { retainDeleted: off }').plan?.destroys).toMatchObject([
      { kind: 'retention' },
    ])
  })
})
