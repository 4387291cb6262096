import { PREVIOUS_GRAFANA_PASSWORD, type RotatedComponent } from '../../../src/blueprint/credentials.ts'
import { isRecord, text, valueAt } from '../../../src/core/base/records.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { VERIFY_USER } from '../../../templates/components/jupyterhub/verify-service.ts'
import { databaseOf } from '../../../templates/components/shared/databases.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { ClusterLan } from '../../lan/lan.ts'
import { postgresqlCluster, postgresqlProbe } from '../probes/postgresql.ts'
import { CURL, type Probe, probePod } from '../probes/probe.ts'
import { failureReason, hasSucceeded } from '../verify/pods.ts'
import { isRolledOut } from '../../../src/core/health/workload.ts'
import { hasTerminated } from '../../../src/core/model/conditions.ts'

/** Marks what a rotation has changed, so that each change happens once. */
const ROTATION = 'slipway.dev/credential-rotation'
/** Grafana blocks a user after five failed logins in five minutes. */
const RETRY_AFTER_MS = 5 * 60_000

export interface Activation {
  /** The rotation's id. */
  readonly id: string
  readonly namespace: string
  readonly secret: string
  readonly kube: KubeApi
  readonly lan: Pick<ClusterLan, 'spec' | 'clock'>
}

/** `undefined` when done, else what it waits for. That is empty while all is well. */
type Waiting = string | undefined

/** Makes each component use the new value of its Secret. Each is called until it is done, and may be called again. */
export const ACTIVATORS: Readonly<Record<RotatedComponent, (activation: Activation) => Promise<Waiting>>> = {
  valkey: (activation) => restart(activation, 'valkey'),

  // CloudNativePG alters the role when it reconciles the Cluster, but watches the Secret only if that has the label
  // `cnpg.io/reload`. One from an earlier release, or written by hand, does not.
  async postgresql(activation) {
    const { id, kube, lan, namespace } = activation
    const database = databaseOf(lan.spec, 'postgresql')
    const probe = database && (await postgresqlProbe(kube, lan.spec, database))
    if (probe === undefined) return 'PostgreSQL is not running'
    await kube.patch(postgresqlCluster(namespace), { metadata: { annotations: { [ROTATION]: id } } })
    return confirm(activation, { ...probe, env: { ...probe.env, ATTEMPTS: '30', WRITE: 'no' } })
  },

  // Grafana reads the password only when it creates its database. That is in an emptyDir, so a restart would lose
  // every dashboard and user that was created in the browser.
  monitoring: (activation) => {
    const { namespace, secret } = activation
    return confirm(activation, {
      namespace,
      script: 'grafana-password',
      image: CURL,
      env: {
        URL: 'http://monitoring-grafana',
        USERNAME: { secret, key: 'admin-user' },
        PASSWORD: { secret, key: 'admin-password' },
        PREVIOUS: { secret, key: PREVIOUS_GRAFANA_PASSWORD, optional: true },
      },
    })
  },

  // Notebook servers keep running while the hub restarts.
  async jupyterhub(activation) {
    const { namespace, secret } = activation
    const env = { URL: 'http://proxy-public', USERNAME: VERIFY_USER, PASSWORD: { secret, key: 'password' } }
    return (
      (await restart(activation, 'hub')) ??
      confirm(activation, { namespace, script: 'jupyterhub-login', image: CURL, env })
    )
  },

  // Since 2023.6 the secret key only signs sessions and tokens. No stored data depends on it.
  async authentik(activation) {
    const { kube, namespace } = activation
    const restarts = [await restart(activation, 'authentik-server'), await restart(activation, 'authentik-worker')]
    const waiting = restarts.find((one) => one !== undefined)
    if (waiting !== undefined) return waiting
    const server = await kube.get({ apiVersion: 'apps/v1', kind: 'Deployment', namespace, name: 'authentik-server' })
    const pod = valueAt(server, 'spec', 'template', 'spec')
    const container = valueAt(pod, 'containers', 0)
    return confirm(activation, {
      namespace,
      script: 'authentik-password',
      image: text(valueAt(container, 'image')),
      env: {},
      container: {
        ...pick(container, ['env', 'envFrom']),
        resources: { requests: { cpu: '100m', memory: '512Mi' }, limits: { cpu: '2', memory: '1Gi' } },
      },
      pod: pick(pod, ['imagePullSecrets', 'nodeSelector', 'tolerations']),
    })
  },
}

function pick(source: unknown, fields: readonly string[]): Readonly<Record<string, unknown>> {
  return isRecord(source) ? Object.fromEntries(Object.entries(source).filter(([key]) => fields.includes(key))) : {}
}

/** Restarts a Deployment once per rotation. */
async function restart({ id, kube, namespace }: Activation, name: string): Promise<Waiting> {
  const ref = { apiVersion: 'apps/v1', kind: 'Deployment', namespace, name }
  const live = await kube.get(ref)
  if (live === undefined) return `Deployment ${name} does not exist`
  const isRestarted = valueAt(live, 'spec', 'template', 'metadata', 'annotations', ROTATION) === id
  const now = isRestarted
    ? live
    : await kube.patch(ref, { spec: { template: { metadata: { annotations: { [ROTATION]: id } } } } })
  return isRolledOut(now) ? undefined : ''
}

/**
 * Runs a probe until it succeeds. A failed pod stays until the next attempt.
 * @throws Problem if the probe failed.
 */
async function confirm({ id, kube, lan, namespace, secret }: Activation, probe: Probe): Promise<Waiting> {
  const ref = { apiVersion: 'v1', kind: 'Pod', namespace, name: `slipway-rotate-${probe.script}` }
  const live = await kube.get(ref)
  if (live === undefined) {
    const pod = probePod(ref.name, probe)
    await kube.apply([{ ...pod, metadata: { ...pod.metadata, annotations: { [ROTATION]: id } } }])
    return ''
  }
  if (live.metadata.annotations?.[ROTATION] !== id) {
    await kube.delete(ref)
    return ''
  }
  if (hasSucceeded(live)) {
    await kube.delete(ref)
    return undefined
  }
  const createdAt = Date.parse(text(valueAt(live, 'metadata', 'creationTimestamp')))
  const isOld = lan.clock.now() - createdAt > RETRY_AFTER_MS
  if (!hasTerminated(live)) return isOld ? `pod ${namespace}/${ref.name} has not finished: ${failureReason(live)}` : ''
  if (isOld) await kube.delete(ref)
  throw new Problem({
    code: 'rotation.credential',
    what: `the new value of Secret ${namespace}/${secret} does not work yet: ${failureReason(live)}`,
    remedy:
      'Slipway tries again every five minutes. If the password was changed by hand, set it to the value in the Secret.',
    retry: 'later',
  })
}
