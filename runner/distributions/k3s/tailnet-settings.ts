import { tryJson } from '../../../src/core/json.ts'

import * as z from 'zod'

const EXIT_ROUTES: ReadonlySet<string> = new Set(['0.0.0.0/0', '::/0'])
const NETFILTER_MODES = ['off', 'nodivert', 'on']

/** Flags are passed to the script one per line. */
const SingleLine = z.string().regex(/^[^\n\0]*$/)

/** Output of `tailscale debug prefs`. @see https://pkg.go.dev/tailscale.com/ipn#Prefs */
const Prefs = z
  .object({
    ControlURL: SingleLine,
    RouteAll: z.boolean(),
    CorpDNS: z.boolean(),
    RunSSH: z.boolean(),
    RunWebClient: z.boolean(),
    ShieldsUp: z.boolean(),
    Hostname: SingleLine,
    OperatorUser: SingleLine,
    AdvertiseTags: z.array(SingleLine).nullable(),
    AdvertiseRoutes: z.array(SingleLine).nullable(),
    ExitNodeIP: SingleLine,
    ExitNodeAllowLANAccess: z.boolean(),
    NoSNAT: z.boolean(),
    NoStatefulFiltering: z.boolean().nullable(),
    NetfilterMode: z.int(),
    AppConnector: z.object({ Advertise: z.boolean() }),
    PostureChecking: z.boolean(),
  })
  .partial()

/**
 * The flags that make `tailscale up` keep a machine's settings. Without them the first login resets the settings, and a
 * later one is refused. The login server is never among them: the auth key goes only to the one in `runner.yaml`.
 * @param json - Output of `tailscale debug prefs`, which is not a stable interface; unreadable output yields no flags.
 * @see https://github.com/tailscale/tailscale/blob/main/cmd/tailscale/cli/up.go (checkForAccidentalSettingReverts)
 */
export function settingFlags(json: string): readonly string[] {
  const prefs = Prefs.safeParse(tryJson(json)).data
  if (prefs === undefined) return []
  const routes = prefs.AdvertiseRoutes ?? []
  const exitNode = prefs.ExitNodeIP ?? ''
  const netfilterMode = NETFILTER_MODES[prefs.NetfilterMode ?? -1]
  const flags: Readonly<Record<string, string | boolean | undefined>> = {
    // Older releases report RouteAll on a new installation. Accepting routes could divert the machine's LAN traffic.
    'accept-routes': prefs.RouteAll === true && (prefs.ControlURL ?? '') !== '',
    'accept-dns': prefs.CorpDNS === false ? 'false' : undefined,
    ssh: prefs.RunSSH,
    webclient: prefs.RunWebClient,
    'shields-up': prefs.ShieldsUp,
    hostname: prefs.Hostname,
    operator: prefs.OperatorUser,
    'advertise-tags': prefs.AdvertiseTags?.join(','),
    'advertise-routes': routes.filter((route) => !EXIT_ROUTES.has(route)).join(','),
    'advertise-exit-node': routes.some((route) => EXIT_ROUTES.has(route)),
    'advertise-connector': prefs.AppConnector?.Advertise,
    'exit-node': exitNode,
    'exit-node-allow-lan-access': prefs.ExitNodeAllowLANAccess === true && exitNode !== '',
    'snat-subnet-routes': prefs.NoSNAT === true ? 'false' : undefined,
    'stateful-filtering': prefs.NoStatefulFiltering === false,
    'netfilter-mode': netfilterMode === 'on' ? undefined : netfilterMode,
    'report-posture': prefs.PostureChecking,
  }
  return Object.entries(flags).flatMap(([name, value]) =>
    value === undefined || value === false || value === '' ? [] : [`--${name}=${value}`],
  )
}
