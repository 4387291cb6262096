import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { isInTailnet, movedInTailnet } from '../../../src/core/distributions/k3s/tailnet.ts'
import { redactor } from '../../../src/secrets/redact.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import type { TailnetKey } from '../../clients/tailnet-key.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { settingFlags } from './tailnet-settings.ts'
import { shellScript } from '../../host/shell-script.ts'

const LOOK_TIMEOUT_MS = 60_000
/** Tailscale answers within seconds; a control server that cannot be reached is not waited for longer. */
const LOGIN_TIMEOUT_S = 90
const TIMEOUT_MS = (LOGIN_TIMEOUT_S + 90) * 1_000
const MAX_QUOTED_CHARS = 300

const INSPECT = shellScript('distributions/k3s/scripts/inspect-tailnet.sh')
const JOIN = shellScript('distributions/k3s/scripts/join-tailnet.sh')
const READ_PREFS = shellScript('distributions/k3s/scripts/read-tailscale-prefs.sh')

export const joinTailnet: Action<'join-tailnet', Lan> = {
  timeoutMs: TIMEOUT_MS + 2 * LOOK_TIMEOUT_MS,
  async check(step, lan, context) {
    const state = await look(step, lan, context)
    return state.said === 'Running' ? inTailnet(step, state) : 'needed'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    refuse(step, await look(step, lan, context))
    const key = lan.tailnetKey(step.connection)
    context.progress('joining the tailnet')
    const prefs = await lan.remote.run(
      step.target,
      READ_PREFS,
      {},
      { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal },
    )
    const result = await lan.remote.run(
      step.target,
      JOIN,
      {
        FENCE: String(lan.fence),
        MARK: step.mark,
        INTERFACE: step.interface,
        AUTH_KEY: key.authKey,
        LOGIN_TIMEOUT_S: String(LOGIN_TIMEOUT_S),
        LOGIN_SERVER: key.loginServer ?? '',
        SETTINGS: settingFlags(prefs.stdout).join('\n'),
      },
      { timeoutMs: TIMEOUT_MS, signal: context.signal },
    )
    const clean = redactor([key.authKey])
    const [stdout, stderr] = [clean(result.stdout), clean(result.stderr)]
    if (result.exit === 0) return
    if (stderr.includes('requires mentioning all')) throw settingsInTheWay(machine, stderr)
    // Some words of the control server are about the key, others about the machine.
    if (/auth ?key|API key|invalid key/i.test(stderr)) throw keyRefused(step, key, stderr)
    if ((await look(step, lan, context)).said === 'NeedsMachineAuth') throw notApproved(machine)
    throw scriptProblem(machine, `joining ${machine} to the tailnet`, { ...result, stdout, stderr }, HINT)
  },
}

interface TailnetState {
  /** Tailscale's own word; empty when its service does not answer. */
  readonly said: string
  /** Who logged it in. */
  readonly login: string
  readonly address: string
  /** That its node has in the cluster; empty before it is a member. */
  readonly node: string
}

async function look(
  { target, interface: device }: Step<'join-tailnet'>,
  lan: Lan,
  context: ActionContext,
): Promise<TailnetState> {
  const { machine } = target
  const result = await lan.remote.run(
    target,
    INSPECT,
    { INTERFACE: device },
    { timeoutMs: LOOK_TIMEOUT_MS, signal: context.signal },
  )
  const said = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(result.stdout)?.[1] ?? ''
  if (result.exit !== 0) throw scriptProblem(machine, `looking at ${machine}`, result, HINT)
  if (said('tailscale') !== 'yes')
    throw new Problem({
      code: 'tailnet.not-installed',
      what: `Tailscale is not installed on ${machine}, which is to join a tailnet`,
      where: machine,
      remedy: `Install the package \`tailscale\` there, or in the image that it is made of, without logging it in; then comment \`/slipway apply\`.`,
      retry: 'later',
    })
  return { said: said('state'), login: said('login'), address: said('address'), node: said('node') }
}

