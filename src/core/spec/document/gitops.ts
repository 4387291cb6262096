import * as z from 'zod'
import { DEFAULT_KEY_TYPE, KEY_TYPES } from '../key-type.ts'
import { dnsLabel, duration, durationSeconds, hostName, objectName, secretName, version } from '../notation.ts'
import { helmValues, manifestPatches } from './values.ts'
import { repositoryPathSpelling, sshUrlSpelling } from '../normalize/names.ts'
import { spelled } from '../normalize/spelling.ts'

const directory = z
  .string()
  .max(500)
  .regex(/^[^\s/\\]+(?:\/[^\s/\\]+)*$/, 'must be a path in the repository, such as clusters/home')
  .refine(
    (path) => path === '.' || !path.split('/').some((part) => part === '..' || part === '.'),
    'must not contain `.` or `..`',
  )

const existing = z
  .strictObject({
    namespace: dnsLabel.describe('The namespace of the root object.'),
    name: objectName.describe('The name of the root Kustomization, Application or GitRepo.'),
    paths: z
      .array(spelled(directory, repositoryPathSpelling))
      .min(1)
      .max(50)
      .describe("The directories that the root object syncs. `.` is the repository's root."),
    source: objectName.optional().describe('Flux only: the name of its GitRepository. Defaults to `name`.'),
    recurse: z.boolean().optional().describe('Argo CD only: `directory.recurse` of the root Application.'),
    decryptionSecret: secretName.optional().describe('Flux only: the Secret that the root object decrypts with.'),
  })
  .describe(
    'The engine that an imported cluster already runs. Slipway never installs over, upgrades or repoints it, and commits no bundle.',
  )

const common = {
  existing: existing.optional(),
  repository: z
    .strictObject({
      url: spelled(
        z
          .string()
          .regex(
            /^ssh:\/\/[A-Za-z0-9_.-]+@[^/\s:@]+(?::[0-9]{1,5})?\/\S+$/,
            'must be an SSH URL such as ssh://git@host/owner/repository.git',
          ),
        sshUrlSpelling,
      ).describe('SSH URL: `ssh://git@host[:port]/owner/repo.git`.'),
      branch: z.string().min(1).max(200).default('main').describe('The branch to sync.'),
      knownHosts: z
        .array(z.string().regex(/^\S+ \S+ [A-Za-z0-9+/]+=*$/, 'must be a known_hosts line'))
        .min(1)
        .max(16)
        .describe('The `known_hosts` lines of the Git server.'),
    })
    .optional()
    .describe('The repository to sync. Defaults to the one that contains this file.'),
  keyType: z
    .enum(KEY_TYPES)
    .default(DEFAULT_KEY_TYPE)
    .describe(
      "The type of the cluster's deploy key. Use `rsa-4096` if your Git server or security policy rejects Ed25519. A change takes effect at the next rotation.",
    ),
  apps: spelled(
    z
      .string()
      .regex(/^[A-Za-z0-9._-]+(?:\/[A-Za-z0-9._-]+)*$/, 'must be a path in the repository, such as clusters/home/apps')
      .refine((path) => !path.split('/').some((part) => part === '..' || part === '.'), 'must not contain `.` or `..`'),
    repositoryPathSpelling,
  )
    .optional()
    .describe('The directory with your own manifests. Defaults to `clusters/<name>/apps`.'),
  interval: duration
    .refine((text) => durationSeconds(text) > 0, 'must be at least 1s')
    .default('1m')
    .describe(
      'How often the engine polls for new commits. Unless this is set, Argo CD polls every two to three minutes.',
    ),
  secrets: z
    .strictObject({
      sops: z
        .boolean()
        .default(false)
        .describe('Decrypt SOPS files in the cluster. The age key is generated on the LAN and never leaves it.'),
      separate: z
        .boolean()
        .optional()
        .describe(
          "Keep the components' Secrets in `clusters/<name>/secrets`, which is synced on its own, so that an error in `apps` cannot block them.",
        ),
    })
    .prefault({})
    .describe('How secrets in the repository reach the cluster.'),
  version: version
    .optional()
    .describe(
      'An exact patch of a supported minor version. With only a minor, or no version, an existing cluster stays on its running version and a new cluster gets the default.',
    ),
}

const postBuild = z
  .strictObject({
    substitute: z
      .record(
        z
          .string()
          .regex(/^[_A-Za-z][_A-Za-z0-9]*$/, 'must be letters, digits and underscores, without a leading digit'),
        z.string().max(4096),
      )
      .optional()
      .describe('Variables and their values. These override `substituteFrom`.'),
    substituteFrom: z
      .array(
        z.strictObject({
          kind: z.enum(['ConfigMap', 'Secret']).describe('The kind of object.'),
          name: secretName.describe('Its name, in the namespace `flux-system`.'),
          optional: z.boolean().optional().describe('Continue if it does not exist.'),
        }),
      )
      .max(20)
      .optional()
      .describe('Objects whose keys are variables.'),
  })
  .describe('Replace `${VARIABLE}` in your own manifests. Generated manifests and `values` are never substituted.')

export type PostBuild = z.output<typeof postBuild>

const flux = z.strictObject({
  engine: z.literal('flux').describe('Flux.'),
  ...common,
  postBuild: postBuild.optional(),
  cancelHealthChecks: z
    .boolean()
    .optional()
    .describe(
      'Apply a new commit at once, even while the health check of the last one is running. On by default, but a Flux that Slipway 0.3 or earlier installed needs `true` until its next update. A change restarts kustomize-controller and helm-controller.',
    ),
  values: manifestPatches,
})

const argocd = z.strictObject({
  engine: z.literal('argocd').describe('Argo CD.'),
  ...common,
  project: dnsLabel
    .refine((name) => name !== 'default', "must not be `default`, which is Argo CD's own project")
    .optional()
    .describe('The AppProject that Slipway creates for its Applications. Defaults to `slipway`.'),
  domain: hostName
    .optional()
    .describe(
      'The host name of the web UI and the gRPC API. Needs a Gateway or an ingress controller, and a certificate.',
    ),
  values: manifestPatches,
})

const fleet = z.strictObject({ engine: z.literal('fleet').describe('Rancher Fleet.'), ...common, values: helmValues })

const none = z.strictObject({
  engine: z.literal('none').describe('No engine, deploy key or bundle. `gitops: none` means the same.'),
})

export const gitops = z
  .discriminatedUnion('engine', [flux, argocd, fleet, none])
  .describe('The GitOps engine that syncs the cluster with the repository.')
