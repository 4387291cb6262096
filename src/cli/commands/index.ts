import type { CommandEntry } from '../command.ts'

/** Every command, in the order of the help and the reference page. Import nothing else here: `--help` loads this file. */
export const commands: readonly CommandEntry[] = [
  {
    name: 'init',
    summary: 'start a repository: a cluster to edit, the policy, what SOPS and Git need to know',
    load: async () => (await import('./init.ts')).init,
  },
  {
    name: 'validate',
    summary: 'check cluster files and the policy: all mistakes at once, each with its place and remedy',
    load: async () => (await import('./validate.ts')).validate,
  },
  {
    name: 'plan',
    summary: 'say what would be done to which machine; changes nothing',
    load: async () => (await import('./plan.ts')).plan,
  },
  {
    name: 'render',
    summary: 'write the files for the GitOps engine, `clusters/NAME/gitops/`',
    load: async () => (await import('./render.ts')).render,
  },
  {
    name: 'schema',
    summary: 'write the JSON schemas of this release, by which editors complete and check the files',
    load: async () => (await import('./schema.ts')).schema,
  },
  {
    name: 'apply',
    summary: 'do what the plan says, from this machine, without an app',
    load: async () => (await import('./apply.ts')).apply,
  },
  {
    name: 'status',
    summary: 'show what exists: nodes, the GitOps engine, and whether anything is left to do',
    load: async () => (await import('./status.ts')).status,
  },
  {
    name: 'verify',
    summary: 'try out a cluster: pods, names, large packets, volumes, addresses for the LAN',
    load: async () => (await import('./verify.ts')).verify,
  },
  {
    name: 'adopt',
    summary: 'know the machines of a cluster again after its repository was renamed or moved',
    load: async () => (await import('./adopt.ts')).adopt,
  },
  {
    name: 'logs',
    summary: 'show what a run did, line by line',
    load: async () => (await import('./logs.ts')).logs,
  },
  {
    name: 'kubeconfig',
    summary: "print the administrator's way into a cluster",
    load: async () => (await import('./kubeconfig.ts')).kubeconfig,
  },
  {
    name: 'backup now',
    summary: 'take a sealed backup of the datastore, certificates and keys',
    load: async () => (await import('./backup/now.ts')).backupNow,
  },
  {
    name: 'backup list',
    summary: 'show which backups are kept on this machine',
    load: async () => (await import('./backup/list.ts')).backupList,
  },
  {
    name: 'backup show',
    summary: 'open a backup, verify all of it, and say what it holds; prints no secret',
    load: async () => (await import('./backup/show.ts')).backupShow,
  },
  {
    name: 'backup restore',
    summary: 'make the control plane of a lost cluster out of a sealed backup',
    load: async () => (await import('./backup/restore.ts')).backupRestore,
  },
  {
    name: 'doctor',
    summary: 'look whether this machine has and reaches what it needs; changes nothing',
    load: async () => (await import('./doctor.ts')).doctor,
  },
  {
    name: 'secrets init',
    summary: "create your age identity and the repository's `.sops.yaml`",
    load: async () => (await import('./secrets/init.ts')).secretsInit,
  },
  {
    name: 'secrets encrypt',
    summary: 'encrypt files according to their creation rule in `.sops.yaml`',
    load: async () => (await import('./secrets/encrypt.ts')).secretsEncrypt,
  },
  {
    name: 'secrets decrypt',
    summary: 'decrypt files and verify their integrity',
    load: async () => (await import('./secrets/decrypt.ts')).secretsDecrypt,
  },
  {
    name: 'secrets edit',
    summary: 'edit an encrypted file in your editor; unchanged values keep their ciphertext',
    load: async () => (await import('./secrets/edit.ts')).secretsEdit,
  },
  {
    name: 'secrets set',
    summary: 'set one value in an encrypted file; other values keep their ciphertext',
    load: async () => (await import('./secrets/set.ts')).secretsSet,
  },
  {
    name: 'secrets unset',
    summary: 'remove a value or subtree from an encrypted file; other values keep their ciphertext',
    load: async () => (await import('./secrets/unset.ts')).secretsUnset,
  },
  {
    name: 'secrets new',
    summary: 'create an encrypted Secret for a cluster from prompted or generated values',
    load: async () => (await import('./secrets/new.ts')).secretsNew,
  },
  {
    name: 'secrets rotate',
    summary: 're-encrypt files with new data keys',
    load: async () => (await import('./secrets/rotate.ts')).secretsRotate,
  },
  {
    name: 'secrets updatekeys',
    summary: 'update the recipients of files to match `.sops.yaml`; values keep their ciphertext',
    load: async () => (await import('./secrets/updatekeys.ts')).secretsUpdatekeys,
  },
  {
    name: 'secrets check',
    summary: 'check for plaintext secrets, wrong recipients and tampered files',
    load: async () => (await import('./secrets/check.ts')).secretsCheck,
  },
  {
    name: 'runner enroll',
    summary: 'make this machine a runner of an app, with a one-time token',
    load: async () => (await import('./runner/enroll.ts')).runnerEnroll,
  },
  {
    name: 'runner start',
    summary: 'ask the app for work, and do it, until asked to stop',
    load: async () => (await import('./runner/start.ts')).runnerStart,
  },
  {
    name: 'runner list',
    summary: 'show the runners that enrolled at the app',
    load: async () => (await import('./runner/list.ts')).runnerList,
  },
  {
    name: 'runner revoke',
    summary: "take a runner's right to ask for work away, at once",
    load: async () => (await import('./runner/revoke.ts')).runnerRevoke,
  },
  {
    name: 'token create',
    summary: 'make a one-time token with which a runner enrols',
    load: async () => (await import('./runner/create-token.ts')).tokenCreate,
  },
  {
    name: 'keys status',
    summary: 'show the keys of clusters: what exists, how old it is, when it has to be replaced',
    load: async () => (await import('./keys/status.ts')).keysStatus,
  },
  {
    name: 'keys rotate',
    summary: "replace a cluster's deploy key without a moment in which none works",
    load: async () => (await import('./keys/rotate.ts')).keysRotate,
  },
  {
    name: 'keys revoke',
    summary: 'take a deploy key that is in wrong hands away at once, then give the cluster another one',
    load: async () => (await import('./keys/revoke.ts')).keysRevoke,
  },
  {
    name: 'serve',
    summary: 'run the app: webhooks, plans on pull requests, work for runners',
    load: async () => (await import('./serve.ts')).serve,
  },
  {
    name: 'version',
    summary: 'print the version of this release',
    load: async () => (await import('./version.ts')).version,
  },
]
