import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { SourceMirrors } from '../../src/core/model/steps/gitops.ts'

/** Resolves a component's source to objects: downloads it, verifies it and, for a chart, renders it. */
export interface Sources {
  /**
   * @throws Problem `source.unreachable`, `source.changed` if a URL's content differs from its first download,
   * `source.helm-missing`, or `source.helm` with helm's message.
   */
  objects(
    component: Component,
    input: { readonly mirrors: SourceMirrors; readonly kubernetesVersion: string; readonly signal?: AbortSignal },
  ): Promise<readonly KubeObject[]>
}
