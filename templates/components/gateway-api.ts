import { minorOf } from '../../src/core/catalog/catalog.ts'
import type { Component } from '../../src/core/model/component.ts'
import type { Cilium } from '../../src/core/spec/cluster-spec.ts'

/** Cilium 1.20 serves no Gateway with older CRDs, and the operator of earlier versions exits with newer ones. */
export function gatewayApiVersion({ version }: Cilium): string {
  return ['1.18', '1.19'].includes(minorOf(version)) ? 'v1.4.1' : 'v1.6.1'
}

/** The Gateway API CRDs. They must have a single owner and exist before a controller starts. */
export function gatewayApi(cni: Cilium): Component {
  const version = gatewayApiVersion(cni)
  return {
    name: 'gateway-api',
    namespace: 'kube-system',
    source: {
      from: 'url',
      url: `https://github.com/kubernetes-sigs/gateway-api/releases/download/${version}/standard-install.yaml`,
      version,
    },
    waitsFor: [],
    owner: 'runner',
    stateful: false,
    secrets: [],
  }
}
