import { spawnSync } from 'node:child_process'
import { Problem } from '../../core/model/problem.ts'

const TIMEOUT_MS = 10_000
/** The kinds that machines have, the one that a file should name first. */
const KINDS = ['ssh-ed25519', 'ecdsa-sha2-nistp256', 'ssh-rsa'] as const

/**
 * The host key that this person has accepted for a machine, from their `known_hosts`: whoever answers there now is not asked.
 * @param file - Another file than their own.
 * @returns `ssh-ed25519 AAAA…`
 * @throws Problem `cli.host-key` when there is none.
 */
export function knownHostKey(address: string, file: string | undefined): string {
  const { stdout } = spawnSync('ssh-keygen', ['-F', address, ...(file === undefined ? [] : ['-f', file])], {
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  })
  // A line is hosts, kind and key; a marker such as @revoked comes before them.
  const keys = (stdout ?? '').split('\n').flatMap((line) => {
    const [hosts = '', kind = '', key = ''] = line.split(' ')
    return hosts.startsWith('#') || hosts.startsWith('@') ? [] : [{ kind, key }]
  })
  for (const wanted of KINDS) {
    const found = keys.find(({ kind }) => kind === wanted)
    if (found !== undefined) return `${found.kind} ${found.key}`
  }
  throw new Problem({
    code: 'cli.host-key',
    what: `the SSH host key of ${address} is not in ${file ?? 'your known_hosts'}`,
    remedy: `Log in there once (ssh ${address}), compare the fingerprint with the machine's own, and run this again.`,
    retry: 'later',
  })
}
