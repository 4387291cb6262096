import { describe, expect, test } from 'vitest'
import type { KubeApi, ObjectRef } from '../../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { ACTIVATORS } from '../../../../runner/workflows/rotate/activate-credential.ts'
import type { Check } from '../../../../runner/workflows/verify/check.ts'
import { authentik } from '../../../../runner/workflows/verify/checks/authentik.ts'
import { certificates } from '../../../../runner/workflows/verify/checks/certificates.ts'
import { jupyterhub } from '../../../../runner/workflows/verify/checks/jupyterhub.ts'
import { postgresql } from '../../../../runner/workflows/verify/checks/postgresql.ts'
import { valkey } from '../../../../runner/workflows/verify/checks/valkey.ts'
import { createIdentity, issueCertificate } from '../../../../sim/certificate.ts'
import type { RotatedComponent } from '../../../../src/blueprint/credentials.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { componentSettings } from '../../../../templates/components/index.ts'
import { example, parse } from '../../core/spec/home.ts'

const { path, text } = example('d-k3s-tailnet')
const written = parse(text, path).spec!
const profiles = [
  { name: 'One GPU', image: 'gpu', gpus: 1 },
  { name: 'CPU only (small)', image: 'cpu' },
]
const spec = {
  ...written,
  components: { ...written.components, ...componentSettings.parse({ jupyterhub: { auth: 'dummy', profiles } }) },
}

const READY = { status: { conditions: [{ type: 'Ready', status: 'True' }] } }
const DEPLOYMENT = {
  spec: { template: { spec: { containers: [{ image: 'server', envFrom: [{ secretRef: { name: 'settings' } }] }] } } },
  status: { observedGeneration: 1, replicas: 1, updatedReplicas: 1, availableReplicas: 1 },
}

/** A fake API in which every pod ends at once, with the message in `state.failure` if there is one. */
function cluster(objects: Readonly<Record<string, object>> = {}) {
  const state = { now: 0, failure: undefined as string | undefined, ran: [] as string[], patched: [] as string[] }
  const stored = new Map(Object.entries(objects))
  const defaults: Readonly<Record<string, object>> = {
    Namespace: {},
    Deployment: DEPLOYMENT,
    Cluster: { status: { image: 'postgres' } },
    ClusterIssuer: READY,
  }
  const get = ({ kind, name }: ObjectRef) => {
    const object = stored.get(`${kind}/${name}`) ?? defaults[kind]
    return object && { kind, metadata: { name }, ...object }
  }
  const kube = {
    get: async (ref: ObjectRef) => get(ref),
    list: async (apiVersion: string, kind: string) =>
      [...stored.keys()].flatMap((key) =>
        key.startsWith(`${kind}/`) ? [get({ apiVersion, kind, name: key.slice(kind.length + 1) })] : [],
      ),
    async patch(ref: ObjectRef, patch: { spec?: { template: object } }) {
      state.patched.push(ref.name)
      const template = { ...DEPLOYMENT.spec.template, ...patch.spec?.template }
      if (patch.spec) stored.set(`Deployment/${ref.name}`, { ...DEPLOYMENT, spec: { template } })
      return get(ref)
    },
    async apply([pod]: readonly KubeObject[]) {
      state.ran.push(JSON.stringify(pod))
      const containerStatuses = [{ state: { terminated: { message: state.failure } } }]
      stored.set(`Pod/${pod!.metadata.name}`, {
        metadata: { ...pod!.metadata, creationTimestamp: new Date(state.now).toISOString() },
        status: { phase: state.failure === undefined ? 'Succeeded' : 'Failed', containerStatuses },
      })
    },
    delete: async ({ kind, name }: ObjectRef) => void stored.delete(`${kind}/${name}`),
  } as unknown as KubeApi
  const lan = { spec, clock: { now: () => state.now } } as unknown as Lan
  return {
    state,
    stored,
    verify: (check: Check) => check({ kube, lan, signal: new AbortController().signal, progress: () => undefined }),
    activate: (name: RotatedComponent) => ACTIVATORS[name]({ id: 'r1', namespace: name, secret: name, kube, lan }),
  }
}

