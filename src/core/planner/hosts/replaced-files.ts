import { listNames } from '../../base/name-list.ts'
import type { PlannedStep } from '../../model/step.ts'
import { observeHost, type PlanFacts } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

/** One note for each file of the user's that the preparation of a host replaces. */
export function replacedFileNotes(facts: PlanFacts, steps: readonly PlannedStep[]): readonly string[] {
  const replaced = steps.flatMap(({ step }) => {
    if (step.kind !== 'prepare-host') return []
    const { machine } = step.target
    const paths = ifPresent(observeHost(facts, machine))?.unmanagedFiles ?? []
    return step.recipe.files.filter(({ path }) => paths.includes(path)).map(({ path }) => ({ path, machine }))
  })
  return [...Map.groupBy(replaced, ({ path }) => path)].map(([path, files]) => {
    const names = listNames([...new Set(files.map(({ machine }) => machine))])
    const advice = REGISTRY_SETTINGS.test(path)
      ? '. Move its mirrors to `mirrors.containerImages`, and its logins and CAs to `egress`'
      : ''
    return `Slipway replaces \`${path}\` on ${names}, so the settings in it stop applying. It keeps a copy with the suffix \`.before-slipway\`${advice}`
  })
}

const REGISTRY_SETTINGS = /\/(?:registries\.yaml|hosts\.toml)$/
