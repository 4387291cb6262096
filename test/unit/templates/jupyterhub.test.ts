import { expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { sampleSpec } from '../renderers/sample.ts'

const OAUTH = {
  clientId: 'hub',
  authorizeUrl: 'https://id.example.org/authorize',
  tokenUrl: 'https://id.example.org/token',
  userUrl: 'https://id.example.org/userinfo',
  users: ['ada'],
}

const hubOf = (settings: object, others: object = {}, change: Partial<BuiltSpec> = {}) => {
  const spec = {
    ...sampleSpec('flux'),
    ...change,
    components: componentSettings.parse({ jupyterhub: settings, ...others }),
  }
  const hub = componentsOf(spec).find(({ name }) => name === 'jupyterhub')!
  return { ...hub, values: hub.source.from === 'chart' ? hub.source.values : {} }
}

test.each([
  ['dummy', { auth: 'dummy' }, 'password'],
  ['oauth', { auth: 'oauth', host: 'jupyter.example.org', oauth: OAUTH }, 'client-secret'],
] as const)('with %s the hub reads its credential only from the Secret', (auth, settings, key) => {
  const { values, credentials } = hubOf(settings)
  const secret = `jupyterhub-${auth}`
  expect(credentials).toMatchObject([{ secret, keys: [{ name: key }] }])
  expect(values).toMatchObject({
    hub: { existingSecret: secret, extraConfig: { secret: expect.stringContaining(`get_secret_value("${key}")`) } },
  })
})

test('a profile requests GPUs, tolerates GPU node taints and uses KubeSpawner memory units', () => {
  const { machines } = sampleSpec('flux')
  const taints = [{ key: 'nvidia.com/gpu', value: 'present', effect: 'NoSchedule' }] as const
  const profiles = [
    { name: 'None', image: 'a:1' },
    { name: 'Two', image: 'b:1', gpus: 2, cpu: '500m', memory: '64Gi' },
  ]
  const gpus = { vendor: 'nvidia', count: 2, driver: 'operator', driverBranch: 'latest' } as const
  const { values } = hubOf(
    { auth: 'dummy', profiles },
    {},
    { machines: machines.map((one) => ({ ...one, gpus, taints })) },
  )
  expect(values).toMatchObject({
    singleuser: {
      profileList: [
        { display_name: 'None', kubespawner_override: { image: 'a:1' } },
        {
          display_name: 'Two',
          kubespawner_override: {
            image: 'b:1',
            cpu_limit: 0.5,
            mem_limit: '64G',
            extra_resource_limits: { 'nvidia.com/gpu': '2' },
            tolerations: [{ key: 'nvidia.com/gpu', operator: 'Exists', effect: 'NoSchedule' }],
          },
        },
      ],
    },
  })
})

test.each([
  ['http', { traefik: {} }],
  ['https', { traefik: {}, 'cert-manager': { issuer: { selfSigned: true } } }],
  ['https', { gateway: { hosts: ['*.example.org'] } }],
  ['http', { gateway: { hosts: ['*.other.net'] } }],
] as const)('the OAuth callback uses %s with %j', (scheme, others) => {
  const { values } = hubOf({ auth: 'oauth', host: 'jupyter.example.org', oauth: OAUTH }, others)
  const back = { oauth_callback_url: `${scheme}://jupyter.example.org/hub/oauth_callback` }
  expect(values).toMatchObject({ hub: { config: { GenericOAuthenticator: back } } })
})

test('a user removed from the list loses access, and the home volume is retained', () => {
  const home = { class: 'nfs-client', size: '50Gi' }
  const { values } = hubOf({ auth: 'oauth', host: 'jupyter.example.org', oauth: OAUTH, home })
  const listed = { allow_existing_users: false, allowed_users: ['ada'] }
  expect(values).toMatchObject({
    hub: { config: { GenericOAuthenticator: listed, KubeSpawner: { delete_pvc: false } } },
  })
})
