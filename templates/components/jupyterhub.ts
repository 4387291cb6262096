import * as z from 'zod'
import type { Component } from '../../src/core/model/component.ts'
import type { FileProblem } from '../../src/core/base/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import {
  cpuQuantity,
  duration,
  durationSeconds,
  hostName,
  memoryQuantity,
  secretName,
  volumeSize,
} from '../../src/core/spec/notation.ts'
import { quantityBytes } from '../../src/core/base/quantity.ts'
import type { Path } from '../../src/core/spec/source-text.ts'
import { engineChart } from './engine-component.ts'
import { NVIDIA_RUNTIME_CLASS } from './gpu/runtime-class.ts'
import { DUMMY, ldapAuthenticator, ldapSchema, oauthAuthenticator, oauthSchema } from './jupyterhub/auth.ts'
import { HUB_REQUESTS, profileTolerations, PROXY_REQUESTS, schedulingAdvisories } from './jupyterhub/scheduling.ts'
import { VERIFY_SERVICE } from './jupyterhub/verify-service.ts'
import type { Chart } from './shared/chart.ts'
import { at, defineComponent, incompatible, type ValidationContext } from './shared/definition.ts'
import { componentSchema, storageClassName } from './shared/fields.ts'
import { defaultHostName, hasCertificate, hostRoute, ingressProvider } from './shared/routing.ts'

const CHART: Chart = { name: 'jupyterhub', repository: 'https://hub.jupyter.org/helm-chart/', version: '4.4.4' }

const userVolume = z.strictObject({ class: storageClassName, size: volumeSize.describe('Volume size.') })

const schema = componentSchema('JupyterHub with a list of server profiles.', {
  host: hostName.optional().describe('Host name. Defaults to `jupyter` under `ingress.domain`.'),
  profiles: z
    .array(
      z.strictObject({
        name: z.string().min(1).max(60).describe('Display name.'),
        image: z.string().min(1).max(300).describe('Container image with its tag. It must include JupyterHub.'),
        gpus: z.int().min(0).max(16).default(0).describe('Number of GPUs.'),
        cpu: cpuQuantity.optional().describe('CPU limit. A server starts only on a node that can reserve all of it.'),
        memory: memoryQuantity.optional().describe('Memory limit, which is reserved too.'),
      }),
    )
    .max(50)
    .default([])
    .describe('Profiles that users choose from.'),
  home: userVolume
    .optional()
    .describe('Persistent home volume for each user. Without it, files are lost when the session ends.'),
  scratch: userVolume.optional().describe('Ephemeral volume for each session, mounted at `/scratch`.'),
  cullAfter: duration.default('1h').describe('Stop servers that have been idle for this long.'),
  auth: z
    .enum(['dummy', 'ldap', 'oauth'])
    .describe('Authenticator. `dummy` accepts any user name with one shared password, so use it only in a closed lab.'),
  oauth: oauthSchema.optional().describe('OAuth provider for `auth: oauth`.'),
  ldap: ldapSchema.optional().describe('Directory for `auth: ldap`.'),
  authSecret: secretName
    .optional()
    .describe(
      'Secret with `password`, `client-secret` or `bind-password`. Defaults to `jupyterhub-` and the value of `auth`.',
    ),
})

type Settings = NonNullable<z.output<typeof schema>>

declare module '../../src/core/spec/component-settings.ts' {
  interface ComponentSettings {
    readonly jupyterhub?: Settings | undefined
  }
}

export const jupyterhub = defineComponent('jupyterhub', {
  schema,
  chart: CHART,
  hostName: hubHost,
  worksWithoutHostName: true,
  validate,
  advise: schedulingAdvisories,
  render,
})

function hubHost(spec: ClusterSpec, { host }: Settings): string | undefined {
  return host ?? defaultHostName(spec, 'jupyter')
}

