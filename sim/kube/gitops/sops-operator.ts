import type { Fields, KubeObject } from '../object.ts'
import { list, put, text } from '../object.ts'
import type { ResourceKind } from '../resource.ts'
import { type Engines, secretData } from './engine.ts'
import { decryptObject, SopsError } from './sops.ts'

/** `requeueAfter` of its chart: five minutes. */
const REQUEUE_MS = 300_000
const OPERATOR = 'sops-secrets-operator'

/**
 * sops-secrets-operator: a SopsSecret becomes the Secrets of its templates, in its own namespace. The identities are those
 * of the Secret that its Deployment mounts.
 * @see https://github.com/isindir/sops-secrets-operator/blob/master/internal/controller/sopssecret_controller.go
 */
export function addSopsOperator(engines: Engines): void {
  const { api } = engines.parts
  const identities = (): readonly string[] => {
    const deployment = api.store
      .list({ group: 'apps', plural: 'deployments' })
      .find(({ metadata }) => metadata.name === OPERATOR)
    const names = list(deployment, 'spec', 'template', 'spec', 'volumes').flatMap((volume) => {
      const name = text(volume, 'secret', 'secretName')
      return name === undefined ? [] : [name]
    })
    return names.flatMap((name) =>
      Object.values(secretData(api.store.get(api.kind('v1', 'Secret'), deployment?.metadata.namespace, name))),
    )
  }
  const say = (kind: ResourceKind, object: KubeObject, message: string): void =>
    void api.mutate(kind, object, (draft) => put(draft, ['status', 'message'], message))
  engines.add({
    apiVersion: 'isindir.github.com/v1alpha3',
    kind: 'SopsSecret',
    controller: OPERATOR,
    inputs: () => '',
    async reconcile(kind, object) {
      let plain: KubeObject
      try {
        plain = await decryptObject({ ...object, status: undefined }, identities())
      } catch (error) {
        if (!(error instanceof SopsError)) throw error
        say(kind, object, 'Decryption error')
        return REQUEUE_MS
      }
      const secrets = api.kind('v1', 'Secret')
      for (const template of list(plain, 'spec', 'secretTemplates')) {
        const name = text(template, 'name') ?? ''
        const { data, stringData, labels, annotations, type } = template as Readonly<Record<string, Fields>>
        const wanted = {
          metadata: {
            name,
            ...(labels === undefined ? {} : { labels }),
            ...(annotations === undefined ? {} : { annotations }),
            ownerReferences: [
              {
                apiVersion: object.apiVersion,
                kind: object.kind,
                name: object.metadata.name,
                uid: object.metadata.uid,
                controller: true,
                blockOwnerDeletion: true,
              },
            ],
          },
          type: type ?? 'Opaque',
          ...(data === undefined ? {} : { data }),
          ...(stringData === undefined ? {} : { stringData }),
        }
        const { namespace } = object.metadata
        if (api.store.get(secrets, namespace, name) === undefined)
          api.create(secrets, namespace, wanted, { fieldManager: OPERATOR })
        else api.patch(secrets, namespace, name, 'merge', wanted, { fieldManager: OPERATOR })
      }
      say(kind, object, 'Healthy')
      return REQUEUE_MS
    },
  })
}
