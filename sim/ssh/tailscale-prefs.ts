import type { SimHost } from './host.ts'

/** tailscaled keeps these in its state file; the simulator has the login there. */
const PREFS_FILE = '/var/lib/tailscale/prefs.json'

/** The flags of `tailscale up` that the simulator knows, with their defaults on Linux. */
const DEFAULTS = {
  'login-server': 'https://controlplane.tailscale.com',
  'accept-dns': 'true',
  'accept-routes': 'false',
  'advertise-routes': '',
  hostname: '',
  operator: '',
  ssh: 'false',
}

/** Flags that only `tailscale set` has. `tailscale up` resets their settings without a warning. */
const SET_ONLY = { webclient: 'false', 'auto-update': '' }

/** Settings by flag name. `login-server` is empty until the first `tailscale up`. */
export type Settings = Readonly<typeof DEFAULTS & typeof SET_ONLY>

export function readSettings(host: SimHost): Settings {
  const text = host.disk.text(PREFS_FILE)
  return text === undefined ? { ...DEFAULTS, ...SET_ONLY, 'login-server': '' } : (JSON.parse(text) as Settings)
}

export function writeSettings(host: SimHost, settings: Settings | undefined): void {
  if (settings === undefined) host.disk.remove(PREFS_FILE)
  else host.disk.put(PREFS_FILE, JSON.stringify(settings), 0o600)
}

/** The settings that arguments of the form `--name` and `--name=value` mention. */
export function givenSettings(words: readonly string[]): Partial<Settings> {
  return Object.fromEntries(
    words.flatMap((word) => {
      const [, name = '', value = 'true'] = /^--([^=]+)(?:=(.*))?$/.exec(word) ?? []
      return name in DEFAULTS || name in SET_ONLY ? [[name, value]] : []
    }),
  )
}

/**
 * `tailscale up` with flags replaces all settings. Except on the first call, it refuses to revert one that it is not given.
 * @returns the error message, if it refuses.
 * @see https://github.com/tailscale/tailscale/blob/main/cmd/tailscale/cli/up.go (checkForAccidentalSettingReverts)
 */
export function applyUpFlags(host: SimHost, words: readonly string[]): string | undefined {
  const current = readSettings(host)
  const given = givenSettings(words)
  const unknown = Object.keys(given).find((name) => name in SET_ONLY)
  if (unknown !== undefined) return `flag provided but not defined: -${unknown}\n`
  const missing = Object.entries(current)
    .filter(
      ([name, value]) => name in DEFAULTS && !(name in given) && value !== DEFAULTS[name as keyof typeof DEFAULTS],
    )
    .map(([name, value]) => (value === 'true' ? `--${name}` : `--${name}=${value}`))
  if (current['login-server'] !== '' && missing.length > 0)
    return `Error: changing settings via 'tailscale up' requires mentioning all\nnon-default flags. To proceed, either re-run your command with --reset or\nuse the command below to explicitly mention the current value of\nall non-default settings:\n\n\ttailscale up ${[...words, ...missing.toSorted()].join(' ')}\n\n`
  writeSettings(host, { ...DEFAULTS, ...SET_ONLY, ...given })
  return undefined
}

/** What `tailscale debug prefs` prints. */
export function prefsJson(settings: Settings): string {
  const prefs = {
    ControlURL: settings['login-server'],
    RouteAll: settings['accept-routes'] === 'true',
    CorpDNS: settings['accept-dns'] === 'true',
    RunSSH: settings.ssh === 'true',
    RunWebClient: settings.webclient === 'true',
    AutoUpdate: { Check: true, Apply: settings['auto-update'] === '' ? null : settings['auto-update'] === 'true' },
    AdvertiseTags: null,
    Hostname: settings.hostname,
    AdvertiseRoutes: settings['advertise-routes'] === '' ? null : settings['advertise-routes'].split(','),
    NoStatefulFiltering: true,
    NetfilterMode: 2,
    ...(settings.operator === '' ? {} : { OperatorUser: settings.operator }),
  }
  return `${JSON.stringify(prefs, null, '\t')}\n`
}
