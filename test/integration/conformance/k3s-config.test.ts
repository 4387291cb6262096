import { readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import { expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import { base, config, everything, spec, tailnet } from '../../unit/templates/k3s-specs.ts'
import { upstream } from '../upstream.ts'

const SCHEMAS = upstream('schemas/k3s')

test('K3s config files, with their init and join options, match the upstream schemas', () => {
  const ajv = new Ajv({ strict: false })
  const schemas = (['server', 'agent'] as const).map((role) =>
    ajv.compile(JSON.parse(readFileSync(`${SCHEMAS}/k3s-${role}-config.schema.json`, 'utf8')) as object),
  )
  const cilium: BuiltSpec = {
    ...everything,
    network: {
      ...base.network,
      cni: {
        kind: 'cilium',
        version: '1.20.0',
        encryption: 'none',
        routing: 'tunnel',
        gatewayApi: false,
        ingress: false,
        hubble: { relay: false, ui: false },
      },
    },
  }
  const saved = { ...everything, backup: { etcd: { schedule: '0 2 * * *', keep: 3, recipients: ['age1x'] } } }
  for (const one of [everything, saved, tailnet, cilium, spec()])
    for (const { name, role } of one.machines) {
      const validate = schemas[role === 'control-plane' ? 0 : 1]!
      const { init, join } = machinesOf(one).k3s![name]!
      for (const joining of [init, join].filter((each) => each !== undefined)) {
        validate({ ...config(one, name), ...joining })
        expect([name, validate.errors]).toEqual([name, null])
      }
    }
})
