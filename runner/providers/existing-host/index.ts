import { Problem } from '../../../src/core/base/problem.ts'
import type { Provider } from '../../lan/provider.ts'
import { hostFindings } from './doctor.ts'
import type { Lan } from '../../lan/lan.ts'
import { isInThisCluster } from '../../../src/core/model/membership.ts'

/** Machines that the user runs. Slipway reaches them only over SSH, and never creates or deletes them. */
export const existingHost = {
  name: 'hosts',
  actions: {},
  inventory: async () => ({
    facts: { images: {}, strays: [] },
    machineFacts: (_name, host) => (host === undefined ? {} : { host }),
  }),
  // Destroying a cluster skips an optional host that is offline, so such a host counts as done.
  isDestroyed: ({ optional }, facts) => (facts?.host?.reachable === true ? !isInThisCluster(facts.host) : optional),
  doctor: hostFindings,
  ownerMarkers: async () => undefined,
  power: async () => undefined,
  locate: async () => ({ nodes: new Map(), strays: [], unread: new Map() }),
  release: async () => [],
  async expectedMacAddress({ target }) {
    throw new Problem({
      code: 'ssh.no-host-key',
      what: `the host key of ${target.machine} is not known`,
      remedy: `Set its \`hostKey\` in the spec. Get it with \`ssh-keyscan -t ed25519 ${target.address}\` and verify it on the machine's console.`,
      retry: 'never',
    })
  },
  wasCreatedForAnotherKey: async () => false,
  unreachableRemedy: 'Check that the machine is running, has this address, and lets the runner reach its SSH port.',
} satisfies Provider<Lan>
