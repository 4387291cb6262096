import type { HostRecipe } from '../../src/core/model/steps/host.ts'

/** The REPOSITORIES parameter of a script that sets up apt repositories. */
export function repositoryLines(repositories: HostRecipe['repositories']): string {
  return repositories.map(({ name, keyUrl, line }) => `${name} ${keyUrl} ${line}`).join('\n')
}
