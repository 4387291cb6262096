import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { applyEngineCredentials } from '../../../../../runner/cluster/gitops/engine-credentials.ts'
import { fileKeystore } from '../../../../../runner/state/keystore.ts'
import type { KubeApi, ObjectRef } from '../../../../../runner/clients/kube-api.ts'
import { fileLanKeys } from '../../../../../runner/state/file-keys.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { systemClock } from '../../../../../runner/clients/system-clock.ts'
import { engineOf } from '../../../../../src/blueprint/engines.ts'
import type { KubeObject } from '../../../../../src/core/model/component.ts'
import { newAgeKey } from '../../../../../src/secrets/age.ts'
import { sampleSpec } from '../../../renderers/sample.ts'

/** A cluster's Secrets, encoded as the API returns them. */
function secrets() {
  const kept = new Map<string, Record<string, string>>()
  const place = (namespace = '', name = ''): string => `${namespace}/${name}`
  const kube = {
    async get({ namespace, name }: ObjectRef) {
      const data = kept.get(place(namespace, name))
      return data && { data }
    },
    async apply(objects: readonly KubeObject[]) {
      for (const { kind, metadata, stringData } of objects) {
        if (kind !== 'Secret') continue
        const given = Object.entries(stringData as Record<string, string>)
        const data = given.map(([key, text]) => [key, Buffer.from(text).toString('base64')])
        kept.set(place(metadata.namespace, metadata.name), Object.fromEntries(data) as Record<string, string>)
      }
    },
  } as unknown as KubeApi
  const identities = (): readonly string[] =>
    [...kept.values()].flatMap((data) =>
      Object.values(data).flatMap(
        (value) =>
          Buffer.from(value, 'base64')
            .toString('utf8')
            .match(/^AGE-SECRET-KEY-.*$/gm) ?? [],
      ),
    )
  return { kube, kept, identities }
}

test.each(['flux', 'argocd', 'fleet'] as const)(
  'a runner with a new state directory keeps the identity that %s decrypts the repository with',
  async (name) => {
    const folder = mkdtempSync(join(tmpdir(), 'slipway-credentials-'))
    try {
      const { kube, kept, identities } = secrets()
      const { signal } = new AbortController()
      const give = async (state: string, keeps?: (recipient: string) => Promise<boolean>): Promise<string> => {
        const keys = fileLanKeys(fileKeystore(join(folder, state)), '77', 'home', systemClock)
        // A runner that started before it knew the cluster has generated its own identity.
        if (state === 'own') await keys.ageKey()
        const lan = { spec: sampleSpec(name, undefined, true), engine: engineOf(name), keys } as unknown as Lan
        await applyEngineCredentials(lan, kube, { sops: true, signal, ...(keeps && { keeps }) })
        return (await keys.ageKey()).identity
      }
      const first = await give('state')
      expect(identities()).toEqual([first])
      expect(await give('new')).toBe(first)
      expect(identities()).toEqual([first])
      const second = await give('own')
      expect(identities()).toEqual([second, first])
      expect(await give('own')).toBe(second)
      expect(identities()).toEqual([second, first])
      // A damaged line would keep the engine from reading the others.
      for (const data of kept.values())
        for (const [key, value] of Object.entries(data)) {
          const text = Buffer.from(value, 'base64').toString('utf8')
          if (!text.includes(first)) continue
          const damaged = (await newAgeKey()).identity.slice(0, -3)
          data[key] = Buffer.from(`# mine\n${text}${damaged}\n`).toString('base64')
        }
      await give('own')
      expect(identities()).toEqual([second, first])
      await give('own', async () => false)
      expect(identities()).toEqual([second])
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  },
)
