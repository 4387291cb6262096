import { readFileSync, writeFileSync } from 'node:fs'
import { clusterFile } from '../../core/spec/layout.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { writablePath } from '../../forge/local/working-copy.ts'
import { misspeltZone, parseWindow } from './parse-window.ts'
import { isUntracked, type SetupContext } from './site.ts'

const NONE = 'none'
const EXAMPLE = 'sun 02:00-05:00 Europe/Berlin'
/** The line that `slipway init` writes. */
const STARTER_UPGRADES = /^ {2}upgrades: \{ osPackages: security \}.*$/m

/** Offers unattended updates for a cluster file that setup wrote and that is not committed yet. */
export async function chooseMaintenanceWindow(
  { call: { options }, dialog, workspace }: SetupContext,
  spec: ClusterSpec,
): Promise<void> {
  const { root } = workspace.copy
  const file = clusterFile(spec.name)
  const text = (await isUntracked(root, file)) ? readFileSync(writablePath(root, file), 'utf8') : ''
  if (spec.backup === undefined || !STARTER_UPGRADES.test(text)) {
    if (options.window !== undefined)
      dialog.warn(`--window is ignored, because ${file} is kept. See docs/how-to/keep-nodes-updated.md.`)
    return
  }
  const answer = await dialog.text({
    message: 'When may nodes restart for security updates? Days, times and zone (default UTC), or empty',
    flag: '--window',
    given: options.window,
    initial: dialog.interactive ? undefined : NONE,
    example: EXAMPLE,
    validate: (typed) =>
      ['', NONE, 'no', 'never'].includes(typed.toLowerCase()) || parseWindow(typed) !== undefined
        ? undefined
        : (misspeltZone(typed) ??
          `must be like "${EXAMPLE}", "fri,sat 10pm-4am" or "03:00-05:00" for every day, or ${NONE}`),
  })
  const window = parseWindow(answer)
  if (window === undefined) return
  const days = window.days.length === 0 ? '' : `days: [${window.days.join(', ')}], `
  const [zone, note] = window.timeZone === undefined ? ['', 'UTC; '] : [`, timeZone: ${window.timeZone}`, '']
  const upgrades = `  upgrades:
    unattended: true # installs security updates and renews certificates in the window
    window: { ${days}from: '${window.from}', to: '${window.to}'${zone} } # ${note}merges that restart nodes wait for it too
    osPackages: security # plans include them too, and new machines get them before they join`
  writeFileSync(writablePath(root, file), text.replace(STARTER_UPGRADES, upgrades))
}
