import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { missingForCi } from './artifact-cache.ts'
import { type BareHosts, openBareHosts } from './bare-hosts.ts'
import { type Checkout, openCheckout } from './checkout.ts'
import { REPOSITORY, realEnvironment, type RealEnvironment } from './environment.ts'
import { mirrorsOf } from './flux-site.ts'
import { bootstrapFlux, buildOwnCluster, type OwnCluster, PASSWORD, SECRET_FILE } from './own-cluster.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const missing =
  missingForLab() ?? missingForArtifacts() ?? missingForCi(localPath) ?? missingPrograms('sops', 'age-keygen')
const WAIT = { timeout: 3 * 60_000, interval: 1_000 }

/** The names and contents of everything that an administrator, or Slipway on its own hosts, would change. */
const HOST_FILES = `{ ls /var/lib /usr/bin; find /etc /home /opt /root /usr/local /var/lib/dpkg/status /var/lib/kubelet/config.yaml \\
  -type f -not -path '/root/.kube/cache/*' -exec sha256sum {} +; } | sort`
const PODS = `kubectl get pods -n notes -o 'jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[*].containerID}{"\\n"}{end}'`
/** A change to an object's spec raises its generation. */
const FLUX_OBJECTS = `kubectl -n flux-system get deployment,gitrepository,kustomization --no-headers \\
  -o custom-columns=KIND:.kind,NAME:.metadata.name,UID:.metadata.uid,GENERATION:.metadata.generation`
const OBJECTS = `kubectl get namespace,secret,configmap,deployment,clusterrole,pv -A --no-headers \\
  -o custom-columns=KIND:.kind,NAMESPACE:.metadata.namespace,NAME:.metadata.name,VERSION:.metadata.resourceVersion`

