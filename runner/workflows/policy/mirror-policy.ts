import { mirrorUrls } from '../../../src/core/policy/root-access.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { RunnerConfig } from '../../config.ts'

/** The warning for a `runner.yaml` that predates `allow.mirrors`, if the spec has a mirror. No final punctuation. */
export function mirrorWarnings(spec: ClusterSpec, { allow }: RunnerConfig): readonly string[] {
  if (allow.mirrors !== undefined || mirrorUrls(spec).length === 0) return []
  return [
    'runner.yaml has no `allow.mirrors`, so any mirror is allowed, and a mirror can run code as root on every machine. List the mirrors that you trust there',
  ]
}
