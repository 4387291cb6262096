import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { ingressProvider, issuersOf, SELF_SIGNED } from '../../src/core/spec/exposure.ts'
import { engineChart, engineObjects } from './engine-component.ts'

type Settings = NonNullable<ClusterSpec['components']['cert-manager']>
type Issuer = NonNullable<Settings['issuer']>

const NAMESPACE = 'cert-manager'
const API = 'cert-manager.io/v1'
const DIRECTORIES = {
  letsencrypt: 'https://acme-v02.api.letsencrypt.org/directory',
  'letsencrypt-staging': 'https://acme-staging-v02.api.letsencrypt.org/directory',
} as const
/** Many LANs answer for their public zone themselves, where the record that proves a name never appears. */
const PUBLIC_DNS = '1.1.1.1:53,9.9.9.9:53'

/** cert-manager with its issuers. */
export function certManager(spec: ClusterSpec, wanted: Settings): readonly Component[] {
  const { issuer } = wanted
  const dns01 = issuer?.dns01
  const chart = engineChart(spec, 'cert-manager', {
    name: 'cert-manager',
    namespace: NAMESPACE,
    version: wanted.version,
    values: {
      crds: { enabled: true },
      ...(dns01 === undefined ? {} : { dns01RecursiveNameserversOnly: true, dns01RecursiveNameservers: PUBLIC_DNS }),
    },
    credentials:
      dns01 === undefined
        ? []
        : [
            {
              secret: dns01.tokenSecret,
              keys: [
                {
                  name: 'api-token',
                  text: `Cloudflare token with Zone:DNS:Edit and Zone:Zone:Read on ${dns01.zone}`,
                  from: 'asked',
                },
              ],
            },
          ],
  })
  const objects = [...acmeIssuer(spec, issuer), ...(issuer?.selfSigned === true ? ownAuthority(spec.name) : [])]
  if (objects.length === 0) return [chart]
  return [
    chart,
    engineObjects({
      name: 'cert-manager-issuers',
      namespace: NAMESPACE,
      version: '1',
      objects,
      waitsFor: [chart.name],
    }),
  ]
}

/** Certificates, each in its namespace. */
export function certificates(spec: ClusterSpec): readonly Component[] {
  const wanted = spec.components['cert-manager']?.certificates ?? []
  const [issuer] = issuersOf(spec)
  if (wanted.length === 0 || issuer === undefined) return []
  return [
    engineObjects({
      name: 'certificates',
      namespace: NAMESPACE,
      version: '1',
      objects: wanted.map(({ name, namespace, dnsNames }) => ({
        apiVersion: API,
        kind: 'Certificate',
        metadata: { name, namespace },
        spec: { secretName: name, dnsNames, issuerRef: { kind: 'ClusterIssuer', name: issuer } },
      })),
      waitsFor: ['cert-manager-issuers'],
    }),
  ]
}

function acmeIssuer(spec: ClusterSpec, issuer: Issuer | undefined): readonly KubeObject[] {
  const [name] = issuersOf(spec)
  if (issuer?.acme === undefined || name === undefined) return []
  const { dns01, email, acme } = issuer
  const server = ingressProvider(spec)
  const solver =
    dns01 === undefined
      ? { http01: { ingress: { ingressClassName: typeof server === 'object' ? server.ingress : undefined } } }
      : {
          dns01: { cloudflare: { apiTokenSecretRef: { name: dns01.tokenSecret, key: 'api-token' } } },
          selector: { dnsZones: [dns01.zone] },
        }
  return [
    {
      apiVersion: API,
      kind: 'ClusterIssuer',
      metadata: { name },
      spec: {
        acme: {
          server: DIRECTORIES[acme],
          ...(email === undefined ? {} : { email }),
          privateKeySecretRef: { name },
          solvers: [solver],
        },
      },
    },
  ]
}

/** A certificate authority whose key is made in the cluster, and an issuer that signs with it. */
function ownAuthority(cluster: string): readonly KubeObject[] {
  const root = `${SELF_SIGNED}-root`
  return [
    { apiVersion: API, kind: 'ClusterIssuer', metadata: { name: root }, spec: { selfSigned: {} } },
    {
      apiVersion: API,
      kind: 'Certificate',
      metadata: { name: SELF_SIGNED, namespace: NAMESPACE },
      spec: {
        isCA: true,
        commonName: `${cluster} cluster`,
        secretName: `${SELF_SIGNED}-ca`,
        // Ten years: everybody who trusts it has to be given the next one by hand.
        duration: '87600h',
        privateKey: { algorithm: 'ECDSA', size: 256 },
        issuerRef: { kind: 'ClusterIssuer', name: root },
      },
    },
    {
      apiVersion: API,
      kind: 'ClusterIssuer',
      metadata: { name: SELF_SIGNED },
      spec: { ca: { secretName: `${SELF_SIGNED}-ca` } },
    },
  ]
}
