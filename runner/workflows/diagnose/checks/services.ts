import { shellScript } from '../../../host/shell-script.ts'
import { type Check, checkMembers, inspectHost } from '../check.ts'

const SCRIPT = shellScript('workflows/diagnose/scripts/services.sh')

/** Checks the systemd units that run Kubernetes on each host. */
export const services: Check = ({ lan, members }) => {
  const { facts } = lan.distribution
  const all = new Set(members.flatMap(({ machine }) => facts.nodeUnits(lan.spec, machine)))
  return checkMembers('services', members, `active: ${[...all].join(', ')}`, async ({ machine }) => {
    const units = facts.nodeUnits(lan.spec, machine)
    const output = await inspectHost(lan, machine, SCRIPT, { UNITS: units.join(' ') })
    return units.flatMap((unit) => {
      const state = new RegExp(`^${unit}=([a-z-]{1,20})$`, 'm').exec(output)?.[1] ?? 'unknown'
      if (state === 'active') return []
      return {
        state: 'problem',
        what: `${unit} is ${state} on ${machine.name}`,
        remedy: `On ${machine.name}, find the cause with \`journalctl -u ${unit}\`, then run \`systemctl start ${unit}\`.`,
      }
    })
  })
}
