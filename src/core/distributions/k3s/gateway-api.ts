import { readVersion } from '../../catalog/kubernetes-version.ts'

const FIRST_MINOR_WITH_OWN_CHART = 37

/**
 * The packaged K3s component that installs the Gateway API CRDs, by its name for `--disable`.
 * @see https://github.com/k3s-io/k3s/pull/14565
 */
export function gatewayApiOwner(k3sVersion: string): 'traefik' | 'gateway-api-crd' {
  return (readVersion(k3sVersion)?.minor ?? 0) >= FIRST_MINOR_WITH_OWN_CHART ? 'gateway-api-crd' : 'traefik'
}
