/** A script that returns the admin kubeconfig prints it last, after this line. */
const ADMIN_BEGIN = 'slipway-admin-conf-begin'

/** The admin kubeconfig in a script's output, or an empty string. */
export function adminKubeconfigIn(stdout: string): string {
  return stdout.split(`${ADMIN_BEGIN}\n`)[1] ?? ''
}

export function withoutAdminKubeconfig(stdout: string): string {
  return stdout.split(ADMIN_BEGIN)[0] ?? ''
}
