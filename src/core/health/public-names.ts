import { type ObjectName, objectKey, type RolloutResult } from '../model/rollout.ts'
import type { RolloutStatus } from './rollout-record.ts'

/** Which of a result's texts a surface shows. `undefined` leaves one out. */
export interface Disclosure {
  /** Takes and returns a key as {@link objectKey} writes it. */
  object(key: string): string
  reason(code: string): string
  container(name: string): string | undefined
  field(path: string): string | undefined
  detail(result: RolloutResult): string | undefined
}

/** For the CLI and the signed-in dashboard. */
export const EVERYTHING: Disclosure = {
  object: (key) => key,
  reason: (code) => code,
  container: (name) => name,
  field: (path) => path,
  detail: ({ detail }) => detail,
}

/** Stands for text that Git does not have. */
const HIDDEN = '*'
const OBJECT_KEY = /^([A-Z][A-Za-z0-9]*) (?:([^/]*)\/)?(.+)$/s
/** Flux's `${VAR}`, with any of its modifiers. */
const VARIABLE = /\$\{[^}]*\}/

/** The details of these causes are made from the repository and `runner.yaml`. A missing permission names a live namespace. */
const PUBLIC_CAUSES: readonly RolloutResult['cause'][] = ['denied', 'too-large', 'unreachable']

/** Fields of Kubernetes' own kinds. Any other part of a path may be a map key, which can be substituted too. */
const FIELD_NAMES: ReadonlySet<string> = new Set(
  `accessModes affinity annotations apiVersion args backend binaryData capacity claimName clusterIP clusterIPs command
  completions configMap configMapKeyRef configMapRef containerPort containers cpu data dataSource env envFrom host
  hostPath hostPort hostnames hosts http httpGet image imagePullPolicy immutable ingressClassName initContainers
  jobTemplate key kind labels limits livenessProbe matchExpressions matchLabels memory metadata mountPath name namespace
  nodePort nodeSelector number parameters path pathType paths persistentVolumeClaim podManagementPolicy port ports
  protocol provisioner readinessProbe reclaimPolicy replicas requests resources restartPolicy roleRef rollingUpdate rules
  schedule secret secretKeyRef secretName secretRef securityContext selector service serviceAccountName serviceName spec
  startupProbe storage storageClassName strategy stringData subPath subjects targetPort template tls tolerations type
  updateStrategy value valueFrom volumeClaimTemplates volumeMode volumeMounts volumeName volumes`.split(/\s+/),
)

/**
 * For comments, statuses and notifications. Flux's substitution and a chart's values can put a Secret into any name in the
 * cluster, so a name only selects text that Git has. Without a scope, nothing is named.
 */
export function publicDisclosure({ scope, closed }: Pick<RolloutStatus, 'scope' | 'closed'>): Disclosure {
  const { units = [], objects = [], nearby = [], templated = [], containers = [] } = scope ?? {}
  const inGit = [...units, ...objects, ...nearby, ...templated]
  const isNameInGit = (name: string): boolean => inGit.some((one) => one.name === name)

  /** A chart names its objects after the release, and a controller its pods after the workload. */
  function partialName({ kind, name }: ObjectName): string {
    const [, set] = /^(.+)-\d+$/.exec(name) ?? []
    const isReplica = kind === 'Pod' && objects.some((one) => one.kind === 'StatefulSet' && one.name === set)
    // Flux names the HelmChart of a release after the release's namespace and name.
    const isChartOfRelease = kind === 'HelmChart' && units.some((one) => `${one.namespace}-${one.name}` === name)
    if (isReplica || isChartOfRelease || isNameInGit(name)) return name
    const [owner] = [...units.filter(({ opaque }) => opaque), ...nearby, ...(kind === 'Pod' ? objects : [])]
      .filter((one) => name.startsWith(`${one.name}-`))
      .toSorted((a, b) => b.name.length - a.name.length)
    return owner === undefined ? HIDDEN : `${owner.name}-${HIDDEN}`
  }

  return {
    object(key) {
      if (inGit.some((one) => objectKey(one) === key)) return key
      const [, kind, namespace = '', name] = OBJECT_KEY.exec(key) ?? []
      if (kind === undefined || name === undefined) return HIDDEN
      const sources = inGit.filter(
        (one) => one.kind === kind && expandsTo(one.namespace, namespace) && expandsTo(one.name, name),
      )
      const [source, other] = new Set(sources.map(objectKey))
      if (source !== undefined && other === undefined) return source
      const isNamespaceInGit = namespace === '' || inGit.some((one) => one.namespace === namespace)
      return objectKey({
        kind,
        namespace: isNamespaceInGit ? namespace : HIDDEN,
        name: partialName({ kind, namespace, name }),
      })
    },
    // Any operator can write a condition. Kubernetes' convention for a reason is a constant in CamelCase.
    reason: (code) => (/^[A-Z][A-Za-z0-9]*$/.test(code) ? code : 'Failed'),
    container: (name) => (containers.includes(name) || isNameInGit(name) ? name : undefined),
    field(path) {
      const parts = path.split('.')
      const end = parts.findIndex((part) => !FIELD_NAMES.has(part.replace(/\[\d{1,3}\]$/, '')))
      if (end === 0) return undefined
      return end === -1 ? path : [...parts.slice(0, end), HIDDEN].join('.')
    },
    detail({ state, cause, detail }) {
      const isForcePush = closed === true && state === 'not-applied'
      return isForcePush || PUBLIC_CAUSES.includes(cause) ? detail : undefined
    },
  }
}

/** True if some values of the template's variables give this text. A regular expression could backtrack for long. */
function expandsTo(template: string, text: string): boolean {
  const [first = '', ...rest] = template.split(VARIABLE)
  const last = rest.pop()
  if (last === undefined) return template === text
  let position = first.length
  for (const literal of rest) {
    const found = text.indexOf(literal, position)
    if (found === -1) return false
    position = found + literal.length
  }
  return text.startsWith(first) && text.slice(position).endsWith(last)
}
