import type { Machine } from '../../src/core/spec/cluster-spec.ts'
import type { Lan } from './lan.ts'

/** The control planes of the spec, then those that are leaving. Until their successors have joined, only those serve. */
export function allControlPlanes(lan: Lan): readonly Machine[] {
  return [...lan.spec.machines.filter(({ role }) => role === 'control-plane'), ...(lan.leavingControlPlanes?.() ?? [])]
}
