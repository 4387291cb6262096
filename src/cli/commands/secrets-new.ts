import type { CommandSpec } from '../command.ts'

export interface NewFlags {
  readonly namespace?: string
  readonly ask?: string
  readonly generate?: string
  readonly sopsConfig?: string
}

export const secretsNew: CommandSpec<NewFlags> = {
  arguments: '<cluster> [name]',
  argumentText: 'a cluster of the repository, and the name of a Secret of your own',
  options: [
    ['--ask <keys>', 'keys of that Secret that you are asked for, with commas between them'],
    ['--generate <keys>', 'keys of that Secret that get 32 random bytes in base64url'],
    ['--namespace <name>', 'namespace of that Secret; default: default'],
    ['--sops-config <file>', '`.sops.yaml` to use instead of the nearest one'],
  ],
  details:
    'Without a name, the credentials that the cluster\'s components declare and the repository lacks are asked for or generated. The manifest has the form that the cluster\'s engine opens (a Secret for Flux, a SopsSecret for Argo CD and Fleet), stands in the folder of its apps and is added to its `kustomization.yaml`. Values are asked for without showing them; where nobody sits, standard input is read as JSON, `{ "key": "value" }`.',
  output: '{ files: string[] }',
  exits: { 0: 'written, or nothing is missing', 1: 'a problem; nothing was written' },
  // It reads specs and components, which the other commands of secrets do without.
  run: async (call) => (await import('../secrets/new-secret.ts')).newSecret(call),
}
