import { expect, test } from 'vitest'
import type { GitMirror } from '../../../../runner/clients/git-mirror.ts'
import type { KubeApi } from '../../../../runner/clients/kube-api.ts'
import { writeStoredOidc } from '../../../../runner/cluster/kubeadm-config.ts'
import { existingRecipients } from '../../../../runner/facts/existing-recipients.ts'
import { immutableSettings } from '../../../../runner/facts/immutable-settings.ts'
import { readDecryption } from '../../../../runner/workflows/rotate/existing-flux/decryption-secrets.ts'
import type { ExistingFlux } from '../../../../runner/workflows/rotate/existing-flux/objects.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import { type Facts, noFacts } from '../../../../src/core/model/facts.ts'
import { planCluster } from '../../../../src/core/planner/plan-cluster.ts'
import { droppedRecipient } from '../../../../src/core/policy/irreversible.ts'
import { FactsJson } from '../../../../src/core/protocol/wire.ts'
import type { ExistingEngine } from '../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, planOf } from '../../core/plan-spec.ts'

const kubeWith = (objects: Readonly<Record<string, object>>) =>
  ({ get: async ({ name }: { readonly name: string }) => objects[name] }) as unknown as KubeApi

test('an invalid kubeadm-config is named in the plan, and the ranges in use still cannot change', async () => {
  const spec = homeSpec()
  const running = applied(planOf(spec), noFacts('home'))
  const withDomain = async (domain: string): Promise<Facts> => {
    const kube = kubeWith({
      'kubeadm-config': { data: { ClusterConfiguration: 'networking: [' } },
      coredns: { data: { Corefile: `kubernetes ${domain} in-addr.arpa ip6.arpa` } },
    })
    return { ...running, kubernetes: { ...running.kubernetes!, made: await immutableSettings(kube, []) } }
  }
  const same = await withDomain(spec.network.dnsDomain)
  expect(planOf(spec, same).notes).toContainEqual(expect.stringContaining('edit configmap kubeadm-config'))
  expect(FactsJson.parse(same).kubernetes?.made).toEqual(same.kubernetes?.made)
  expect(planCluster(spec, blueprint(spec), await withDomain('other.lan')).problems).toMatchObject([
    { code: 'plan.fixed-at-creation', where: 'spec.network.dnsDomain' },
  ])
})

test('an invalid kubeadm-config is not overwritten with a guess at its content', async () => {
  const kube = kubeWith({ 'kubeadm-config': { data: { ClusterConfiguration: 'networking: [' } } })
  await expect(writeStoredOidc(kube, [])).rejects.toMatchObject({ code: 'kubeadm.feature-gates' })
})

test('a revert drops no recipient while the age keys of Flux are unknown', async () => {
  const flux = { namespace: 'flux-system', decryptionSecret: 'sops-age' } as ExistingEngine
  const forbidden = { get: () => Promise.reject(new Problem({ code: 'kube.forbidden', what: 'no', retry: 'later' })) }
  const factsOf = async (kube: KubeApi) =>
    FactsJson.parse({
      ...noFacts('home'),
      gitops: { engine: 'flux', ...(await existingRecipients(flux, kube)) },
    }) as Facts
  const revert = (facts: Facts, text: string) =>
    droppedRecipient(facts, new Map([['.sops.yaml', 'age: age1new']]), new Map([['.sops.yaml', text]]))?.code
  const unknown = await factsOf(forbidden as unknown as KubeApi)
  const down = { ...noFacts('home'), imported: { problem: { code: 'kube.unreachable', what: 'no response' } } }
  expect(revert(unknown, 'age: age1old')).toBe('revert.irreversible')
  expect(revert(down, 'age: age1old')).toBe('revert.irreversible')
  expect(revert(unknown, 'age: age1new,age1old')).toBeUndefined()
  expect(revert(await factsOf(kubeWith({})), 'age: age1old')).toBeUndefined()
})

test.each([
  [true, 'git.unreachable'],
  [false, 'rotation.flux-source'],
])('a rotation takes a failure of Git for another repository only if it lacks the commit: %s', async (has, code) => {
  const artifact = { revision: `main@sha1:${'a'.repeat(40)}` }
  const source = { kind: 'GitRepository', metadata: { name: 'git' }, status: { artifact } }
  const kube = { ...kubeWith({ git: source }), list: async () => [source] }
  const flux = { kube, root: { name: 'root', source: 'git' }, lan: { spec: homeSpec() } } as unknown as ExistingFlux
  const mirror = {
    fetch: async () => 'b'.repeat(40),
    has: async () => has,
    isAncestor: () => Promise.reject(new Problem({ code: 'git.unreachable', what: 'killed', retry: 'now' })),
  } as unknown as GitMirror
  await expect(readDecryption(flux, mirror)).rejects.toMatchObject({ code })
})
