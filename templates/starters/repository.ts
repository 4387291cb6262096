import { CLUSTER_SCHEMA_FILE, POLICY_SCHEMA_FILE } from '../../src/core/spec/layout.ts'

/** A `slipway.policy.yaml` that spells out the defaults for the user to tighten. */
export function starterPolicy(destroyApprovals = 2): string {
  return `# yaml-language-server: $schema=${POLICY_SCHEMA_FILE}
# Who may apply and destroy. Slipway reads this file from the default branch only, so require reviews there.
apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  apply:
    permission: write # minimum repository permission for /slipway apply: write or admin
    people: [] # if not empty, only these users may apply
    onMerge: reboot # most disruptive impact that a merge applies automatically; with "never", every plan needs /slipway apply
    protectedClusters: [] # these clusters always need /slipway apply
  destroy:
    allowed: true
    approvals: ${destroyApprovals}
    coolingOff: 10m
  bundles:
    commit: true # commit the generated GitOps manifests to the pull request's branch
`
}

/** A person's age recipient, with the name for its comment in `.sops.yaml`. */
export interface NamedRecipient {
  readonly name: string
  readonly recipient: string
}

/**
 * A `.sops.yaml` for one cluster. Recipients are listed one per line, the form in which `slipway secrets init` tells
 * users to add them.
 * @param recovery - Recipients whose identities are stored offline.
 */
export function starterSops(name: string, recovery: readonly string[], user?: NamedRecipient): string {
  return `# Who can decrypt which files. After a change, run: slipway secrets updatekeys .
creation_rules:
${sopsRule(name, recovery, user)}`
}

/**
 * The creation rule that encrypts a cluster's manifests to the recovery recipients and the user.
 * @throws RangeError if a value is not a recipient, in particular if it is an identity (`AGE-SECRET-KEY-…`).
 */
export function sopsRule(name: string, recovery: readonly string[], user?: NamedRecipient): string {
  const all = [...recovery.map((recipient) => ({ name: 'recovery', recipient })), ...(user ? [user] : [])]
  if (!all.every(({ recipient }) => recipient.startsWith('age1')))
    throw new RangeError('an age recipient starts with age1; never put a private identity here')
  return `  - path_regex: ^clusters/${name}/.*\\.sops\\.ya?ml$
    encrypted_regex: ^(data|stringData)$
    key_groups:
      - age:
${all.map((one) => `          - ${one.recipient} # ${one.name}\n`).join('')}`
}

/** A `.gitignore` for secrets, local state and the schemas, which would bury the first pull request. */
export function starterIgnore(): string {
  return `# Keys, kubeconfigs and decrypted copies of SOPS files
*.agekey
keys.txt
*.kubeconfig
kubeconfig
*.dec.yaml
.env
# Slipway's local state and this machine's connection settings
.slipway/
runner.yaml
runner.yml
# For completion in editors. In a new clone, run: slipway schema
/${CLUSTER_SCHEMA_FILE}
/${POLICY_SCHEMA_FILE}
`
}
