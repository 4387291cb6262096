import { minorOf } from '../../src/core/catalog/catalog.ts'
import type { Component } from '../../src/core/model/component.ts'
import type { Cilium } from '../../src/core/spec/cluster-spec.ts'

/** Cilium 1.20 serves no Gateway with definitions that are older, and the operator of those before it ends itself with newer ones. */
export function gatewayApiVersion({ version }: Cilium): string {
  return ['1.18', '1.19'].includes(minorOf(version)) ? 'v1.4.1' : 'v1.6.1'
}

/** The Gateway API's definitions, from one owner only; a controller must find them when it starts. */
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
