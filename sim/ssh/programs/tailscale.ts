import type { CommandResult } from '../script.ts'
import type { Call, Program } from '../program.ts'
import { err, out, parseFlags } from '../program.ts'
import { savedLogin, saveLogin, tailnetAddress, tailnetState } from '../tailscaled.ts'
import { applyUpFlags, givenSettings, prefsJson, readSettings, writeSettings } from '../tailscale-prefs.ts'

const LOGIN_MS = 2_000
const NOT_RUNNING =
  "failed to connect to local tailscaled; it doesn't appear to be running (sudo systemctl start tailscaled ?)\n"

/**
 * `tailscale status --json`, `debug prefs`, `set`, `up`, `down`, `logout` and `ip -4`. Changes require root. @see
 * https://github.com/tailscale/tailscale/tree/main/cmd/tailscale/cli (status.go, up.go, down.go, logout.go)
 */
const tailscale: Program = (call) => {
  const { host, argv, login } = call
  const [verb, ...words] = argv
  const state = tailnetState(host)
  if (verb === 'version') return out('1.96.2\n')
  if (state === undefined) return err(NOT_RUNNING)
  switch (verb) {
    case 'status':
      return words.includes('--json') ? status(call) : out('', state === 'Running' ? 0 : 1)
    case 'ip': {
      const address = tailnetAddress(host)
      return address === undefined ? err('no current Tailscale IPs; state: '.concat(state, '\n')) : out(`${address}\n`)
    }
    case 'debug':
      return words[0] === 'prefs' ? out(prefsJson(readSettings(host))) : err('the simulator has only debug prefs\n')
    case 'set':
      if (login.uid !== 0) return err('Access denied: prefs write access denied\n')
      writeSettings(host, { ...readSettings(host), ...givenSettings(words) })
      return out()
    case 'up':
    case 'down':
    case 'logout':
      if (login.uid !== 0) return err(`Access denied: prefs write access denied\n\nUse 'sudo tailscale ${verb}'.\n`)
      return verb === 'up' ? up(call, words) : verb === 'down' ? down(call) : logout(call)
    case undefined:
    default:
      return err(`the simulator has no tailscale ${verb ?? ''}\n`)
  }
}

/** The fields that callers use, indented like Go's `json.MarshalIndent`. */
function status({ host }: Call): CommandResult {
  const saved = savedLogin(host)
  const address = tailnetAddress(host)
  const addresses = address === undefined ? null : [address]
  const until = saved === undefined ? undefined : host.world.tailnet.node(saved.nodeKey)?.until
  return out(
    `${JSON.stringify(
      {
        Version: '1.96.2',
        TUN: true,
        BackendState: tailnetState(host),
        HaveNodeKey: saved !== undefined,
        AuthURL: '',
        TailscaleIPs: addresses,
        Self: {
          HostName: host.hostname,
          OS: 'linux',
          TailscaleIPs: addresses,
          Online: address !== undefined,
          KeyExpiry: until,
        },
      },
      null,
      2,
    )}\n`,
  )
}

async function up({ host, files, cwd }: Call, words: readonly string[]): Promise<CommandResult> {
  const { values, rest } = parseFlags(words, ['--auth-key', '--authkey', '--timeout', '--login-server'])
  if (rest.length > 0) return err(`too many non-flag arguments: ${JSON.stringify(rest)}\n`)
  // A bare `tailscale up` on a machine that is logged in changes no setting.
  const refused = words.length === 0 && tailnetState(host) !== 'NeedsLogin' ? undefined : applyUpFlags(host, words)
  if (refused !== undefined) return err(refused)
  const saved = savedLogin(host)
  const given = values.get('--auth-key')?.[0] ?? values.get('--authkey')?.[0]
  const timeout = Number(/^(\d+)s$/.exec(values.get('--timeout')?.[0] ?? '')?.[1] ?? 0) * 1_000
  if (tailnetState(host) === 'NeedsLogin') {
    if (given === undefined) return err('To authenticate, visit:\n\n\thttps://login.tailscale.com/a/0\n')
    const path = /^file:(.*)$/.exec(given)?.[1]
    let key = given
    if (path !== undefined) {
      try {
        key = Buffer.from(await files.readFileBuffer(files.resolvePath(cwd, path)))
          .toString()
          .trim()
      } catch {
        return err(`open ${path}: no such file or directory\n`)
      }
    }
    await host.clock.work(LOGIN_MS)
    if (host.powerSignal.aborted) return err('')
    const answer = host.world.tailnet.register(host.hostname, key, saved?.nodeKey)
    if ('refused' in answer) return err(`backend error: ${answer.refused}\n`)
    host.mutated('tailscale up')
    saveLogin(host, { nodeKey: answer.nodeKey, wantRunning: true })
  } else if (saved !== undefined && !saved.wantRunning) {
    host.mutated('tailscale up')
    saveLogin(host, { ...saved, wantRunning: true })
  }
  if (tailnetState(host) === 'Running') return out()
  // With no --timeout it would wait for ever.
  await host.clock.sleep(timeout)
  return err(
    'To approve your machine, visit (as admin):\n\n\thttps://login.tailscale.com/admin\n\ntimeout waiting for Tailscale service to enter a Running state; check health with "tailscale status"\n',
  )
}

function down({ host }: Call): CommandResult {
  const saved = savedLogin(host)
  if (saved?.wantRunning !== true) return err('Tailscale was already stopped.\n', 0)
  host.mutated('tailscale down')
  saveLogin(host, { ...saved, wantRunning: false })
  return out()
}

function logout({ host }: Call): CommandResult {
  const saved = savedLogin(host)
  if (saved === undefined) return out()
  host.mutated('tailscale logout')
  host.world.tailnet.remove(saved.nodeKey)
  saveLogin(host, undefined)
  writeSettings(host, undefined)
  return out()
}

export const tailscalePrograms: Readonly<Record<string, Program>> = { tailscale }