describe('clusters that Slipway did not build', skipWithout(missing), () => {
  let site: RealEnvironment
  let hosts: BareHosts
  let checkout: Checkout
  let home: OwnCluster
  let current: OwnCluster
  let owner: Awaited<ReturnType<typeof bootstrapFlux>>
  let imported: SimPullRequest
  let before: { readonly state: readonly string[]; readonly time: string }

  beforeAll(async () => {
    const reference = `docker.io/rancher/local-path-provisioner:v${localPath.version}`
    site = await realEnvironment({
      kubernetes: ['1.36.3'],
      controllers: [{ reference, artifact: localPath, user: 'root' }],
    })
    // No key is authorized, so Slipway cannot log in to these hosts.
    hosts = await openBareHosts(site, ['old', 'plain'], { authorizedKeys: [] })
  })
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return
    for (const log of ['app.log', 'runner.log'])
      console.log(readFileSync(join(site.folder, log), 'utf8').split('\n').slice(-30).join('\n'))
    console.log(await current?.run('kubectl get pods -A; kubectl get gitrepository,kustomization -A').catch(String))
  })
  afterAll(async () => {
    checkout?.[Symbol.dispose]()
    await hosts?.[Symbol.asyncDispose]()
    await site?.[Symbol.asyncDispose]()
  })

  const state = () => Promise.all([HOST_FILES, PODS, FLUX_OBJECTS].map((script) => home.run(script)))
  const main = async (path: string) => (await site.forge.readFile(REPOSITORY, 'main', path)) ?? ''
  const push = (files: Readonly<Record<string, string>>) =>
    site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
  const checkOf = async ({ number }: SimPullRequest) =>
    (await site.forge.checks(REPOSITORY, (await site.forge.pull(REPOSITORY, number)).headSha)).map((one) => one.state)
  const applied = (commit: string | undefined) =>
    vi.waitFor(async () => {
      const rows = (await current.run('kubectl -n flux-system get kustomization --no-headers')).split('\n')
      for (const row of rows) expect(row).toMatch(new RegExp(`True +Applied revision: \\S*${commit}`))
    }, WAIT)
  const comment = (pattern: RegExp) =>
    vi.waitFor(async () => {
      const bodies = (await site.forge.comments(REPOSITORY, imported.number)).map(({ body }) => body)
      const found = bodies.find((body) => pattern.test(body))
      if (found === undefined) throw new Error(`no comment matches ${pattern}:\n${bodies.join('\n')}`)
      return found
    }, WAIT)
  async function shell(script: string): Promise<string> {
    const output = await checkout.run(script).catch((error: { stdout: string; stderr: string }) => {
      throw new Error(`${script}\n${error.stdout}${error.stderr}`)
    })
    console.log(`$ ${script}\n${output}`)
    return output
  }
  /** Imports a cluster on a branch, gives the runner its connection, and opens the pull request. */
  async function importCluster(name: string, cluster: OwnCluster): Promise<SimPullRequest> {
    const kubeconfig = join(site.folder, `${name}.kubeconfig`)
    writeFileSync(kubeconfig, cluster.kubeconfig, { mode: 0o600 })
    await shell(`git checkout -q main; git pull -q; git checkout -qb ${name}
slipway import cluster ${name} --kubeconfig ${kubeconfig}
git add -A; git commit -qm 'Import ${name}'; git push -q origin ${name}; git show --stat --format=; cat clusters/${name}/cluster.yaml`)
    await site.runner.stop()
    copyFileSync(join(checkout.folder, 'runner.yaml'), join(site.folder, 'runner.yaml'))
    await site.startRunner()
    return checkout.openPullRequest(name)
  }
  async function merge(pull: SimPullRequest): Promise<string | undefined> {
    console.log((await site.plan(pull)).replace(/<details>.*<\/details>/s, ''))
    await vi.waitFor(async () => expect(await checkOf(pull)).toEqual(['success']), { ...WAIT, timeout: 60_000 })
    return (await site.forge.merge(REPOSITORY, pull.number, 'ada')).mergeCommit
  }
  async function expectRun(pull: SimPullRequest, name: string): Promise<void> {
    const run = await site.run(pull)
    console.log(run)
    expect(run).toContain(`### \`${name}\`: done`)
    await shell('git checkout -q main; git pull -q')
  }

  test('a plain script builds a cluster with Flux, an encrypted Secret and an app with a volume', async () => {
    home = current = await buildOwnCluster(hosts, 'old')
    owner = await bootstrapFlux(site, home)
    await home.run(`kubectl -n notes exec deploy/notes -- sh -c 'echo "$PASSWORD" > /data/file'`)
    expect(await home.run('cat /var/lib/notes/file')).toBe(PASSWORD)
    before = { state: await state(), time: new Date().toISOString() }
    checkout = await openCheckout(site)
  })

  test('the import and its first run change nothing in the cluster', async () => {
    const objects = await home.run(OBJECTS)
    imported = await importCluster('home', home)
    const commit = await merge(imported)
    await expectRun(imported, 'home')
    await applied(commit)
    expect(await home.run(OBJECTS)).toBe(objects)
    expect(await state()).toEqual(before.state)
    expect(await shell('slipway status home')).toMatch(/old +.*Ready/)
    await shell('slipway verify home')
  })

  test("pull requests to the user's own tree are reviewed", async () => {
    const list = await main('apps/notes/kustomization.yaml')
    const harmful = await site.openPullRequest({
      'apps/notes/kustomization.yaml': list.replace('- volume.yaml\n', ''),
    })
    const plan = await site.plan(harmful)
    console.log(plan)
    expect(plan).toContain('PersistentVolumeClaim')
    expect(await checkOf(harmful)).toEqual(['failure'])
    await site.forge.close(REPOSITORY, harmful.number, 'ada')

    const harmless = await site.openPullRequest({
      'apps/notes/kustomization.yaml': `${list}- settings.yaml\n`,
      'apps/notes/settings.yaml': 'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: settings, namespace: notes }\n',
    })
    await vi.waitFor(async () => expect(await checkOf(harmless)).toEqual(['success']), WAIT)
    await applied((await site.forge.merge(REPOSITORY, harmless.number, 'ada')).mergeCommit)
    await home.run('kubectl -n notes get configmap settings')
  })

  test("Flux's deploy key is replaced", async () => {
    const keys = async () => (await site.forge.deployKeys(REPOSITORY)).filter(({ title }) => title.includes('home'))
    const [old] = await keys()
    await site.forge.comment(REPOSITORY, imported.number, 'ada', '/slipway rotate keys home')
    console.log(await comment(/deploy key rotated/))
    expect(await keys()).toMatchObject([{ readOnly: true }])
    expect((await keys())[0]!.key).not.toBe(old!.key)
    await applied(await push({ 'NOTES.md': 'Pushed after the rotation.\n' }))
  })

  test("Slipway's age key is added, and the user's own still decrypts", async () => {
    const recipients = async () => (await main(SECRET_FILE)).match(/(?<=recipient: )age1\w+/g)
    expect(await recipients()).toEqual([owner.recipient])
    await site.forge.comment(REPOSITORY, imported.number, 'ada', '/slipway rotate secrets home')
    const pull = await vi.waitUntil(
      async () => (await site.forge.pulls(REPOSITORY)).find(({ title }) => title.startsWith('Re-encrypt')),
      WAIT,
    )
    await vi.waitFor(async () => expect(await checkOf(pull)).toEqual(['success']), WAIT)
    await applied((await site.forge.merge(REPOSITORY, pull.number, 'ada')).mergeCommit)
    console.log(await comment(/age key rotated/))
    expect(await recipients()).toEqual(expect.arrayContaining([owner.recipient]))
    expect(await recipients()).toHaveLength(2)
    expect(owner.decrypt(await main(SECRET_FILE))).toContain(PASSWORD)
  })

  test('after detach Flux still syncs, and no pod, host file or Flux object has changed', async () => {
    const [kubeconfig, output] = [join(site.folder, 'home.kubeconfig'), join(site.folder, 'handed-over')]
    await shell(`git pull -q; slipway detach home --kubeconfig ${kubeconfig} -o ${output} --yes`)
    expect(owner.decrypt(await main(SECRET_FILE), join(output, 'age.agekey'))).toContain(PASSWORD)
    expect(owner.decrypt(await main(SECRET_FILE))).toContain(PASSWORD)
    expect(await shell('slipway plan home')).toContain('detached')
    await applied(await push({ 'NOTES.md': 'Pushed after detach.\n' }))

    expect(await state()).toEqual(before.state)
    expect(await home.run('kubectl -n notes exec deploy/notes -- cat /data/file')).toBe(PASSWORD)
    for (const controller of ['source-controller', 'kustomize-controller']) {
      const log = await home.run(`kubectl -n flux-system logs deploy/${controller} --since-time=${before.time}`)
      const lines = log.split('\n')
      expect(lines.length).toBeGreaterThan(5)
      expect(lines.filter((line) => line.includes('"level":"error"'))).toEqual([])
    }
  })

  test('a cluster with no engine gets Flux and a component by pull request', async () => {
    await home.host.cutPower()
    const plain = (current = await buildOwnCluster(hosts, 'plain'))
    const files = await plain.run(HOST_FILES)
    const first = await importCluster('second', plain)
    await merge(first)
    await expectRun(first, 'second')

    const file = 'clusters/second/cluster.yaml'
    const mirrors = mirrorsOf(site.lab).replace(/^ {4}(packages|containerImages): .*\n/gm, '')
    await shell(`git checkout -qb engine
slipway config set second gitops '{ engine: flux }'
slipway config set second components '{ local-path: { default: true } }'
cat >> ${file} <<'MIRRORS'\n${mirrors}MIRRORS
git commit -qam 'Install Flux'; git push -q origin engine`)
    const pull = await checkout.openPullRequest('engine')
    await merge(pull)
    // A new mirror supplies software that runs as root, so the run waits for a command.
    await site.run(pull, (body) => body.includes('/slipway apply'))
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    await expectRun(pull, 'second')
    await plain.run(`kubectl wait --for=create storageclass/local-path --timeout=120s
        kubectl -n flux-system wait --for=condition=Ready kustomization --all --timeout=120s
        kubectl wait --for=condition=Available deployment --all -A --timeout=120s`)
    await shell('slipway verify second')
    // The provisioner created its directory for the test volume.
    const now = (await plain.run(HOST_FILES)).split('\n')
    expect(now.toSorted()).toEqual([...files.split('\n'), 'local-path'].toSorted())
  })
})
