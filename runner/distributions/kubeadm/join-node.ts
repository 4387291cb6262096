import type { KubeObject } from '../../../src/core/model/component.ts'
import { isReady } from '../../../src/core/model/conditions.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { KubeadmDocument } from '../../../src/core/model/steps/kubeadm.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import { inspectionFailure, outputField, runScript, tryScript } from '../../host/run-script.ts'
import { allControlPlanes } from '../../lan/control-planes.ts'
import type { Lan } from '../../lan/lan.ts'
import type { RemoteResult } from '../../clients/remote.ts'
import { addressOf } from '../../facts/kube-facts.ts'
import { scriptProblem } from '../../host/script-problem.ts'
import { fileList, kubeadmFile } from './files.ts'
import { hostState } from './host-state.ts'
import { awaitRegistration } from '../../cluster/registration.ts'
import { leaveEtcd } from './leave-etcd.ts'
import { rejoin } from './rejoin.ts'
import { targetOf } from '../../host/ssh-target.ts'
import { caCertHash } from '../../cluster/ca-certificate.ts'
import { bootstrapToken, newCertificateKey, registerToken } from './token.ts'
import { EXIT } from '../../host/exit-status.ts'
import { shellScript } from '../../host/shell-script.ts'
import { formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'

const TIMEOUT_MS = 12 * 60_000
/** A join takes seconds, but kubeadm retries silently if the token is unknown or the API is unreachable. */
const JOIN_SECONDS = 420

/** kubeadm refuses to join under the name of a Ready Node. */
const NODE_EXISTS = /a Node with name .* already exists in the cluster/

/** Exit statuses of a join that succeeded or never started. */
const NO_CLEANUP: ReadonlySet<number> = new Set([0, EXIT.FENCED, EXIT.NOT_OWNED, EXIT.UNKNOWN_FORMAT])

const JOIN = shellScript('distributions/kubeadm/scripts/join.sh')
const AWAIT_JOIN = shellScript('distributions/kubeadm/scripts/await-join.sh')
const UPLOAD_CERTIFICATES = shellScript('distributions/kubeadm/scripts/upload-certificates.sh')

export const joinNode: Action<'join-node', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const state = await hostState(step.target, step.mark, lan, context)
    const kube = await lan.kube()
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: step.target.machine })
    if (node !== undefined && addressOf(node) !== '' && addressOf(node) !== step.target.address)
      throw new Problem({
        code: 'kube.node-name-taken',
        what: `the cluster already has a node "${step.target.machine}" at ${addressOf(node)}, not at ${step.target.address}`,
        remedy: `Rename this machine, or delete that node: kubectl delete node ${step.target.machine}`,
        retry: 'later',
      })
    return node !== undefined && state.kubelet && state.joined ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const kube = await lan.kube()
    await kube.version()
    const node = await kube.get({ apiVersion: 'v1', kind: 'Node', name: step.target.machine })
    if (node === undefined && (await rejoin(step, lan, context)) === 'registered') return
    if (step.role === 'control-plane') await removeStaleMember(step, node, lan, context)
    const token = bootstrapToken(lan)
    await registerToken(token, lan, context)
    const certificateKey = step.role === 'control-plane' ? await uploadCertificates(step, lan, context) : undefined
    const kubeconfig = lan.keys.kubeconfig()
    if (kubeconfig === undefined)
      throw new Problem({
        code: 'kube.no-credentials',
        what: 'the runner has no admin kubeconfig for this cluster yet',
        retry: 'later',
      })
    const discovery = {
      bootstrapToken: {
        token,
        apiServerEndpoint: formatEndpoint(step.endpoint),
        caCertHashes: [caCertHash(kubeconfig)],
      },
    }
    const config = kubeadmFile(
      step.config.map((document) =>
        document.kind === 'JoinConfiguration' ? joinDocument(document, discovery, certificateKey) : document,
      ),
    )
    context.progress(step.role === 'control-plane' ? 'kubeadm join: control plane and etcd member' : 'kubeadm join')
    const join = async (): Promise<RemoteResult> => {
      const result = await tryScript(lan, step.target, JOIN, {
        timeoutMs: TIMEOUT_MS,
        signal: context.signal,
        mark: step.mark,
        parameters: {
          CONFIG: config,
          FILES: fileList(step.files),
          JOIN_SECONDS: String(JOIN_SECONDS),
          MEMBER: isFullyJoined(node, step.role) ? 'yes' : 'no',
        },
      })
      if (!NO_CLEANUP.has(result.exit)) await deleteOrphanedNode(step, lan, context)
      return result
    }
    let result = await join()
    // After a power loss during a join, the Node stays Ready for up to a minute. The failed attempt has deleted it.
    if (result.exit !== 0 && NODE_EXISTS.test(result.stderr)) result = await join()
    if (result.exit === EXIT.TIMED_OUT)
      throw new Problem({
        code: 'kubeadm.join-timeout',
        what: `${step.target.machine} did not join within ${JOIN_SECONDS / 60} minutes`,
        where: step.target.machine,
        remedy: `Check that ${step.target.machine} can reach ${step.endpoint.host}:${step.endpoint.port}.`,
        next: 'apply',
        retry: 'later',
      })
    if (result.exit !== 0)
      throw scriptProblem(step.target.machine, `${step.target.machine} did not join`, result, {
        code: 'kubeadm.join',
        remedy: 'Fix the reported error.',
        next: 'apply',
      })
    context.progress('waiting for the kubelet to register the node')
    if (!(await awaitRegistration(step.target.machine, lan, context)))
      throw new Problem({
        code: 'kubeadm.not-registered',
        what: `${step.target.machine} joined, but its kubelet did not register the node`,
        where: step.target.machine,
        remedy: `Check \`journalctl -u kubelet\` on ${step.target.machine}.`,
        next: 'apply',
        retry: 'later',
      })
  },
}

