import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { postgresql } from '../../lab/components/postgresql.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { postgresqlClient } from './database-clients.ts'
import { REPOSITORY } from './environment.ts'
import { skipWithout } from './prerequisites.ts'
import {
  applyCommands,
  currentSpec,
  keepWriting,
  ledgerApp,
  ledgerClient,
  LOCAL_PATH,
  ONE_APPROVAL,
  watchApi,
} from './replacement-story.ts'

const OPTIONS = {
  images: [postgresql],
  controllers: [LOCAL_PATH],
  charts: { 'cloudnative-pg': 'https://cloudnative-pg.github.io/charts' },
  allow: { impact: 'data-loss', destroys: 1, purgeVolumesAfter: '1s' },
}
const SETTINGS = `  storage: { retainDeleted: 7d }
  components:
    local-path: { default: true }
    postgresql: { storage: { size: 1Gi } }
`
const DATABASE_PORT = 30_432
/** The budget is the one that the operator gives a user's own database of one instance. It never allows an eviction. */
const DATABASE_ACCESS = `apiVersion: v1
kind: Service
metadata: { name: outside, namespace: postgresql }
spec:
  type: NodePort
  selector: { cnpg.io/cluster: postgresql, cnpg.io/instanceRole: primary }
  ports: [{ port: 5432, nodePort: ${DATABASE_PORT} }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: primary, namespace: postgresql }
spec: { minAvailable: 1, selector: { matchLabels: { cnpg.io/cluster: postgresql, cnpg.io/instanceRole: primary } } }
`
/** Files that a careless copy would change. */
const ODD_FILES = `mkdir -m 2750 odd; cd odd; head -c 64M /dev/urandom > large; truncate -s 1G sparse; ln large linked
ln -s /nowhere dangling; echo text > 'new
line'; chown -h 1234:5678 dangling sparse; python3 -c "import os; os.setxattr('large', 'user.note', b'kept')"`
const DESCRIBE_FILES = `cd odd; find . -printf '%p %y %m %U:%G %n %l\\n' | sort; sha256sum large; du -k sparse
python3 -c "import os; print(os.getxattr('large', 'user.note'))"`

describe('a worker with local volumes', skipWithout(missingForComponents(OPTIONS)), () => {
  let cluster: ComponentCluster

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    await cluster.apply(cluster.spec(1, SETTINGS), {
      ...ONE_APPROVAL,
      'clusters/home/apps/ledger.yaml': ledgerApp('w-1'),
    })
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const on = (name: string, script: string): Promise<string> =>
    cluster.site.on(currentSpec(cluster), name, `set -e\n${script}`)
  const secret = async (name: string, key: string): Promise<string> =>
    atob(await cluster.kubectl('get', 'secret', '-n', 'postgresql', name, '-o', `go-template={{index .data "${key}"}}`))
  const claims = (): Promise<string> =>
    cluster.kubectl('get', 'pvc', '-A', '-o', 'custom-columns=U:.metadata.uid,V:.spec.volumeName,P:.status.phase')
  const ledgerVolume = async (): Promise<{ readonly name: string; readonly path: string }> => {
    const name = await cluster.kubectl('get', 'pvc', 'ledger', '-o', 'jsonpath={.spec.volumeName}')
    return { name, path: await cluster.kubectl('get', 'pv', name, '-o', 'jsonpath={.spec.local.path}') }
  }

  test('is replaced without losing a write, although the runner is killed during a move', async () => {
    const { network, proxmox } = cluster.site
    const host = network.address(11)
    const password = await cluster.until('the database', () => secret('postgresql-app', 'password'))
    await on('cp-1', `kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f - <<'YAML'\n${DATABASE_ACCESS}YAML`)
    const client = postgresqlClient(host, await secret('postgresql-ca', 'ca.crt'), DATABASE_PORT)
    await using database = await keepWriting(cluster, 'postgresql', client, password)
    await using ledger = await keepWriting(cluster, 'ledger', ledgerClient(host))
    const volume = await ledgerVolume()
    const files = await on('w-1', `cd ${volume.path}; (${ODD_FILES}); ${DESCRIBE_FILES}`)
    const before = await claims()
    using api = watchApi(host)

    const { plan } = await applyCommands(
      cluster,
      'successor',
      'slipway node replace home w-1',
      {
        step: `move-volume/${volume.name}`,
        afterMs: 2_000,
      },
      ['default/ledger', 'postgresql/postgresql-1', 'postgresql/primary'],
    )

    console.log(`The API: longest gap ${api.longestGapSeconds()} s`)
    expect([await ledger.lostWrites(), await database.lostWrites()]).toEqual([[], []])
    expect(plan).toMatch(/`default\/ledger`.*`w-2`/)
    expect(plan).toMatch(/`postgresql\/postgresql-1`.*`w-2`/)
    expect(proxmox.control.vms().map(({ config }) => config['name'])).not.toContain('w-1')
    expect(await claims()).toBe(before)
    expect(await on('w-2', `cd ${(await ledgerVolume()).path}; ${DESCRIBE_FILES}`)).toBe(files)
  })

  test('frees the directory on its successor when a moved claim is deleted and purged', async () => {
    const { name, path } = await ledgerVolume()
    const directories = async (): Promise<readonly string[]> =>
      (await on('w-2', 'find /var/lib/local-path -mindepth 1 -maxdepth 1')).split('\n')
    const before = await directories()
    expect(before).toContain(path)
    // Flux prunes nothing if the whole directory is gone.
    const files = { 'clusters/home/apps/ledger.yaml': null, 'clusters/home/apps/kustomization.yaml': 'resources: []\n' }
    await cluster.site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
    await cluster.until('the release', async () =>
      expect(await cluster.kubectl('get', 'pv', name, '-o', 'jsonpath={.status.phase}')).toBe('Released'),
    )

    await cluster.checkout.run(`slipway volumes purge home ${name} --yes`)

    expect(await directories()).toEqual(before.filter((one) => one !== path))
  })
})
