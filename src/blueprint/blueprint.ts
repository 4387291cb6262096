import type { Blueprint } from '../core/model/blueprint.ts'
import type { Bundle } from '../core/model/bundle.ts'
import type { ClusterSpec } from '../core/spec/cluster-spec.ts'
import { appsSeed } from '../../templates/components/apps.ts'
import { componentsOf } from '../../templates/components/index.ts'
import { machinesOf } from '../../templates/machines/index.ts'
import { engineOf } from './engines.ts'

/** As long as somebody has the spec: who reads a file again gets the same one. */
const drawn = new WeakMap<ClusterSpec, Blueprint>()

/**
 * Works out everything that a spec implies. Equal specs give equal blueprints, wherever they are made: the app shows
 * one, the runner makes it again from the commit and compares.
 * @throws Problem `spec.not-yet-supported` for what no template can do yet; a parsed spec without problems has none.
 */
export function blueprint(spec: ClusterSpec): Blueprint {
  const known = drawn.get(spec)
  if (known !== undefined) return known
  const made = draw(spec)
  drawn.set(spec, made)
  return made
}

function draw(spec: ClusterSpec): Blueprint {
  const engine = engineOf(spec.gitops.engine)
  const components = componentsOf(spec)
  let bundle: Bundle | undefined
  return {
    ...machinesOf(spec),
    components,
    engine: { install: engine.install(spec), point: engine.point(spec, components) },
    get bundle() {
      return (bundle ??= engine.render(spec, components))
    },
    seed: appsSeed(spec),
  }
}
