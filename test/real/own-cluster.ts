import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { flannelCni } from '../../lab/artifacts/flannel-cni.ts'
import { flannel } from '../../lab/artifacts/flannel.ts'
import { moduleDirectory } from '../../lab/controllers/module-files.ts'
import type { Machine } from '../../lab/machine.ts'
import type { BareHosts } from './bare-hosts.ts'
import { REPOSITORY, type RealEnvironment } from './environment.ts'
import { FLUX_INSTALL } from './flux-site.ts'

export const SECRET_FILE = 'apps/notes/secret.sops.yaml'
export const PASSWORD = 'correct horse'

/** A cluster that was built without Slipway. */
export interface OwnCluster {
  readonly host: Machine
  /** The admin kubeconfig. */
  readonly kubeconfig: string
  /** Runs a script on the node's console, with `kubectl` as administrator. */
  run(script: string): Promise<string>
}

const put = (file: string, text: string) => `cat > ${file} <<'END_OF_FILE'\n${text}\nEND_OF_FILE\n`

/** Builds a one-node cluster with plain scripts and upstream's Flannel manifest. */
export async function buildOwnCluster(hosts: BareHosts, name: string): Promise<OwnCluster> {
  const host = hosts.host(name)
  await hosts.prepareByHand(name)
  const source = await moduleDirectory('github.com/flannel-io/flannel', `v${flannel.version}`)
  // The lab's images have another plugin version, and no `install-conf`.
  const manifest = readFileSync(join(source, 'Documentation/kube-flannel.yml'), 'utf8')
    .replace(/flannel-cni-plugin:\S+/, `flannel-cni-plugin:v${flannelCni.version}`)
    .replace('/opt/bin/install-conf', 'cp')
  const script = readFileSync(join(import.meta.dirname, 'kubeadm-by-hand.sh'), 'utf8')
  await host.run(`${put('/root/flannel.yaml', manifest)}${put('/root/init.sh', script)}bash /root/init.sh`)
  return {
    host,
    kubeconfig: await host.run('cat /etc/kubernetes/admin.conf'),
    run: async (text) => (await host.run(`set -e; export KUBECONFIG=/etc/kubernetes/admin.conf\n${text}`)).trim(),
  }
}

const kustomization = (...resources: readonly string[]) =>
  `apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n${resources.map((one) => `- ${one}\n`).join('')}`

/** Flux fetches every few seconds, so that a gap during a rotation would show. */
const gotkSync = (url: string) => `---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
spec:
  interval: 3s
  ref:
    branch: main
  secretRef:
    name: flux-system
  url: ${url}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: flux-system
  namespace: flux-system
spec:
  interval: 10m0s
  path: ./clusters/home
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
`

const APPS = `apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: apps, namespace: flux-system }
spec:
  interval: 5s
  path: ./apps/notes
  prune: true
  sourceRef: { kind: GitRepository, name: flux-system }
  decryption: { provider: sops, secretRef: { name: sops-age } }
`

const VOLUME = `apiVersion: v1
kind: PersistentVolume
metadata: { name: notes }
spec:
  capacity: { storage: 16Mi }
  accessModes: [ReadWriteOnce]
  hostPath: { path: /var/lib/notes, type: DirectoryOrCreate }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data, namespace: notes }
spec: { accessModes: [ReadWriteOnce], volumeName: notes, resources: { requests: { storage: 16Mi } } }
`

const DEPLOYMENT = `apiVersion: v1
kind: Namespace
metadata: { name: notes }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: notes, namespace: notes }
spec:
  replicas: 2
  selector: { matchLabels: { app: notes } }
  template:
    metadata: { labels: { app: notes } }
    spec:
      containers:
        - name: notes
          image: docker.io/library/busybox:1.35.0
          command: [sleep, '3600']
          envFrom: [{ secretRef: { name: notes } }]
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
`

