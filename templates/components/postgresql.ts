import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart, engineObjects } from './engine-component.ts'

type Settings = NonNullable<ClusterSpec['components']['postgresql']>

/** The role and database that are made for applications. */
const APP = 'app'
const OPERATOR = 'cloudnative-pg'

/** The operator that looks after every database of the cluster. */
export function databaseOperator(spec: ClusterSpec): Component {
  return engineChart(spec, 'cloudnative-pg', {
    name: OPERATOR,
    namespace: 'cnpg-system',
    version: spec.components.postgresql?.version,
    values: { crds: { create: true } },
    // It would take its definitions along, and with them every database.
    stateful: true,
  })
}

/**
 * PostgreSQL by the CloudNativePG operator, in a namespace of its own. Applications reach it as `postgresql-rw`. Without a
 * Secret of the spec's the operator makes a password, in the Secret `postgresql-app`.
 */
export function postgresql(wanted: Settings): Component {
  const { namespace = 'postgresql', secret, storage, instances } = wanted
  return database({
    name: 'postgresql',
    namespace,
    instances,
    storage,
    initdb: { database: APP, owner: APP, ...(secret === undefined ? {} : { secret: { name: secret } }) },
    credentials:
      secret === undefined
        ? []
        : [
            {
              secret,
              keys: [
                { name: 'username', from: 'fixed', value: APP },
                { name: 'password', text: `password of the role ${APP}`, from: 'generated' },
              ],
            },
          ],
  })
}

interface Database extends Pick<Component, 'name' | 'namespace' | 'credentials'> {
  readonly instances: number
  readonly storage: Settings['storage']
  /** The first database and its owner. */
  readonly initdb: { readonly database: string; readonly owner: string; readonly secret?: { readonly name: string } }
  /** Settings of PostgreSQL itself. */
  readonly parameters?: Readonly<Record<string, string>>
}

/** Servers of one database, kept when the component goes. */
export function database({ name, namespace, credentials = [], ...wanted }: Database): Component {
  const { instances, storage, initdb, parameters } = wanted
  const cluster: KubeObject = {
    apiVersion: 'postgresql.cnpg.io/v1',
    kind: 'Cluster',
    metadata: { name, namespace },
    spec: {
      instances,
      // A budget for the only server would keep its node from ever being drained.
      enablePDB: instances > 1,
      ...(parameters === undefined ? {} : { postgresql: { parameters } }),
      storage: {
        ...(storage === undefined ? {} : { size: storage.size }),
        ...(storage?.class === undefined ? {} : { storageClass: storage.class }),
      },
      bootstrap: { initdb },
    },
  }
  return engineObjects({
    name,
    namespace,
    version: '1',
    objects: [cluster],
    waitsFor: [OPERATOR],
    stateful: true,
    credentials,
  })
}
