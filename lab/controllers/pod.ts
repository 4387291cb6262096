/** The parts of a Pod that a node reads. */
export interface Pod {
  readonly metadata: {
    readonly uid: string
    readonly name: string
    readonly namespace: string
    readonly deletionTimestamp?: string
    readonly labels?: Readonly<Record<string, string>>
    readonly annotations?: Readonly<Record<string, string>>
  }
  readonly spec: {
    readonly nodeName?: string
    readonly serviceAccountName?: string
    readonly restartPolicy?: 'Always' | 'OnFailure' | 'Never'
    readonly initContainers?: readonly Container[]
    readonly containers: readonly Container[]
    readonly volumes?: readonly Volume[]
  }
  readonly status?: { readonly phase?: string }
}

export interface Container {
  readonly name: string
  readonly image: string
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly workingDir?: string
  readonly env?: readonly Variable[]
  readonly ports?: readonly { readonly name?: string; readonly containerPort: number }[]
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string; readonly subPath?: string }[]
  readonly readinessProbe?: { readonly httpGet?: { readonly port: number | string; readonly path?: string } }
}

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string }
    readonly secretKeyRef?: KeyRef
    readonly configMapKeyRef?: KeyRef
  }
}

interface KeyRef {
  readonly name: string
  readonly key: string
  readonly optional?: boolean
}

interface Items {
  readonly optional?: boolean
  readonly items?: readonly { readonly key: string; readonly path: string }[]
}

/** One source of files; a projected volume has several. */
export interface VolumeSource {
  readonly secret?: Items & { readonly secretName?: string; readonly name?: string }
  readonly configMap?: Items & { readonly name: string }
  readonly serviceAccountToken?: { readonly path: string }
  readonly downwardAPI?: {
    readonly items: readonly { readonly path: string; readonly fieldRef: { readonly fieldPath: string } }[]
  }
}

export type Volume = VolumeSource & {
  readonly name: string
  readonly emptyDir?: object
  readonly projected?: { readonly sources: readonly VolumeSource[] }
}

/** `docker.io/rancher/fleet-agent:v0.15.0@sha256:…` → `fleet-agent` */
export function imageName(image: string): string {
  return image.replace(/@.*$/, '').replace(/^.*\//, '').replace(/:.*$/, '')
}

/** Resolves a downward API field. */
export function podField({ metadata, spec }: Pod, path: string, address: string): string {
  switch (path) {
    case 'metadata.name':
      return metadata.name
    case 'metadata.namespace':
      return metadata.namespace
    case 'metadata.uid':
      return metadata.uid
    case 'spec.nodeName':
      return spec.nodeName ?? ''
    case 'spec.serviceAccountName':
      return spec.serviceAccountName ?? 'default'
    case 'status.podIP':
      return address
    default:
      return ''
  }
}

/**
 * Builds a container's environment.
 * @param keyOf - Looks up a key of a Secret or ConfigMap in the pod's namespace.
 * @throws Error if a required key is missing.
 */
export async function containerEnvironment(
  pod: Pod,
  container: Container,
  address: string,
  keyOf: (kind: 'secrets' | 'configmaps', name: string, key: string) => Promise<string | undefined>,
): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for (const { name, value, valueFrom } of container.env ?? []) {
    const from = valueFrom ?? {}
    const known =
      from.fieldRef !== undefined
        ? podField(pod, from.fieldRef.fieldPath, address)
        : from.secretKeyRef !== undefined
          ? await keyOf('secrets', from.secretKeyRef.name, from.secretKeyRef.key)
          : from.configMapKeyRef !== undefined
            ? await keyOf('configmaps', from.configMapKeyRef.name, from.configMapKeyRef.key)
            : value
    const key = from.secretKeyRef ?? from.configMapKeyRef
    if (known === undefined && key !== undefined && key.optional !== true)
      throw new Error(`${name} of ${pod.metadata.name}: key ${key.key} not found in ${key.name}`)
    if (known !== undefined) found[name] = expandVariables(known, found)
  }
  return found
}

/** Expands `$(NAME)` references. Unknown variables are left unchanged. */
export function expandVariables(text: string, variables: Readonly<Record<string, string>>): string {
  return text.replace(/\$\(([A-Za-z_][A-Za-z0-9_]*)\)/g, (whole, name: string) => variables[name] ?? whole)
}
