/** Machines that a note names; a hypervisor that is down may have hundreds. */
const MAX_NAMED = 10

/** `w-1, w-2 and 3 more` */
export function listNames(names: readonly string[], most = MAX_NAMED): string {
  const more = names.length - most
  return `${names.slice(0, most).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
