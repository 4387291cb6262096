import type { ExistingHost } from '../../spec/cluster-spec.ts'
import type { Provider } from '../provider.ts'
import { existingHostSpec } from './spec.ts'
import { isInAnotherCluster } from '../../model/membership.ts'
import { ifPresent } from '../../base/observed.ts'

/** Machines that the user set up. Slipway reaches them over SSH and never creates or destroys them. */
export const existingHost: Provider<ExistingHost> = {
  spec: existingHostSpec,
  access: (_, { name, address, port, user, hostKey }) => ({
    target: { machine: name, address, port, user, hostKey: { from: 'spec', key: hostKey } },
  }),
  nodeNetwork: ({ address }) => `${address}/32`,
  guest: { cloudInit: false, packages: [] },
  presence: () => 'preexisting',
  describeIdentity: ({ address }) => `address ${address}`,
  isSameMachine(_, { machine, host }, { instance, node, target }) {
    // A replacement may reuse a broken machine's address, but it has its own host key.
    if (instance !== undefined) return false
    if (target?.hostKey.from === 'spec') return target.hostKey.key === machine.hostKey
    return isInAnotherCluster(ifPresent(host)) && node?.address === machine.address
  },
  describeJoin: ({ machine }) =>
    `existing machine at ${machine.address}: ${machine.workstation === true ? 'keeps its hostname, swap and automatic updates' : 'hostname is set; swap and automatic updates are disabled'}`,
  needsReboot: () => false,
  planReboot() {
    // Slipway does not change a host's hardware.
  },
}