/**
 * A reinstalled machine may still have an etcd member from before. Removes it, because the join would otherwise add a
 * second member with the same name and address. The member of an interrupted join is removed too, while it still runs:
 * the host is reset next, and if that stopped one of two members, etcd would lose quorum.
 */
async function removeStaleMember(
  { target, mark, role }: Step<'join-node'>,
  node: KubeObject | undefined,
  lan: Lan,
  context: ActionContext,
): Promise<void> {
  const { kubelet, joined } = await hostState(target, mark, lan, context)
  const isInterrupted = async (): Promise<boolean> => {
    const options = { timeoutMs: TIMEOUT_MS, signal: context.signal, mark, failure: inspectionFailure(target.machine) }
    return outputField(await runScript(lan, target, AWAIT_JOIN, options), 'interrupted') === 'yes'
  }
  if (!kubelet || (!joined && !isFullyJoined(node, role) && (await isInterrupted())))
    await leaveEtcd(target.machine, lan, context)
}

/**
 * An interrupted join is reset before the next attempt. If that attempt fails, a Node without a kubelet remains, and
 * the next plan would count it as joined.
 */
async function deleteOrphanedNode(step: Step<'join-node'>, lan: Lan, context: ActionContext): Promise<void> {
  const { machine } = step.target
  try {
    const { kubelet } = await hostState(step.target, step.mark, lan, context)
    if (!kubelet) await (await lan.kube()).delete({ apiVersion: 'v1', kind: 'Node', name: machine })
  } catch (error) {
    // The step fails with the join error, which matters more.
    if (!(error instanceof Problem)) throw error
    context.progress(`could not clean up Node ${machine}: ${error.what}`)
  }
}

/** True if the Node shows a completed join. kubeadm labels a control plane only after its etcd member runs. */
function isFullyJoined(node: KubeObject | undefined, role: Step<'join-node'>['role']): boolean {
  const isLabeled = 'node-role.kubernetes.io/control-plane' in (node?.metadata.labels ?? {})
  return isReady(node) && (role === 'worker' || isLabeled)
}

function joinDocument(
  document: KubeadmDocument,
  discovery: object,
  certificateKey: string | undefined,
): KubeadmDocument {
  const controlPlane = document['controlPlane']
  return {
    ...document,
    discovery,
    ...(certificateKey === undefined || typeof controlPlane !== 'object'
      ? {}
      : { controlPlane: { ...controlPlane, certificateKey } }),
  }
}

/** Has an existing control plane upload its certificates for two hours, encrypted with a new key. Returns the key. */
async function uploadCertificates(step: Step<'join-node'>, lan: Lan, context: ActionContext): Promise<string> {
  const others = allControlPlanes(lan).filter(({ name }) => name !== step.target.machine)
  const nodes = await (await lan.kube()).list('v1', 'Node')
  const source = others.find(({ name }) => isReady(nodes.find(({ metadata }) => metadata.name === name))) ?? others[0]
  if (source === undefined)
    throw new Problem({ code: 'kubeadm.no-control-plane', what: 'there is no control plane to join', retry: 'never' })
  const target = targetOf(source, lan)
  const certificateKey = newCertificateKey()
  const apiVersion = 'kubeadm.k8s.io/v1beta4'
  // Without a version, kubeadm looks up the latest one on the internet. Without an address, it connects to that of the
  // default route's interface, which need not be in the API server's certificate.
  const config = kubeadmFile([
    { apiVersion, kind: 'InitConfiguration', certificateKey, localAPIEndpoint: { advertiseAddress: source.address } },
    { apiVersion, kind: 'ClusterConfiguration', kubernetesVersion: `v${step.kubernetesVersion}` },
  ])
  await runScript(lan, target, UPLOAD_CERTIFICATES, {
    timeoutMs: 120_000,
    signal: context.signal,
    mark: ownerMark(lan.spec, source.name),
    parameters: { CONFIG: config },
    failure: {
      operation: `uploading the control plane certificates from ${source.name}`,
      code: 'kubeadm.upload-certs',
      remedy: `Check that the API server on ${source.name} responds.`,
      next: 'apply',
    },
  })
  return certificateKey
}
