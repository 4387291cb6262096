// Spellings of sizes, durations and times.
import { textSpelling } from './spelling.ts'

const BYTES = /^([0-9]{1,12}(?:\.[0-9]{1,6})?|\.[0-9]{1,6})\s*([kKmMgGtT])([iI]?)([bB]?)$/
const PREFIXES = ['K', 'M', 'G', 'T']

/** `1.000G` is one in English and a thousand in German. */
const hasThousandsSeparator = (number: string): boolean => /^[1-9][0-9]{0,2}\.[0-9]00$|^[1-9]\.024$/.test(number)

/** VM memory and disks. As in Proxmox, every unit is binary: `4G`, `4GB`, `4Gi` and `4GiB` are the same. */
export const sizeSpelling = textSpelling(BYTES, (number, prefix) => {
  if (hasThousandsSeparator(number)) return undefined
  const mebibytes = Math.ceil(Number(number) * 1024 ** (PREFIXES.indexOf(prefix.toUpperCase()) - 1))
  return mebibytes % 1024 === 0 ? `${mebibytes / 1024}GiB` : `${mebibytes}MiB`
})

/** Kubernetes quantities, in which `G` and `GB` are decimal. A bare `m` means milli there, so it is not converted. */
export const quantitySpelling = textSpelling(
  new RegExp(`^(?!.*m$)${BYTES.source.slice(1)}`),
  (number, prefix, binary) => {
    if (hasThousandsSeparator(number)) return undefined
    const [whole = '', fraction = ''] = number.split('.')
    const scale = 10n ** BigInt(fraction.length)
    let scaled = BigInt(whole + fraction)
    let unit = PREFIXES.indexOf(prefix.toUpperCase())
    // Step down until the number is whole. What is still fractional in mebibytes is rounded up.
    for (; scaled % scale !== 0n && unit > 1; unit -= 1) scaled *= binary === '' ? 1000n : 1024n
    const suffix = binary === '' ? PREFIXES[unit]?.replace('K', 'k') : `${PREFIXES[unit]}i`
    return `${(scaled + scale - 1n) / scale}${suffix}`
  },
)

export const cpuSpelling = textSpelling(
  /^(?:([0-9]+)\s+m|(\.[0-9]+)|([0-9]+(?:\.[0-9]+)?)\s*(?:[cC]ores?|v?(?:cpu|CPU)s?))$/,
  (millicores, fraction, cores) => (millicores === '' ? cores || `0${fraction}` : `${millicores}m`),
)

const DAY = 86_400
const SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: DAY, w: 7 * DAY, y: 365 * DAY }
const TIME_UNITS = [
  's(?:ec(?:ond)?s?)?',
  'm(?:in(?:ute)?s?)?',
  'h(?:(?:ou)?rs?)?',
  'd(?:ays?)?',
  'w(?:eeks?)?',
  'y(?:ears?)?',
]
const UNIT = TIME_UNITS.join('|').replaceAll(/[a-z]/g, (letter) => `[${letter}${letter.toUpperCase()}]`)
const PART = `([0-9]{1,6}(?:\\.[0-9]{1,2})?)\\s*(${UNIT})`

function partsOf(text: string): readonly { readonly number: string; readonly unit: string }[] {
  return [...text.matchAll(new RegExp(PART, 'g'))].map(([, number = '', unit = '']) => ({
    number,
    unit: unit.charAt(0).toLowerCase(),
  }))
}

const secondsOf = (text: string): number =>
  Math.round(partsOf(text).reduce((sum, { number, unit }) => sum + Number(number) * (SECONDS[unit] ?? 0), 0))

/** `10 min`, `1h 30m`, `1.5h`, `2d`. Hours, minutes and seconds stay as written, because bundles contain them. */
export const durationSpelling = textSpelling(new RegExp(`^(0|(?:${PART}\\s*){1,4})$`), (text) => {
  const compact = partsOf(text)
    .map(({ number, unit }) => number + unit)
    .join('')
  if (compact !== '' && /^(?:[0-9]+h)?(?:[0-9]+m)?(?:[0-9]+s)?$/.test(compact)) return compact
  const seconds = secondsOf(text)
  const parts = [`${Math.floor(seconds / 3_600)}h`, `${Math.floor(seconds / 60) % 60}m`, `${seconds % 60}s`]
  return parts.filter((part) => !part.startsWith('0')).join('') || '0s'
})

/** `90 days`, `12w`, `1y`, `2160h`. Minutes are not converted, because `3m` probably means months. */
export const daysSpelling = textSpelling(new RegExp(`^(?![^mM]*[mM])((?:${PART}\\s*){1,4})$`), (text) => {
  const seconds = secondsOf(text)
  return seconds % DAY === 0 ? `${seconds / DAY}d` : undefined
})

/** `2:00`, `02:00:00` and `02:00 UTC`. */
export const timeSpelling = textSpelling(
  /^([01]?[0-9]|2[0-3]):([0-5][0-9])(?::00)?\s*(?:Z|UTC)?$/,
  (hour, minute) => `${hour.padStart(2, '0')}:${minute}`,
)

/** An end time may also be `24:00`. */
export const endTimeSpelling = textSpelling(
  /^(?:([01]?[0-9]|2[0-3]):([0-5][0-9])|24:00)(?::00)?\s*(?:Z|UTC)?$/,
  (hour, minute) => `${hour.padStart(2, '0')}:${minute.padStart(2, '0')}`,
)

const CRON_MACROS: Readonly<Record<string, string>> = {
  '@hourly': '0 * * * *',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@weekly': '0 0 * * 0',
  '@monthly': '0 0 1 * *',
}

/** The macros of crontab(5), and fields that are aligned with several spaces. */
export const cronSpelling = textSpelling(
  new RegExp(`^(${Object.keys(CRON_MACROS).join('|')}|\\S+(?:\\s+\\S+){4})$`),
  (text) => CRON_MACROS[text] ?? text.replaceAll(/\s+/g, ' '),
)
