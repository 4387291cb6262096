import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { LocalApi } from './local-api.ts'
import { podField, type Pod, type Volume, type VolumeSource } from './pod.ts'

const TOKEN_SECONDS = 3_600

/** A pod's volumes, one directory each. */
export interface PodVolumes {
  /** The host path of a volume. */
  folder(name: string): string
  /** Rewrites the files of changed Secrets and ConfigMaps, as a kubelet does periodically. */
  refresh(): Promise<void>
}

/** @throws Error if a required Secret or ConfigMap does not exist. */
export async function podVolumes(pod: Pod, folder: string, api: LocalApi, address: string): Promise<PodVolumes> {
  const place = (name: string): string => join(folder, 'volumes', name)
  const versions = new Map<string, string>()
  const { namespace } = pod.metadata

  async function fill(volume: Volume, first: boolean): Promise<void> {
    const to = place(volume.name)
    mkdirSync(to, { recursive: true })
    for (const source of volume.projected?.sources ?? [volume]) await fillFrom(source, to, first)
  }

  async function fillFrom(source: VolumeSource, to: string, first: boolean): Promise<void> {
    const write = (path: string, content: Buffer | string): void => {
      const file = join(to, path)
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, content, { mode: 0o600 })
    }
    if (first && source.serviceAccountToken !== undefined) write(source.serviceAccountToken.path, await token())
    if (first && source.downwardAPI !== undefined)
      for (const { path, fieldRef } of source.downwardAPI.items) write(path, podField(pod, fieldRef.fieldPath, address))
    const named =
      source.secret !== undefined
        ? { kind: 'secrets', name: source.secret.secretName ?? source.secret.name ?? '', ...source.secret }
        : source.configMap !== undefined
          ? { kind: 'configmaps', ...source.configMap }
          : undefined
    if (named === undefined) return
    const url = `/api/v1/namespaces/${namespace}/${named.kind}/${named.name}`
    const { status, body } = await api.call('GET', url)
    if (status !== 200) {
      if (named.optional === true || !first) return
      throw new Error(`${url}: ${status}`)
    }
    const { resourceVersion } = body['metadata'] as { readonly resourceVersion: string }
    const known = versions.get(`${to} ${url}`)
    if (known === resourceVersion) return
    versions.set(`${to} ${url}`, resourceVersion)
    const plain = (body['data'] ?? {}) as Readonly<Record<string, string>>
    const encoded = named.kind === 'secrets' ? plain : ((body['binaryData'] ?? {}) as Readonly<Record<string, string>>)
    const data = new Map<string, string | Buffer>([
      ...(named.kind === 'secrets' ? [] : Object.entries(plain)),
      ...Object.entries(encoded).map(([key, value]) => [key, Buffer.from(value, 'base64')] as const),
    ])
    for (const { key, path } of named.items ?? [...data.keys()].map((key) => ({ key, path: key }))) {
      const value = data.get(key)
      if (value === undefined) rmSync(join(to, path), { force: true })
      else write(path, value)
    }
  }

  async function token(): Promise<string> {
    const account = pod.spec.serviceAccountName ?? 'default'
    const { status, body } = await api.call(
      'POST',
      `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`,
      { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: { expirationSeconds: TOKEN_SECONDS } },
    )
    if (status >= 300) throw new Error(`cannot create a token for ${namespace}/${account}: ${status}`)
    return (body['status'] as { readonly token: string }).token
  }

  const volumes = pod.spec.volumes ?? []
  for (const volume of volumes) await fill(volume, true)
  return {
    folder: place,
    async refresh() {
      for (const volume of volumes) await fill(volume, false)
    },
  }
}