function validate(context: ValidationContext, settings: Settings): readonly FileProblem[] {
  const { spec } = context
  const { auth, oauth, ldap } = settings
  const problems: FileProblem[] = []
  const report = (path: Path, what: string, remedy: string) =>
    problems.push(incompatible(context, at('jupyterhub', ...path), what, remedy))
  // The chart looks up its existing token in the cluster, and Argo CD renders charts without cluster access.
  if (spec.gitops.engine === 'argocd')
    report([], "Argo CD would keep regenerating JupyterHub's token and restarting the hub", 'Use Flux or Fleet.')
  if (auth === 'oauth' && oauth === undefined)
    report(['auth'], '`auth: oauth` needs an OAuth provider', "Add `oauth` with the provider's endpoints.")
  if (auth !== 'oauth' && oauth !== undefined)
    report(['oauth'], `\`oauth\` has no effect with \`auth: ${auth}\``, 'Set `auth: oauth`, or remove `oauth`.')
  if (oauth !== undefined && (hubHost(spec, settings) === undefined || ingressProvider(spec) === undefined))
    report(
      ['oauth'],
      'the OAuth callback needs a host name, and none is served for JupyterHub',
      'Add `host` and an ingress controller such as `traefik`.',
    )
  if (auth === 'ldap' && ldap === undefined)
    report(['auth'], '`auth: ldap` needs a directory', 'Add `ldap` with `url` and `base`.')
  if (auth !== 'ldap' && ldap !== undefined)
    report(['ldap'], `\`ldap\` has no effect with \`auth: ${auth}\``, 'Set `auth: ldap`, or remove `ldap`.')
  if (ldap !== undefined && ldap.users.length + ldap.groups.length === 0)
    report(
      ['ldap'],
      'no user could sign in',
      "Add `users` or `groups`. `users: ['*']` allows every user of the directory.",
    )
  if (!context.hasDefaultStorageClass)
    report(
      [],
      "there is no default storage class, so the hub's volume would stay pending",
      'Set `default: true` on one storage class.',
    )
  return problems
}

type Profile = Settings['profiles'][number]

/** The usual home directory of Jupyter images. Other images are pointed at it with `HOME`. */
const HOME = '/home/jovyan'
/** A CUDA image is about 20 GB, and each node pulls it on first use. */
const START_TIMEOUT_S = 1_800
/** Interval between checks for idle servers. */
const CULL_EVERY_S = 600

/**
 * The hub reads credentials from the mounted Secret at startup, because chart values are stored in plaintext.
 * @see https://z2jh.jupyter.org/en/stable/resources/reference.html
 * @see https://github.com/jupyterhub/zero-to-jupyterhub-k8s/issues/3202 for its network policy with Cilium
 */
function render(spec: ClusterSpec, settings: Settings): readonly Component[] {
  const { auth, authSecret = `jupyterhub-${auth}`, profiles } = settings
  const { config, credential } = authenticator(spec, settings)
  const idleSeconds = durationSeconds(settings.cullAfter)
  const host = hubHost(spec, settings)
  const chart = engineChart(spec, CHART, {
    name: 'jupyterhub',
    namespace: 'jupyter',
    version: settings.version,
    values: {
      hub: {
        ...(credential === undefined ? {} : { existingSecret: authSecret }),
        resources: { requests: HUB_REQUESTS },
        ...VERIFY_SERVICE,
        config: {
          ...config,
          // Keep home volumes when users are deleted. In another working directory, files would not be persisted.
          ...(settings.home === undefined ? {} : { KubeSpawner: { delete_pvc: false, working_dir: HOME } }),
        },
        // The chart allows all IP blocks, but in Cilium these never match node addresses, including the API server's.
        networkPolicy: { egress: [{}] },
        // Python that runs at startup. The hub does not start if the Secret lacks the key.
        ...(credential === undefined
          ? {}
          : { extraConfig: { secret: `c.${credential.setting} = get_secret_value("${credential.key}")\n` } }),
      },
      proxy: { service: { type: 'ClusterIP' }, chp: { resources: { requests: PROXY_REQUESTS } } },
      singleuser: {
        startTimeout: START_TIMEOUT_S,
        // The chart's network policy blocks the metadata service without a privileged container.
        cloudMetadata: { blockWithIptables: false },
        profileList: profiles.map((profile) => spawnerProfile(spec, settings, profile)),
        ...volumes(settings),
      },
      cull: { timeout: idleSeconds, every: Math.min(CULL_EVERY_S, idleSeconds) },
      // Pre-pulling would download every image to every node before the hub starts.
      prePuller: { hook: { enabled: false }, continuous: { enabled: false } },
      // The user scheduler packs nodes for cloud autoscalers, which does not help here.
      scheduling: { userScheduler: { enabled: false }, userPlaceholder: { enabled: false } },
    },
    // Without the hub, running user servers could not be stopped.
    stateful: true,
    credentials:
      credential === undefined
        ? []
        : [{ secret: authSecret, keys: [{ name: credential.key, text: credential.text, from: credential.from }] }],
  })
  if (host === undefined) return [chart]
  const { name, namespace } = chart
  return [chart, ...hostRoute(spec, { name, namespace, host, service: 'proxy-public', port: 80 })]
}

