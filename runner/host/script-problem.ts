import { formatProblem } from '../../src/core/model/format-version.ts'
import { Problem } from '../../src/core/model/problem.ts'
import { WIRE_LIMITS } from '../../src/core/model/wire.ts'
import { redactStart } from '../../src/secrets/redact.ts'
import type { RemoteResult } from '../clients/remote.ts'
import { EXIT } from './exit-status.ts'
import { HOST_FORMAT_FILE } from './state-format.ts'

/** Lines of output that a problem quotes. */
const QUOTED_LINES = 6
/** dpkg names the package in one line and says why in the next. */
const DPKG_REASON = /^(dpkg: error .*:)\n\s+/gm

/**
 * A script's failure in words: the lines that programs mark as errors, or else the last ones.
 * @param doing - What was being done, e.g. `joining w-2`.
 */
export function scriptProblem(
  machine: string,
  doing: string,
  result: RemoteResult,
  hint: { readonly code: string; readonly remedy: string; readonly retry?: Problem['retry'] },
): Problem {
  if (result.exit === EXIT.UNKNOWN_FORMAT) {
    const marker = result.stderr.trim().split('\n').at(-1) ?? ''
    const problem = formatProblem('host', marker, `${machine}:${HOST_FORMAT_FILE}`)
    if (problem !== undefined) return problem
  }
  if (result.exit === EXIT.FENCED)
    return new Problem({
      code: 'host.fenced',
      what: `${machine}: another run has taken over this machine`,
      remedy: 'Nothing to do here: the newer run goes on.',
      retry: 'never',
    })
  if (result.exit === EXIT.NOT_OWNED)
    return new Problem({
      code: 'host.another-cluster',
      what: `${machine} belongs to another cluster: ${redactStart(result.stderr.trim(), WIRE_LIMITS.text)}`,
      remedy: 'Give this cluster another machine, or reset that one by hand and remove /var/lib/slipway on it.',
      retry: 'later',
    })
  const lines = `${result.stderr}\n${result.stdout}`
    .replaceAll(DPKG_REASON, '$1 ')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
  const telling = lines.filter((line) =>
    /\[ERROR|^error|^[EW]:|^dpkg: error|^\S+ : (Depends|Conflicts|Breaks): |fatal|refused|not found/i.test(line),
  )
  const quoted = (telling.length > 0 ? telling : lines).slice(-QUOTED_LINES).join(' · ')
  return new Problem({
    code: hint.code,
    what: `${doing}: ${redactStart(quoted, WIRE_LIMITS.text) || `the script ended with ${result.exit}`}`,
    where: machine,
    remedy: hint.remedy,
    retry: hint.retry ?? 'later',
  })
}
