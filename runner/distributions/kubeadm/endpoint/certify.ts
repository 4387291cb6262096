import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type { Step } from '../../../../src/core/model/step.ts'
import { pending, waitFor } from '../../../clients/wait-for.ts'
import type { Action, ActionContext } from '../../../executor/action.ts'
import { outputField, readScript, runScript } from '../../../host/run-script.ts'
import { shellScript } from '../../../host/shell-script.ts'
import type { Lan } from '../../../lan/lan.ts'
import { kubeadmFile } from '../files.ts'
import { ownServer } from './switch.ts'

const TIMEOUT_MS = 10 * 60_000
const INSPECT_TIMEOUT_MS = 60_000
/** The API server watches its certificate, and also reads it every minute. */
const RELOADED_WITHIN_MS = 150_000
/** On the same file system as the certificate, and left out of backups. */
const STAGED = '/etc/kubernetes/tmp/slipway-pki'

const INSPECT = shellScript('distributions/kubeadm/scripts/endpoint/inspect-certificate.sh')
const CERTIFY = shellScript('distributions/kubeadm/scripts/endpoint/certify.sh')

type Certify = Step<'certify-endpoint'>

export const certifyEndpoint: Action<'certify-endpoint', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    const { isComplete, isServed } = await inspect(step, lan, context)
    return isComplete && isServed ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const { machine } = step.target
    const { names, isComplete } = await inspect(step, lan, context)
    const hint = {
      code: 'kubeadm.endpoint',
      remedy: `Check /etc/kubernetes/pki and the API server's log in /var/log/pods on ${machine}.`,
      next: 'apply',
    } as const
    if (!isComplete)
      await runScript(lan, step.target, CERTIFY, {
        timeoutMs: TIMEOUT_MS,
        signal: context.signal,
        mark: step.mark,
        parameters: { CONFIG: configuration(step, lan, [...new Set([...names, ...step.names])]), STAGED },
        failure: { ...hint, operation: `issuing the API server's certificate on ${machine}` },
      })
    await waitFor(lan.clock, { ...context, withinMs: RELOADED_WITHIN_MS }, async () =>
      (await inspect(step, lan, context)).isServed
        ? undefined
        : pending('waiting for the API server to load its certificate', {
            ...hint,
            what: `the API server on ${machine} is not ready, or presents no certificate for ${step.host}`,
          }),
    )
  },
}

async function inspect(
  { target, host, names: desired }: Certify,
  lan: Lan,
  { signal }: ActionContext,
): Promise<{ readonly names: readonly string[]; readonly isComplete: boolean; readonly isServed: boolean }> {
  const parameters = { OWN_SERVER: ownServer(target), HOST: host }
  const stdout = await readScript(lan, target, INSPECT, { timeoutMs: INSPECT_TIMEOUT_MS, signal, parameters })
  const certificate = new X509Certificate(Buffer.from(outputField(stdout, 'certificate'), 'base64'))
  const entries = (certificate.subjectAltName ?? '').matchAll(/(?:DNS|IP Address):([^\s,]+)/g)
  const names = [...entries].flatMap(([, name]) => name ?? [])
  const has = (name: string): boolean =>
    isIP(name) === 0 ? names.includes(name) : certificate.checkIP(name) !== undefined
  return { names, isComplete: desired.every(has), isServed: outputField(stdout, 'served') === 'yes' }
}

/** Without a version, kubeadm looks up the latest one on the internet. The names that it adds itself stay the same. */
function configuration({ target }: Certify, { spec }: Lan, certSANs: readonly string[]): string {
  const apiVersion = 'kubeadm.k8s.io/v1beta4'
  return kubeadmFile([
    {
      apiVersion,
      kind: 'InitConfiguration',
      localAPIEndpoint: { advertiseAddress: target.address },
      nodeRegistration: { name: target.machine },
    },
    {
      apiVersion,
      kind: 'ClusterConfiguration',
      kubernetesVersion: `v${spec.kubernetes.version}`,
      certificatesDir: STAGED,
      networking: { serviceSubnet: spec.network.services, dnsDomain: spec.network.dnsDomain },
      apiServer: { certSANs },
    },
  ])
}