describe('verify', () => {
  test.each([
    ['postgresql-rw', 'postgres.home.example.org', postgresql],
    ['valkey', 'redis.home.example.org', valkey],
    ['http://authentik-server', 'https://auth.home.example.org', authentik],
  ])('probes %s and then %s, and deletes its pods', async (inside, outside, check) => {
    const { verify, state, stored } = cluster()
    expect(await verify(check)).toMatchObject([{ state: 'fine' }, { state: 'fine' }])
    expect(state.ran).toEqual([inside, outside].map((value) => expect.stringContaining(`"value":"${value}"`)))
    state.failure = 'refused'
    expect(await verify(check)).toMatchObject([{ state: 'problem', what: 'refused' }])
    expect(stored.size).toBe(0)
  })

  test("spawns a profile without GPUs, and deletes only the test user's volume", async () => {
    const claim = (name: string) => ({ metadata: { name, annotations: { 'hub.jupyter.org/username': name } } })
    const { verify, state, stored } = cluster({
      'PersistentVolumeClaim/ada': claim('ada'),
      'PersistentVolumeClaim/slipway-verify': claim('slipway-verify'),
    })
    expect(await verify(jupyterhub)).toMatchObject([{ state: 'fine' }])
    expect(state.ran[0]).toContain('cpu-only-small')
    expect([...stored.keys()]).toEqual(['PersistentVolumeClaim/ada'])
  })

  test('reports a broken, expired or missing certificate chain', async () => {
    const [ca, other, leaf] = await Promise.all(['ca', 'other', 'leaf'].map((name) => createIdentity([['CN', name]])))
    const validity = { notBefore: 0, notAfter: 86_400_000, usages: 'authority' } as const
    const found = async (signers: readonly (typeof ca)[], now = 0) => {
      const chain = signers.map((one) => issueCertificate(one!, one === leaf ? ca! : one!, validity))
      const { verify, state } = cluster({
        'Certificate/wildcard': { ...READY, spec: { secretName: 'tls' } },
        'Secret/tls': { data: { 'tls.crt': btoa(chain.join('')) } },
      })
      state.now = now
      return (await verify(certificates)).map(({ state: verdict, what }) => `${verdict}: ${what}`).join()
    }
    expect(await found([leaf, ca])).toMatch(/^fine/)
    expect(await found([leaf, other])).toMatch(/^problem.*broken chain/)
    expect(await found([leaf, ca], 2 * 86_400_000)).toMatch(/^problem.*expired on 1970-01-02/)
    expect(await found([])).toMatch(/^problem.*no readable certificate/)
  })
})

describe('credential rotation', () => {
  test.each([
    ['postgresql', ['postgresql'], '"secretKeyRef":{"name":"postgresql","key":"password"}'],
    ['authentik', ['authentik-server', 'authentik-worker'], '"envFrom":[{"secretRef":{"name":"settings"}}]'],
    ['jupyterhub', ['hub'], '/hub/login'],
    // A restart would lose Grafana's database.
    ['monitoring', [], 'previous-admin-password'],
  ] as const)('of %s changes %j and ends after a successful probe', async (name, patched, probed) => {
    const { activate, state, stored } = cluster()
    expect([await activate(name), await activate(name)]).toEqual(['', undefined])
    expect([...new Set(state.patched)]).toEqual(patched)
    expect(state.ran).toEqual([expect.stringContaining(probed)])
    expect([...stored.keys()].filter((key) => key.startsWith('Pod/'))).toEqual([])
  })

  test('reports a failed login and waits five minutes before the next', async () => {
    const { activate, state } = cluster()
    const failed = { code: 'rotation.credential', what: expect.stringContaining('refused') }
    state.failure = 'refused'
    await activate('monitoring')
    for (const minutes of [0, 4, 6]) {
      state.now = minutes * 60_000
      await expect(activate('monitoring')).rejects.toMatchObject(failed)
    }
    expect(state.ran).toHaveLength(1)
    state.failure = undefined
    expect([await activate('monitoring'), await activate('monitoring')]).toEqual(['', undefined])
  })

  test("does not count an earlier rotation's pod", async () => {
    const { activate, state } = cluster({ 'Pod/slipway-rotate-grafana-password': { status: { phase: 'Succeeded' } } })
    expect([await activate('monitoring'), await activate('monitoring')]).toEqual(['', ''])
    expect(state.ran).toHaveLength(1)
  })
})