function inTailnet({ target, interface: device, cidr }: Step<'join-tailnet'>, { address, node }: TailnetState): 'done' {
  const { machine } = target
  if (address !== '' && node !== '' && node !== address) throw new Problem(movedInTailnet(machine, node, address))
  if (isInTailnet(address, { cidr })) return 'done'
  throw new Problem({
    code: 'tailnet.address',
    what:
      address === ''
        ? `Tailscale runs on ${machine}, but there is no address by ${device}`
        : `${machine} has ${address} in its tailnet, which is not in ${cidr}`,
    where: machine,
    remedy:
      address === ''
        ? `Let tailscaled make its own interface (no \`--tun=userspace-networking\`), or write its name as \`tailnet.interface\`.`
        : 'Write the addresses of your tailnet as `tailnet.cidr`.',
    retry: 'later',
  })
}

/** What is somebody else's is not logged in again, and what somebody stopped is not started. */
function refuse({ target }: Step<'join-tailnet'>, { said, login }: TailnetState): void {
  const { machine } = target
  if (said === 'NeedsMachineAuth') throw notApproved(machine)
  if (said === 'Stopped' || said === '')
    throw new Problem({
      code: 'tailnet.stopped',
      what:
        said === ''
          ? `tailscaled.service does not run on ${machine}`
          : `${machine} is in a tailnet, and somebody has stopped Tailscale there (\`tailscale down\`)`,
      where: machine,
      remedy: `Run \`${said === '' ? 'systemctl enable --now tailscaled' : 'tailscale up'}\` on ${machine}, then comment \`/slipway apply\`.`,
      retry: 'later',
    })
  if (login === 'theirs')
    throw new Problem({
      code: 'tailnet.login-ended',
      what: `somebody has logged ${machine} in to a tailnet, and that login has ended`,
      where: machine,
      remedy: `Run \`tailscale up\` on ${machine} to go on with it, or \`tailscale logout\` to have it join with the runner's key; then comment \`/slipway apply\`.`,
      retry: 'later',
    })
}

/** Tailscale's error ends with the command that would keep every setting. */
function settingsInTheWay(machine: string, stderr: string): Problem {
  const command = /^\s+tailscale up (.*)$/m.exec(stderr)?.[1] ?? ''
  const flags = command.split(' ').filter((flag) => !/^--(auth-key|timeout)=/.test(flag))
  return new Problem({
    code: 'tailnet.settings',
    what: `Tailscale on ${machine} has settings that a login with the runner's key would reset: ${flags.join(' ').slice(0, MAX_QUOTED_CHARS)}`,
    where: machine,
    remedy: `Log ${machine} in yourself with \`tailscale up\` and those flags, or drop them with \`tailscale logout\`. Then comment \`/slipway apply\`.`,
    retry: 'later',
  })
}

function notApproved(machine: string): Problem {
  return new Problem({
    code: 'tailnet.not-approved',
    what: `${machine} has asked to join the tailnet, which waits for somebody to approve it`,
    where: machine,
    remedy: `Approve ${machine} among the tailnet's machines, then comment \`/slipway apply\`. A pre-approved key needs no approval.`,
    retry: 'later',
  })
}

function keyRefused({ target, connection }: Step<'join-tailnet'>, { file }: TailnetKey, stderr: string): Problem {
  const { machine } = target
  const words = stderr
    .split('\n')
    .map((line) => line.trim())
    .findLast((line) => line !== '')
  return new Problem({
    code: 'tailnet.key-refused',
    what: `${machine}: the tailnet did not take the auth key of "${connection}", which has ended or was used up: ${words ?? ''}`,
    where: file,
    remedy: `Make a new auth key (reusable where several machines join, not ephemeral), write it into ${file} on the runner, mode 0600, then comment \`/slipway apply\`.`,
    retry: 'later',
  })
}

const HINT = {
  code: 'tailnet.join',
  remedy: 'See `tailscale status` and `journalctl -u tailscaled` on the machine, then comment `/slipway apply`.',
} as const
