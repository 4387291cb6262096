/**
 * The API's base URL from what a user may paste: the address of the web interface, with its fragment or query, or an API
 * URL. A path prefix of a reverse proxy is kept.
 */
export function apiBaseUrl(configured: string): string {
  const { origin, pathname } = new URL(configured)
  return `${origin}${pathname.replace(/\/api2(\/.*)?$/, '').replace(/\/+$/, '')}/api2/json`
}
