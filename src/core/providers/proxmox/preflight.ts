import type { Facts } from '../../model/facts.ts'
import type { ProblemFields } from '../../model/problem.ts'
import { listNames } from '../../planner/name-list.ts'
import { getOwn, type MachineView, type PlanContext } from '../../planner/context.ts'

/** Key of a template in `facts.templates`. */
export function templateKey(connection: string, vmid: number): string {
  return `${connection}/${vmid}`
}

/** Reasons why Proxmox cannot create the VMs that are missing. */
export function proxmoxPreflight({ facts, machines }: PlanContext): readonly ProblemFields[] {
  const missing = machines.filter(({ vm, skipped }) => vm === 'to-make' && !skipped)
  return [...unreadableProviders(facts, missing), ...missing.flatMap((view) => crossNodeClone(facts, view))]
}

/** A VM that could not be looked up is not known to be missing, so it must not be planned as new. */
function unreadableProviders(facts: Facts, missing: readonly MachineView[]): readonly ProblemFields[] {
  return Object.entries(facts.providerErrors ?? {}).flatMap(([connection, error]): readonly ProblemFields[] => {
    const names = missing
      .filter(({ provider }) => provider?.connection === connection)
      .map(({ machine }) => machine.name)
    if (names.length === 0) return []
    return [
      {
        code: 'plan.provider-unreadable',
        what: `cannot plan ${listNames(names)}: ${error}`,
        remedy: `Check that Proxmox is up and that \`connections.${connection}.url\` in runner.yaml is correct (\`slipway doctor\` tests it), then plan again.`,
        retry: 'later',
      },
    ]
  })
}

/**
 * Proxmox clones to another node only if all of the template's drives and the target storage are shared.
 * @see clone_vm in PVE/API2/Qemu.pm
 */
function crossNodeClone(facts: Facts, { machine, provider }: MachineView): readonly ProblemFields[] {
  if (machine.kind !== 'vm' || provider?.template === undefined) return []
  const template = getOwn(facts.templates ?? {}, templateKey(provider.connection, provider.template))
  if (template === undefined || template.node === machine.node) return []
  const local = [...template.storages, provider.storage].find((storage) => template.localStorages.includes(storage))
  if (local === undefined) return []
  return [
    {
      code: 'plan.template-not-shared',
      what: `template ${provider.template} is on ${template.node} and cannot be cloned to ${machine.node} for "${machine.name}", because storage "${local}" is not shared`,
      where: machine.name,
      remedy: `Give "${machine.name}" a provider with a template on ${machine.node}, use \`image\` instead of \`template\`, or move the template's drives and \`spec.providers.${machine.provider}.storage\` to shared storage.`,
      retry: 'later',
    },
  ]
}
