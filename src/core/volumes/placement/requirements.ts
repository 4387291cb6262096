// Node selector terms and label selectors, as the scheduler evaluates them.
import { getOwn, isRecord, records, text, textAt, textsAt, valueAt } from '../../base/records.ts'
import type { Requirement } from '../../model/facts/local-path.ts'

/** @see https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/#operators */
export function meets(labels: Readonly<Record<string, string>>, { key, operator, values }: Requirement): boolean {
  const value = getOwn(labels, key)
  const isListed = value !== undefined && values.includes(value)
  const results = {
    In: isListed,
    NotIn: !isListed,
    Exists: value !== undefined,
    DoesNotExist: value === undefined,
    Gt: Number(value) > Number(values[0]),
    Lt: Number(value) < Number(values[0]),
  }
  return getOwn(results, operator) === true
}

/** Reads a label selector, or a node selector term. */
export function readRequirements(selector: unknown): readonly Requirement[] {
  const labels = valueAt(selector, 'matchLabels')
  const expressions = ['matchExpressions', 'matchFields'].flatMap((list) => records(valueAt(selector, list)))
  return [
    ...Object.entries(isRecord(labels) ? labels : {}).map(([key, value]) => ({
      key,
      operator: 'In',
      values: [text(value)],
    })),
    ...expressions.map((one) => ({
      key: textAt(one, 'key'),
      operator: textAt(one, 'operator'),
      values: textsAt(one, 'values'),
    })),
  ]
}

/** An empty label selector selects everything, and a missing one nothing. */
export function selects(selector: unknown, labels: Readonly<Record<string, string>> = {}): boolean {
  return isRecord(selector) && readRequirements(selector).every((requirement) => meets(labels, requirement))
}
