import type { Path } from '../src/core/spec/source-text.ts'
import { supportIn, supportTable, type Verdict } from '../src/core/spec/support.ts'
import { componentRegistry } from '../templates/components/index.ts'

const SUPPORT = supportTable(componentRegistry.support)

/** Whether this release supports a value at a path of `cluster.yaml`. Use `*` for list indices and map keys. */
export function supportOf(path: Path, value: unknown): Verdict {
  return supportIn(SUPPORT, path, value)
}
