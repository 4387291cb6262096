import type { Component } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { hasCertificate, jupyterHost } from '../../src/core/spec/exposure.ts'
import { durationSeconds } from '../../src/core/spec/notation.ts'
import { engineChart } from './engine-component.ts'
import { hostRoute } from './gateway.ts'

type Settings = NonNullable<ClusterSpec['components']['jupyterhub']>
type Profile = Settings['profiles'][number]

/** Where images have the home of their user; one that has it elsewhere is told. */
const HOME = '/home/jovyan'
/** An image with CUDA is 20 GB, which each node fetches once. */
const START_TIMEOUT_S = 1_800
/** How often it is seen who is idle. */
const CULL_EVERY_S = 600

/** What each way to sign in reads from the Secret, and the setting that it becomes. */
const CREDENTIALS = {
  dummy: {
    key: 'password',
    text: 'password that everybody signs in with',
    from: 'generated',
    setting: 'DummyAuthenticator.password',
  },
  oauth: {
    key: 'client-secret',
    text: 'secret of the OAuth client',
    from: 'asked',
    setting: 'GenericOAuthenticator.client_secret',
  },
} as const

/**
 * JupyterHub by its own chart. Secrets are read from files of the sealed Secret when the hub starts: what is written here reaches
 * the cluster in clear.
 * @see https://z2jh.jupyter.org/en/stable/resources/reference.html
 * @see https://github.com/jupyterhub/zero-to-jupyterhub-k8s/issues/3202 for its network policy with Cilium
 */
export function jupyterhub(spec: ClusterSpec, wanted: Settings): readonly Component[] {
  const { auth, authSecret = `jupyterhub-${auth}`, profiles } = wanted
  const credential = CREDENTIALS[auth === 'oauth' ? 'oauth' : 'dummy']
  const idleSeconds = durationSeconds(wanted.cullAfter)
  const host = jupyterHost(spec)
  const chart = engineChart(spec, 'jupyterhub', {
    name: 'jupyterhub',
    namespace: 'jupyter',
    version: wanted.version,
    values: {
      hub: {
        existingSecret: authSecret,
        config: {
          ...authenticator(spec, wanted),
          // Homes outlive people whom the hub forgets. Images that begin elsewhere would write where nothing is kept.
          ...(wanted.home === undefined ? {} : { KubeSpawner: { delete_pvc: false, working_dir: HOME } }),
        },
        // The chart allows every address, and Cilium counts none of a node among them: not even that of the API server.
        networkPolicy: { egress: [{}] },
        // Python that runs when the hub starts; without the key in the Secret it does not.
        extraConfig: { secret: `c.${credential.setting} = get_secret_value("${credential.key}")\n` },
      },
      proxy: { service: { type: 'ClusterIP' } },
      singleuser: {
        startTimeout: START_TIMEOUT_S,
        // Its network policy does the same without a privileged container.
        cloudMetadata: { blockWithIptables: false },
        profileList: profiles.map((profile) => choice(spec, profile)),
        ...volumes(wanted),
      },
      cull: { timeout: idleSeconds, every: Math.min(CULL_EVERY_S, idleSeconds) },
      // Every node would fetch every image, before anything else happens.
      prePuller: { hook: { enabled: false }, continuous: { enabled: false } },
      // It fills one node after another, so that a cloud can take the others away.
      scheduling: { userScheduler: { enabled: false }, userPlaceholder: { enabled: false } },
    },
    // Without it nobody could stop the servers that run.
    stateful: true,
    credentials: [
      { secret: authSecret, keys: [{ name: credential.key, text: credential.text, from: credential.from }] },
    ],
  })
  if (host === undefined) return [chart]
  const { name, namespace } = chart
  return [chart, ...hostRoute(spec, { name, namespace, host, service: 'proxy-public', port: 80 })]
}

/** Settings of the class that says who comes in. */
function authenticator(spec: ClusterSpec, { oauth }: Settings): Readonly<Record<string, object>> {
  if (oauth === undefined) return { JupyterHub: { authenticator_class: 'dummy' } }
  const host = jupyterHost(spec) ?? 'localhost'
  return {
    JupyterHub: { authenticator_class: 'generic-oauth' },
    GenericOAuthenticator: {
      client_id: oauth.clientId,
      authorize_url: oauth.authorizeUrl,
      token_url: oauth.tokenUrl,
      userdata_url: oauth.userUrl,
      // Behind a proxy the hub would take it for http.
      oauth_callback_url: `${hasCertificate(spec, host) ? 'https' : 'http'}://${host}/hub/oauth_callback`,
      username_claim: oauth.nameClaim,
      scope: oauth.scopes,
      // By itself it lets in whoever has been there before, in the list or not.
      allow_existing_users: false,
      ...(oauth.users.includes('*') ? { allow_all: true } : { allowed_users: oauth.users }),
    },
  }
}

/** What a person chooses. KubeSpawner counts CPUs in numbers, and memory in K, M, G and T of 1024. */
function choice({ machines }: ClusterSpec, { name, image, gpus, cpu, memory }: Profile) {
  const bytes = memory?.replace('i', '')
  const taints = machines.filter((machine) => machine.gpus !== undefined).flatMap((machine) => machine.taints)
  const tolerations = new Map(
    taints.map(({ key, effect }) => [`${key}:${effect}`, { key, operator: 'Exists', effect }] as const),
  )
  return {
    display_name: name,
    kubespawner_override: {
      image,
      ...(cpu === undefined ? {} : { cpu_limit: cpu.endsWith('m') ? Number.parseInt(cpu, 10) / 1_000 : Number(cpu) }),
      ...(bytes === undefined ? {} : { mem_limit: bytes, mem_guarantee: bytes }),
      ...(gpus === 0
        ? {}
        : { extra_resource_limits: { 'nvidia.com/gpu': String(gpus) }, tolerations: [...tolerations.values()] }),
    },
  }
}

/** The home that a person keeps, a scratch volume that goes with the session, and room for what processes share. */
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
        // PyTorch's loaders hand over their batches there; a container has 64 MiB by itself.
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
