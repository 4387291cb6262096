import { byCodeUnit } from '../../core/base/order.ts'
import type { Facts } from '../../core/model/facts.ts'
import { certificateExpiry } from '../../core/report/certificates.ts'
import { visible } from '../../core/report/escape.ts'
import { table } from './table.ts'

const ENGINES = { flux: 'Flux', argocd: 'Argo CD', fleet: 'Fleet' } as const

/** Formats the observed state: nodes, the GitOps engine and its public keys. */
export function clusterState(facts: Facts): string {
  const { kubernetes, gitops } = facts
  // The problem is printed next, and may be a wrong CA or a rejected credential.
  if (facts.imported?.problem !== undefined) return `${facts.cluster}: the cluster cannot be inspected\n`
  if (kubernetes === undefined) return `${facts.cluster}: the Kubernetes API is unreachable\n`
  const nodes = Object.entries(kubernetes.nodes).sort(([a], [b]) => byCodeUnit(a, b))
  const certificates = certificateExpiry(facts)
  const lines = [
    `${facts.cluster}: Kubernetes ${visible(kubernetes.version)}\n`,
    table([
      ['node', 'role', 'state', 'kubelet', 'address'],
      ...nodes.map(([name, node]) => [
        name,
        node.role,
        `${node.ready ? 'Ready' : 'not ready'}${node.unschedulable ? ', cordoned' : ''}`,
        node.kubeletVersion,
        node.address,
      ]),
    ]),
  ]
  if (certificates !== undefined) lines.push(`  ${certificates.what}: until ${certificates.until}\n`)
  if (gitops !== undefined) {
    const { engine, version, status, deployKey, recipient } = gitops
    const at = status?.commit === undefined ? '' : ` at ${status.commit.slice(0, 7)}`
    const message = status?.message === undefined || status.state === 'ready' ? '' : `: ${visible(status.message)}`
    lines.push(
      `  ${ENGINES[engine]}${version === undefined ? '' : ` ${visible(version)}`}: ${status?.state ?? 'unknown'}${at}${message}\n`,
    )
    if (deployKey !== undefined)
      lines.push(
        `  deploy key ${deployKey.fingerprint}, ${deployKey.registered ? 'registered read-only' : 'not registered yet'}\n`,
      )
    if (recipient !== undefined) lines.push(`  secrets are encrypted to ${recipient}\n`)
    if (gitops.recipientsUnknown)
      lines.push('  the runner may not read the decryption Secret, so the recipients of files are not checked\n')
    for (const entry of gitops.malformedKeys ?? [])
      lines.push(
        `! ${visible(entry)} in the decryption Secret has a line that is not a valid age key\n  → Correct or remove that line. Until then, Slipway cannot check which files Flux can decrypt.\n`,
      )
  }
  return lines.join('')
}
