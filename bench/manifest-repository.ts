import type { SimForge } from '../sim/forge.ts'
import { blueprint } from '../src/blueprint/blueprint.ts'
import { parseClusterSpec } from '../src/blueprint/spec.ts'
import { AUTHOR, type ForgeKind, REPOSITORY, startForge } from './app-on-forge.ts'
import { clusterText } from './cluster-text.ts'

const SPEC = 'clusters/home/cluster.yaml'
export const APPS = 'clusters/home/apps'
const APPS_PER_GROUP = 20

/** The file that holds the Deployment of an app, with its text for this image tag. */
export function deploymentFile(index: number, tag: string): Record<string, string> {
  return { [`${directoryOf(index)}/deployment.yaml`]: deployment(`app-${index}`, tag) }
}

/** Starts a forge with a {@link manifestRepository}. Its bundle is up to date, so that a pull request needs no bundle commit. */
export async function startForgeWithManifests(
  kind: ForgeKind,
  manifests: number,
  cleanup: AsyncDisposableStack,
): Promise<SimForge> {
  const files = manifestRepository(manifests)
  const sim = await startForge(kind, files, cleanup)
  const repository = { sshUrl: await sim.sshUrl(REPOSITORY), branch: 'main', knownHosts: [sim.knownHosts.trim()] }
  const { spec, problems } = parseClusterSpec(files[SPEC] ?? '', SPEC, { repository })
  if (spec === undefined) throw new Error(problems.map(({ what }) => what).join('; '))
  await sim.commit(REPOSITORY, { branch: 'main', files: Object.fromEntries(blueprint(spec).bundle), author: AUTHOR })
  return sim
}

/**
 * A repository with one cluster and this many manifests. Each app has four of them and a kustomization that sets its
 * namespace, and twenty apps form a group.
 */
export function manifestRepository(manifests: number): Record<string, string> {
  const files: Record<string, string> = { 'README.md': '# lab\n', [SPEC]: clusterText(3) }
  const apps = Array.from({ length: manifests / 4 }, (_, index) => index)
  for (const index of apps) {
    const name = `app-${index}`
    const own = Object.entries({ deployment: deployment(name, '1.0.0'), ...otherManifests(name) })
    for (const [file, text] of own) files[`${directoryOf(index)}/${file}.yaml`] = text
    files[`${directoryOf(index)}/kustomization.yaml`] =
      `${kustomization(own.map(([file]) => `${file}.yaml`))}namespace: ${name}\n`
  }
  const groups = Map.groupBy(apps, groupOf)
  for (const [group, members] of groups)
    files[`${APPS}/${group}/kustomization.yaml`] = kustomization(members.map((index) => `app-${index}`))
  files[`${APPS}/kustomization.yaml`] = kustomization([...groups.keys()])
  return files
}

const groupOf = (index: number): string => `group-${Math.floor(index / APPS_PER_GROUP)}`
const directoryOf = (index: number): string => `${APPS}/${groupOf(index)}/app-${index}`

function kustomization(resources: readonly string[]): string {
  const list = resources.map((entry) => `  - ${entry}\n`).join('')
  return `apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n${list}`
}

const header = (apiVersion: string, kind: string, name: string): string => `apiVersion: ${apiVersion}
kind: ${kind}
metadata:
  name: ${name}
  labels:
    app.kubernetes.io/name: ${name}
    app.kubernetes.io/part-of: lab
spec:`

function deployment(name: string, tag: string): string {
  const variables = Array.from(
    { length: 12 },
    (_, i) => `            - name: SETTING_${i}\n              value: "${name}-${i}"`,
  )
  return `${header('apps/v1', 'Deployment', name)}
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: ${name}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: ${name}
    spec:
      containers:
        - name: ${name}
          image: registry.example.com/${name}:${tag}
          env:
${variables.join('\n')}
          ports:
            - name: http
              containerPort: 8080
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - name: data
              mountPath: /data
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: ${name}
`
}

function otherManifests(name: string): Record<string, string> {
  return {
    service: `${header('v1', 'Service', name)}
  selector:
    app.kubernetes.io/name: ${name}
  ports:
    - name: http
      port: 80
      targetPort: http
`,
    ingress: `${header('networking.k8s.io/v1', 'Ingress', name)}
  rules:
    - host: ${name}.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: ${name}
                port:
                  name: http
`,
    claim: `${header('v1', 'PersistentVolumeClaim', name)}
  accessModes:
    - ReadWriteOnce
  resources:
    requests:
      storage: 5Gi
`,
  }
}
