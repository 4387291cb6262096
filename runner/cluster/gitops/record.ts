import type { KubeApi } from '../../clients/kube-api.ts'

const NAMESPACE = 'slipway-system'
const REF = { apiVersion: 'v1', kind: 'ConfigMap', namespace: NAMESPACE, name: 'slipway' } as const

/**
 * Replaces a digest while a change is in progress. It matches no spec, so reverting an interrupted change is planned
 * too.
 */
export const CHANGING = '0'.repeat(64)

/**
 * Reads the ConfigMap that records what Slipway installed: digests, versions and object names by component. No secrets.
 */
export async function readRecord(kube: KubeApi): Promise<ReadonlyMap<string, string>> {
  const found = await kube.get(REF)
  const data = found?.['data']
  return new Map(
    typeof data === 'object' && data !== null ? Object.entries(data as Readonly<Record<string, string>>) : [],
  )
}

/** Leaves the namespace, because the user may have put objects in it. */
export async function deleteRecord(kube: KubeApi): Promise<void> {
  if ((await kube.get(REF)) !== undefined) await kube.delete(REF)
}

/** Sets entries, or removes them (`null`). Other entries are untouched, because several steps write at once. */
export async function writeRecord(kube: KubeApi, entries: Readonly<Record<string, string | null>>): Promise<void> {
  if ((await kube.get(REF)) === undefined)
    await kube.apply([
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE } },
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: REF.name, namespace: NAMESPACE } },
    ])
  await kube.patch(REF, { data: entries })
}