function authenticator(spec: ClusterSpec, settings: Settings): typeof DUMMY {
  const { oauth, ldap } = settings
  if (ldap !== undefined) return ldapAuthenticator(ldap)
  if (oauth === undefined) return DUMMY
  const host = hubHost(spec, settings) ?? 'localhost'
  return oauthAuthenticator(oauth, `${hasCertificate(spec, host) ? 'https' : 'http'}://${host}`)
}

/** A KubeSpawner profile. KubeSpawner takes CPUs as a number, and its K, M, G and T are powers of 1024. */
function spawnerProfile(spec: ClusterSpec, settings: Settings, { name, image, gpus, cpu, memory }: Profile) {
  const bytes = memory?.endsWith('i') ? memory.slice(0, -1) : quantityBytes(memory ?? '')
  const tolerations = profileTolerations(spec, settings, gpus)
  return {
    display_name: name,
    kubespawner_override: {
      image,
      ...(cpu === undefined ? {} : { cpu_limit: cpu.endsWith('m') ? Number.parseInt(cpu, 10) / 1_000 : Number(cpu) }),
      ...(bytes === undefined ? {} : { mem_limit: bytes, mem_guarantee: bytes }),
      ...(gpus === 0 ? {} : { extra_resource_limits: { 'nvidia.com/gpu': String(gpus) } }),
      ...(gpus === 0 && tolerations.length === 0 ? {} : { tolerations }),
      ...(gpus === 0 || spec.components['gpu-device-plugin'] === undefined
        ? {}
        : { extra_pod_config: { runtimeClassName: NVIDIA_RUNTIME_CLASS } }),
    },
  }
}

/** The persistent home, the session's scratch volume and shared memory. */
function volumes({ home, scratch }: Settings): Readonly<Record<string, unknown>> {
  const claim = scratch && {
    accessModes: ['ReadWriteOnce'],
    storageClassName: scratch.class,
    resources: { requests: { storage: scratch.size } },
  }
  return {
    ...(home === undefined ? {} : { extraEnv: { HOME } }),
    storage: {
      ...(home === undefined
        ? { type: 'none' }
        : { type: 'dynamic', capacity: home.size, homeMountPath: HOME, dynamic: { storageClass: home.class } }),
      extraVolumes: [
        // PyTorch data loaders pass batches through shared memory, and a container's default is only 64 MiB.
        { name: 'shared-memory', emptyDir: { medium: 'Memory' } },
        ...(claim === undefined ? [] : [{ name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: claim } } }]),
      ],
      extraVolumeMounts: [
        { name: 'shared-memory', mountPath: '/dev/shm' },
        ...(claim === undefined ? [] : [{ name: 'scratch', mountPath: '/scratch' }]),
      ],
    },
  }
}
