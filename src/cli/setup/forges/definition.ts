import type { OriginRecord } from '../../../forge/local/origin-record.ts'
import type { RemoteAddress } from '../../../forge/local/remote-address.ts'
import type { Call } from '../../call.ts'
import type { AppSettings } from '../app-settings.ts'
import type { Dialog } from '../dialog.ts'
import type { SetupOptions } from '../options.ts'

/** What to connect the app to. URLs have no trailing slash. */
export interface ForgeTarget {
  readonly origin: RemoteAddress
  /** The web address of the forge. */
  readonly url: string
  /** Where webhooks go. Without it, the app polls. */
  readonly publicUrl: string | undefined
  readonly deployKeys: 'automatic' | 'manual'
}

/** How `slipway setup` connects one forge. */
export interface ForgeSetup {
  /** The answer to the question of what runs on a self-hosted server. */
  readonly choice: string
  /** A path of its API that answers 401 or 403 without credentials, and that the other forges do not have. */
  readonly protectedPath: string
  /** Whether `connect` asks for a private CA. */
  readonly asksForCa: boolean
  /** The web address that an earlier run stored. */
  storedUrl(settings: AppSettings): string | undefined
  /** Stores the app's credentials once they work. Returns what other commands cannot infer from `origin`. */
  connect(
    call: Call<SetupOptions>,
    dialog: Dialog,
    settings: AppSettings,
    target: ForgeTarget,
  ): Promise<Omit<OriginRecord, 'forge'>>
}
