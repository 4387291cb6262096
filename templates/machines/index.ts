import type { DistributionName } from '../../src/core/distributions/index.ts'
import type { Blueprint, EarlierRecipe } from '../../src/core/model/blueprint.ts'
import type { HostRecipe } from '../../src/core/model/steps/host.ts'
import type { BuiltSpec, Kubernetes, Machine } from '../../src/core/spec/cluster-spec.ts'
import { withEgress } from './common/egress.ts'
import { withLonghorn } from './common/longhorn.ts'
import { withNvidiaToolkit } from './common/nvidia-toolkit.ts'
import { ALL_HOST_FIXES, earlierRecipes, type HostFixes } from './host-fixes.ts'
import { hostNeeds } from './host-needs.ts'
import { k3sMembership, k3sRecipe } from './k3s/recipe.ts'
import { kubeadmMembership } from './kubeadm/config.ts'
import { hostRecipe } from './kubeadm/recipe.ts'

type Membership = Pick<Blueprint, 'kubeadm' | 'kubeVipFiles' | 'k3s'>

/** The templates of one distribution. `K` is its section of the spec. */
interface MachineTemplates<K extends Kubernetes = Kubernetes> {
  recipe(spec: BuiltSpec, kubernetes: K, machine: Machine, fixes: HostFixes, peers: readonly string[]): HostRecipe
  /** What each machine needs to create or join the cluster. */
  membership(spec: BuiltSpec, kubernetes: K): Membership
}

const TEMPLATES: {
  readonly [Name in DistributionName]: MachineTemplates<Extract<Kubernetes, { distribution: Name }>>
} = {
  kubeadm: { recipe: hostRecipe, membership: kubeadmMembership },
  k3s: { recipe: k3sRecipe, membership: (spec, kubernetes) => ({ kubeadm: {}, k3s: k3sMembership(spec, kubernetes) }) },
}

/** The host recipe and the cluster membership settings of each machine. */
export function machinesOf(
  spec: BuiltSpec,
): Pick<Blueprint, 'recipes' | 'earlierRecipes' | 'admitting' | 'hostNeeds'> & Membership {
  const { kubernetes } = spec
  const templates: MachineTemplates = TEMPLATES[kubernetes.distribution]
  const admitting = (peers: readonly string[]) =>
    recipesOf(spec, (machine, fixes) =>
      withNvidiaToolkit(
        spec,
        machine,
        withLonghorn(spec, withEgress(spec, templates.recipe(spec, kubernetes, machine, fixes, peers))),
        fixes,
      ),
    )
  const current = admitting([])
  return {
    ...current,
    hostNeeds(name) {
      const machine = spec.machines.find((one) => one.name === name)
      const recipe = current.recipes[name]
      return machine && recipe && hostNeeds(spec, machine, recipe)
    },
    ...(kubernetes.firewall === 'managed' ? { admitting } : {}),
    ...templates.membership(spec, kubernetes),
  }
}

function recipesOf(
  spec: BuiltSpec,
  build: (machine: Machine, fixes: HostFixes) => HostRecipe,
): Pick<Blueprint, 'recipes' | 'earlierRecipes'> {
  const machines = new Map(spec.machines.map((machine) => [machine.name, machine]))
  const cache = new Map<string, readonly EarlierRecipe[]>()
  return {
    recipes: Object.fromEntries(spec.machines.map((machine) => [machine.name, build(machine, ALL_HOST_FIXES)])),
    earlierRecipes(name) {
      const machine = machines.get(name)
      if (machine === undefined) return []
      const recipes = cache.get(name) ?? earlierRecipes((fixes) => build(machine, fixes))
      cache.set(name, recipes)
      return recipes
    },
  }
}
