import { minorOf } from '../../../src/core/catalog/catalog.ts'
import type { Component } from '../../../src/core/model/component.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { cniVersion } from '../cni-version.ts'
import { readRecord, writeRecord } from './record.ts'

const KEY = 'cilium.compatibility'

/**
 * Sets `upgradeCompatibility` to the oldest minor that the cluster is known to have run, so that an upgrade keeps that
 * minor's defaults, such as Envoy's xDS mode. The spec does not know it, so it is recorded in the cluster before the
 * change. A cluster without the record has run with the defaults of its current minor.
 * @see https://docs.cilium.io/en/stable/operations/upgrade/
 */
export async function withCiliumCompatibility(component: Component, kube: KubeApi): Promise<Component> {
  const { source } = component
  if (source.from !== 'chart') return component
  const desired = minorOf(source.version)
  const recorded = (await readRecord(kube)).get(KEY)
  const known = recorded ?? minorOf((await cniVersion(kube, 'cilium')).cilium ?? source.version)
  const oldest = numberOf(known) < numberOf(desired) ? known : desired
  if (oldest !== recorded) await writeRecord(kube, { [KEY]: oldest })
  if (oldest === desired) return component
  return { ...component, source: { ...source, values: { upgradeCompatibility: oldest, ...source.values } } }
}

/** `1.19` → 19. */
const numberOf = (minor: string): number => Number(minor.split('.')[1])
