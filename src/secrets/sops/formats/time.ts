/** Timestamp parsing and formatting that matches Go. */

const DATE = String.raw`(\d{4})-(\d{1,2})-(\d{1,2})`
const CLOCK = String.raw`(\d{1,2}):(\d{1,2}):(\d{1,2})(?:[.,](\d+))?`
const WITH_ZONE = new RegExp(`^${DATE}[Tt]${CLOCK}(Z|[-+]\\d{2}:\\d{2})$`)
const WITHOUT_ZONE = new RegExp(`^${DATE} ${CLOCK}$`)
const DATE_ONLY = new RegExp(`^${DATE}$`)
const RFC3339 = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(?:\.\d+)?(?:Z|[-+]\d{2}:\d{2})$/
/** Enough for the longest meaningful form, with nanoseconds and an offset. */
const MAX_LENGTH = 64

/**
 * Converts a timestamp that go-yaml 3 recognizes to RFC 3339, keeping its offset and dropping trailing zeros of the
 * fraction. Returns undefined for anything else, including `2001-12-14 21:59:43.10 -5`, which go-yaml rejects.
 */
export function yamlTime(text: string): string | undefined {
  if (text.length > MAX_LENGTH) return undefined
  return canonical(WITH_ZONE.exec(text) ?? WITHOUT_ZONE.exec(text) ?? DATE_ONLY.exec(text))
}

/** Converts strict RFC 3339 to the same canonical form. Returns undefined for anything else. */
export function canonicalTime(text: string): string | undefined {
  if (text.length > MAX_LENGTH || !RFC3339.test(text)) return undefined
  return canonical(WITH_ZONE.exec(text))
}

/** Drops the fractional seconds. The MAC is bound to `lastmodified` in this form. */
export function wholeSeconds(canonicalText: string): string {
  return canonicalText.replace(/\.\d+/, '')
}

function canonical(match: RegExpExecArray | null): string | undefined {
  if (match === null) return undefined
  const [, year = '', month = '', day = '', hour = '0', minute = '0', second = '0', fraction = '', zone = 'Z'] = match
  const [y, mo, d, h, mi, s] = [year, month, day, hour, minute, second].map(Number) as [
    number,
    number,
    number,
    number,
    number,
    number,
  ]
  if (mo < 1 || mo > 12 || d < 1 || d > daysIn(y, mo) || h > 23 || mi > 59 || s > 59) return undefined
  const offset = zone === 'Z' ? 0 : Number(zone.slice(1, 3)) * 60 + Number(zone.slice(4, 6))
  if (zone !== 'Z' && (Number(zone.slice(1, 3)) > 23 || Number(zone.slice(4, 6)) > 59)) return undefined
  const two = (value: number) => value.toString().padStart(2, '0')
  const nanoseconds = fraction.slice(0, 9).replace(/0+$/, '')
  return `${year}-${two(mo)}-${two(d)}T${two(h)}:${two(mi)}:${two(s)}${nanoseconds === '' ? '' : `.${nanoseconds}`}${offset === 0 ? 'Z' : zone}`
}

function daysIn(year: number, month: number): number {
  if (month === 2) return (year % 4 === 0 && year % 100 !== 0) || year % 400 === 0 ? 29 : 28
  return [4, 6, 9, 11].includes(month) ? 30 : 31
}