const SECRET = `apiVersion: v1
kind: Secret
metadata: { name: notes, namespace: notes }
stringData: { PASSWORD: ${PASSWORD} }
`

/**
 * Installs Flux with the files, objects and keys that `flux bootstrap` creates, and an app with a volume and a Secret.
 * The Secret is encrypted with real sops, to the only age key that the user has.
 */
export async function bootstrapFlux(site: RealEnvironment, cluster: OwnCluster) {
  const directory = mkdtempSync(join(site.folder, 'owner-'))
  const read = (name: string) => readFileSync(join(directory, name), 'utf8').trim()
  const run = (file: string, args: readonly string[], keyFile = join(directory, 'age.agekey')) =>
    execFileSync(file, args, {
      cwd: directory,
      encoding: 'utf8',
      stdio: 'pipe',
      env: { ...process.env, SOPS_AGE_KEY_FILE: keyFile },
    })
  run('ssh-keygen', ['-q', '-t', 'ecdsa', '-b', '384', '-N', '', '-C', '', '-f', 'identity'])
  run('age-keygen', ['-o', 'age.agekey'])
  const recipient = run('age-keygen', ['-y', 'age.agekey']).trim()
  const rules = `creation_rules:\n  - path_regex: \\.sops\\.yaml$\n    encrypted_regex: ^(data|stringData)$\n    age: ${recipient}\n`
  writeFileSync(join(directory, '.sops.yaml'), rules)
  writeFileSync(join(directory, 'secret.sops.yaml'), SECRET)
  const sync = gotkSync(await site.forge.sshUrl(REPOSITORY))
  await site.forge.addDeployKey(REPOSITORY, 'ada', 'flux-system-main-flux-system-./clusters/home', read('identity.pub'))
  await site.forge.commit(REPOSITORY, {
    branch: 'main',
    author: 'ada',
    files: {
      '.sops.yaml': rules,
      'clusters/home/flux-system/gotk-components.yaml': readFileSync(join(site.folder, 'files', FLUX_INSTALL), 'utf8'),
      'clusters/home/flux-system/gotk-sync.yaml': sync,
      'clusters/home/flux-system/kustomization.yaml': kustomization('gotk-components.yaml', 'gotk-sync.yaml'),
      'clusters/home/apps.yaml': APPS,
      'apps/notes/kustomization.yaml': kustomization('deployment.yaml', 'volume.yaml', 'secret.sops.yaml'),
      'apps/notes/deployment.yaml': DEPLOYMENT,
      'apps/notes/volume.yaml': VOLUME,
      [SECRET_FILE]: run('sops', ['encrypt', 'secret.sops.yaml']),
    },
  })
  const files = ['identity', 'identity.pub', 'age.agekey'].map((name) => put(name, read(name)))
  await cluster.run(`cd /root
${files.join('')}${put('known_hosts', site.forge.knownHosts.trim())}${put('sync.yaml', sync)}
    kubectl apply --server-side --field-manager flux -f ${site.lab.files}/${FLUX_INSTALL}
    kubectl -n flux-system create secret generic flux-system --from-file identity --from-file identity.pub --from-file known_hosts
    kubectl -n flux-system create secret generic sops-age --from-file age.agekey
    kubectl -n flux-system wait --for=condition=Available deployment --all --timeout=150s
    kubectl apply --server-side --field-manager flux -f sync.yaml
    kubectl -n flux-system wait --for=create kustomization/apps --timeout=180s
    kubectl -n flux-system wait --for=condition=Ready kustomization --all --timeout=180s
    kubectl -n notes wait --for=condition=Available deployment/notes --timeout=180s`)
  return {
    recipient,
    /** Decrypts with real sops and the user's own key, or the one in `keyFile`. */
    decrypt(text: string, keyFile?: string): string {
      writeFileSync(join(directory, 'read.yaml'), text)
      return run('sops', ['decrypt', 'read.yaml'], keyFile)
    },
  }
}
