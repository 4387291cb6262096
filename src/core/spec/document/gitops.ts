import * as z from 'zod'
import { DEFAULT_KEY_TYPE, KEY_TYPES } from '../../rotation/key-type.ts'
import { duration, durationSeconds, version } from '../notation.ts'

const common = {
  repository: z
    .strictObject({
      url: z
        .string()
        .regex(
          /^ssh:\/\/[A-Za-z0-9_.-]+@[^/\s:@]+(?::[0-9]{1,5})?\/\S+$/,
          'must be an SSH URL such as ssh://git@host/owner/repository.git',
        )
        .describe('SSH URL: `ssh://git@host[:port]/owner/repo.git`.'),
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
  apps: z
    .string()
    .regex(/^[A-Za-z0-9._-]+(?:\/[A-Za-z0-9._-]+)*$/, 'must be a path without leading or trailing slash')
    .refine((path) => !path.split('/').some((part) => part === '..' || part === '.'), 'must not contain `.` or `..`')
    .optional()
    .describe('The directory with your own manifests. Defaults to `clusters/<name>/apps`.'),
  interval: duration
    .refine((text) => durationSeconds(text) > 0, 'must be at least 1s')
    .default('1m')
    .describe(
      'How often Flux or Fleet polls for new commits. Not supported with Argo CD, which polls every two to three minutes.',
    ),
  secrets: z
    .strictObject({
      sops: z
        .boolean()
        .default(false)
        .describe('Decrypt SOPS files in the cluster. The age key is generated on the LAN and never leaves it.'),
    })
    .prefault({})
    .describe('How secrets in the repository reach the cluster.'),
  version: version
    .optional()
    .describe(
      'An exact patch of a supported minor version. With only a minor, or no version, an existing cluster stays on its running version and a new cluster gets the default.',
    ),
}

const flux = z.strictObject({ engine: z.literal('flux').describe('Flux.'), ...common })

const argocd = z.strictObject({
  engine: z.literal('argocd').describe('Argo CD.'),
  ...common,
  project: z
    .string()
    .regex(/^[a-z0-9][-a-z0-9]{0,62}$/)
    .optional()
    .describe('The AppProject for the applications. Created if it does not exist.'),
  domain: z.string().max(253).optional().describe('The hostname of the web UI.'),
})

const fleet = z.strictObject({ engine: z.literal('fleet').describe('Rancher Fleet.'), ...common })

export const gitops = z
  .discriminatedUnion('engine', [flux, argocd, fleet])
  .describe('The GitOps engine that syncs the cluster with the repository.')
