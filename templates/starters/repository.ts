import { POLICY_SCHEMA_FILE } from '../../src/core/layout.ts'

/** `slipway.policy.yaml` with every rule at its default, to be read and tightened. */
export function starterPolicy(): string {
  return `# yaml-language-server: $schema=${POLICY_SCHEMA_FILE}
# Who may do what. Read from the default branch only: protect that branch with reviews.
apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  apply:
    permission: write # least permission for /slipway apply: write or admin
    people: [] # when not empty: only these logins
    onMerge: reboot # gravest impact that merging alone may have; never: every plan waits for /slipway apply
    protectedClusters: [] # these always wait for /slipway apply
  destroy:
    allowed: true
    approvals: 2
    coolingOff: 10m
  bundles:
    commit: true # Slipway commits the files for the GitOps engine to the pull's branch
`
}

/**
 * `.sops.yaml` for one cluster: see {@link sopsRule}. Recipients stand one below the other, as `slipway secrets init` has them
 * added.
 * @param recovery - Recipients whose identities people keep off-line.
 */
export function starterSops(name: string, recovery: readonly string[]): string {
  return `# Who can open what. After a change: slipway secrets updatekeys .
creation_rules:
${sopsRule(name, recovery)}`
}

/**
 * The rule that encrypts the manifests of a cluster to those who keep a recovery key.
 * @throws RangeError for a text that is not a recipient, above all for an identity (`AGE-SECRET-KEY-…`).
 */
export function sopsRule(name: string, recovery: readonly string[]): string {
  if (!recovery.every((recipient) => recipient.startsWith('age1')))
    throw new RangeError('an age recipient begins with age1; never write an identity here')
  return `  - path_regex: ^clusters/${name}/.*\\.sops\\.ya?ml$
    encrypted_regex: ^(data|stringData)$
    key_groups:
      - age:
${recovery.map((recipient) => `          - ${recipient} # recovery\n`).join('')}`
}

/** What must never be committed from a checkout in which people run `slipway`. */
export function starterIgnore(): string {
  return `# Keys, kubeconfigs and plain copies of sealed files
*.agekey
keys.txt
*.kubeconfig
kubeconfig
*.dec.yaml
.env
# What slipway keeps beside the files, and how this machine reaches your network
.slipway/
runner.yaml
`
}
