import { readFileSync, writeFileSync } from 'node:fs'
import { clusterFile } from '../../core/layout.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { gitLine } from '../../forge/local/git.ts'
import { writablePath } from '../../forge/local/working-copy.ts'
import type { SetupContext } from './site.ts'

const DAYS = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday']
const TIME = String.raw`([01]?\d|2[0-3]):([0-5]\d)`
/** `mon-fri`. */
const DAY_RANGE = /([a-z]+)\s*[-–]\s*([a-z]+)/g
const WINDOW = new RegExp(String.raw`^([a-z,\s–-]*)${TIME}\s*(?:-|–|to)\s*${TIME}(?:\s*utc)?$`)
const NONE = 'none'
const EXAMPLE = 'sun 02:00-05:00'
/** The line that `slipway init` writes. */
const STARTER_UPGRADES = /^ {2}upgrades: \{ osPackages: security \}.*$/m

/** Offers unattended updates for a cluster file that setup wrote and that is not committed yet. */
export async function chooseMaintenanceWindow(
  { call: { options }, dialog, workspace }: SetupContext,
  spec: ClusterSpec,
): Promise<void> {
  const { root } = workspace.copy
  const file = clusterFile(spec.name)
  const isNew = (await gitLine(root, 'ls-files', '--others', '--', file)) === file
  const text = isNew ? readFileSync(writablePath(root, file), 'utf8') : ''
  if (spec.backup === undefined || !STARTER_UPGRADES.test(text)) {
    if (options.window !== undefined && spec.upgrades.unattended !== true)
      dialog.warn(`--window is ignored. Set \`upgrades.unattended\` in ${file}; see docs/how-to/upgrade-kubernetes.md.`)
    return
  }
  const answer = await dialog.text({
    message: 'When may nodes restart for security updates? Days and times in UTC, or empty',
    flag: '--window',
    given: options.window,
    initial: dialog.interactive ? undefined : NONE,
    example: EXAMPLE,
    validate: (typed) =>
      ['', NONE].includes(typed.toLowerCase()) || windowYaml(typed) !== undefined
        ? undefined
        : `must be like "${EXAMPLE}", "fri,sat 22:00-04:00" or "03:00-05:00" for every day, or ${NONE}`,
  })
  const window = windowYaml(answer)
  if (window === undefined) return
  const upgrades = `  upgrades:
    unattended: true # installs security updates and renews certificates in the window
    window: ${window} # UTC; merges that restart nodes wait for it too
    osPackages: security # plans include them too, and new machines get them before they join`
  writeFileSync(writablePath(root, file), text.replace(STARTER_UPGRADES, upgrades))
}

/** Converts `Sat, Sun 2:00-5:00` to the value of `upgrades.window`. Returns `undefined` for anything else. */
function windowYaml(answer: string): string | undefined {
  const match = WINDOW.exec(
    answer
      .trim()
      .toLowerCase()
      .replace(/\b24:00(?=(?:\s*utc)?$)/, '00:00'),
  )
  if (match === null) return undefined
  const [, named = '', fromHour = '', fromMinute, toHour = '', toMinute] = match
  const words = named
    .replaceAll(DAY_RANGE, expandDays)
    .split(/[,\s]+/)
    .filter((word) => word !== '' && word !== 'daily')
  if (!words.every((word) => dayIndex(word) >= 0)) return undefined
  const days = words.length === 0 ? '' : `days: [${[...new Set(words.map((word) => word.slice(0, 3)))].join(', ')}], `
  return `{ ${days}from: '${fromHour.padStart(2, '0')}:${fromMinute}', to: '${toHour.padStart(2, '0')}:${toMinute}' }`
}

function dayIndex(word: string): number {
  return word.length < 3 ? -1 : DAYS.findIndex((day) => `${day}s`.startsWith(word))
}

/** A range may span the end of the week, as in `fri-mon`. */
function expandDays(range: string, first: string, last: string): string {
  const [from, to] = [dayIndex(first), dayIndex(last)]
  if (from < 0 || to < 0) return range
  return [...DAYS, ...DAYS].slice(from, to + (to < from ? DAYS.length : 0) + 1).join(' ')
}
