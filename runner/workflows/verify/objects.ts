import type { KubeObject } from '../../../src/core/model/component.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { BUSYBOX } from '../../../templates/components/busybox.ts'

/** Holds the temporary test objects and nothing else. */
export const NAMESPACE = 'slipway-verify'
export const RESPONSE_TEXT = 'answer'
const PORT = 8080
/** K3s' servicelb binds a Service's port on the nodes, where Traefik already uses 80 and 443. */
export const LOAD_BALANCER_PORT = 18_080
/** Larger than any packet, so that the response reveals MTU problems. */
const LARGE_KIB = 256

const everywhere = [{ operator: 'Exists' }]
const labels = { app: RESPONSE_TEXT }
const small = { requests: { cpu: '5m', memory: '8Mi' } }

/** A web server on every node that returns the node's name, and the Services in front of it. */
export function servers(outside: boolean): readonly KubeObject[] {
  const metadata = { name: RESPONSE_TEXT, namespace: NAMESPACE }
  const service = (name: string, type: string, port: number): KubeObject => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name, namespace: NAMESPACE },
    spec: { type, selector: labels, ports: [{ port, targetPort: PORT }] },
  })
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE } },
    {
      apiVersion: 'apps/v1',
      kind: 'DaemonSet',
      metadata,
      spec: {
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: {
            tolerations: everywhere,
            automountServiceAccountToken: false,
            terminationGracePeriodSeconds: 1,
            containers: [
              {
                name: RESPONSE_TEXT,
                image: BUSYBOX,
                command: ['sh', '-c', SERVE],
                env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
                readinessProbe: { httpGet: { port: PORT }, periodSeconds: 1 },
                resources: small,
              },
            ],
          },
        },
      },
    },
    service(RESPONSE_TEXT, 'ClusterIP', 80),
    ...(outside ? [service('outside', 'LoadBalancer', LOAD_BALANCER_PORT)] : []),
  ]
}

/** The shell stays PID 1, because httpd as PID 1 would ignore SIGTERM. */
const SERVE = `mkdir -p /tmp/www && cd /tmp/www && echo "$NODE" > index.html
dd if=/dev/zero of=large bs=1024 count=${LARGE_KIB} 2>/dev/null
httpd -p ${PORT} -h /tmp/www
trap exit TERM
while true; do sleep 3600 & wait; done`

/**
 * A pod that connects to every server from one node, and reports failures in its termination message.
 * @param targets - The address of the server on each node.
 */
export function clientPod(
  { network, components: { cephfs } }: Pick<ClusterSpec, 'network' | 'components'>,
  node: string,
  at: number,
  targets: ReadonlyMap<string, string>,
): KubeObject {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `ask-${at}`, namespace: NAMESPACE },
    spec: {
      nodeName: node,
      restartPolicy: 'Never',
      tolerations: everywhere,
      automountServiceAccountToken: false,
      containers: [
        {
          name: 'ask',
          image: BUSYBOX,
          command: ['sh', '-c', PROBE],
          env: [
            { name: 'TARGETS', value: [...targets].map(([name, address]) => `${name}=${address}`).join(' ') },
            { name: 'SERVICE', value: `${RESPONSE_TEXT}.${NAMESPACE}.svc.${network.dnsDomain}` },
            ...(cephfs === undefined
              ? []
              : [
                  { name: 'MONITORS', value: cephfs.monitors.join(' ') },
                  { name: 'MONITOR_PORT', value: String(cephfs.monitorPort) },
                ]),
          ],
          resources: small,
        },
      ],
    },
  }
}

/**
 * A new Service takes a few seconds to reach every node's proxy, so each request is retried for half a minute. The
 * results go to the termination log, which Kubernetes keeps after the container exits.
 */
const PROBE = `tries=10
until_well() { n=0; while ! "$@"; do n=$((n + 1)); [ $n -lt $tries ] || return 1; sleep 3; done; }
small() { [ "$(timeout 3 wget -qO- "http://$2:${PORT}/" 2>/dev/null)" = "$1" ]; }
large() { [ "$(timeout 5 wget -qO- "http://$2:${PORT}/large" 2>/dev/null | wc -c)" = ${LARGE_KIB * 1024} ]; }
named() { timeout 3 wget -qO- "http://$SERVICE/" >/dev/null 2>&1; }
known() { timeout 3 nslookup "$SERVICE" >/dev/null 2>&1; }
# A Ceph monitor sends its protocol banner on connect.
greeted() { [ "$(timeout 3 nc "$1" "$MONITOR_PORT" </dev/null 2>/dev/null | head -c 4)" = ceph ]; }
for target in $TARGETS; do
  name=\${target%%=*} address=\${target#*=}
  # After one timeout, retry less for the remaining targets.
  if ! until_well small "$name" "$address"; then tries=2; echo "silent=$name"
  elif ! until_well large "$name" "$address"; then echo "large=$name"; fi
done > /tmp/said
tries=2
for monitor in $MONITORS; do until_well greeted "$monitor" || echo "monitor=$monitor"; done >> /tmp/said
tries=10
until_well named || { if known; then echo service=silent; else echo name=unknown; fi; } >> /tmp/said
echo end=yes >> /tmp/said
head -c 4000 /tmp/said > /dev/termination-log`

/** A claim of the default storage class, and a pod that writes to it and reads the data back. */
export function volume(): readonly KubeObject[] {
  const metadata = { name: 'volume', namespace: NAMESPACE }
  return [
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata,
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } },
    },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata,
      spec: {
        restartPolicy: 'Never',
        automountServiceAccountToken: false,
        containers: [
          {
            name: 'write',
            image: BUSYBOX,
            command: ['sh', '-c', 'echo slipway > /data/said && [ "$(cat /data/said)" = slipway ]'],
            resources: small,
            volumeMounts: [{ name: 'data', mountPath: '/data' }],
          },
        ],
        volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'volume' } }],
      },
    },
  ]
}
