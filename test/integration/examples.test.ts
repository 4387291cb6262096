import { basename } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { SimPullRequest } from '../../sim/forge.ts'
import { saveLogin } from '../../sim/ssh/tailscaled.ts'
import { keys, type RunnerDocument } from '../../src/app/state/documents.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import {
  encryptedSecretFile,
  missingCredentials,
  secretManifest,
  secretSelection,
} from '../../src/core/gitops/encrypted-secret.ts'
import { secretsDirectory } from '../../src/core/spec/layout.ts'
import { yamlDocument } from '../../src/core/gitops/manifest.ts'
import { noFacts } from '../../src/core/model/facts.ts'
import { planCluster } from '../../src/core/planner/plan-cluster.ts'
import type { EngineName } from '../../src/core/spec/cluster-spec.ts'
import { encryptFile } from '../../src/secrets/sops/index.ts'
import { REPOSITORY } from '../e2e/environment.ts'
import { exampleDocument, type ExampleOptions, exampleSite, type ExampleSite, exampleSpec } from './example-site.ts'
import { wideTest } from '../support/breadth.ts'

interface Story extends ExampleOptions {
  /** The engines that the example allows. The story runs with `engine`, or the example's own. */
  readonly engines: readonly EngineName[]
  /** The gate builds this example. It validates, plans and renders all of them. */
  readonly isSampled?: boolean
  readonly beforeMerge?: (site: ExampleSite, pull: SimPullRequest) => Promise<void>
  /** Checks what is special about the finished cluster. */
  check(site: ExampleSite, pull: SimPullRequest): Promise<void>
}

/** What was changed on the hosts before the runner started. */
let changesByUser: readonly string[] = []

/** The host with ufw on is named and stays unchanged. It passes once the user has run the command from the comment. */
async function fixFirewall(site: ExampleSite, pull: SimPullRequest): Promise<void> {
  const { hosts } = site.world
  const planAfter = (state: 'failure' | 'success', text: string): Promise<string> =>
    site.until(`a plan with "${text}"`, async () => {
      const { headSha } = await site.forge.pull(REPOSITORY, pull.number)
      const check = (await site.forge.checks(REPOSITORY, headSha)).findLast(({ name }) => name === 'slipway')
      const comment = await site.plan(pull)
      return check?.state === state && comment.includes(text) ? comment : undefined
    })
  const comment = await planAfter('failure', 'ufw on gpu-a blocks traffic')
  expect(hosts.names().flatMap((name) => hosts.mutations(name))).toEqual(changesByUser)
  await hosts.runAsRoot('gpu-a', /`(for from in .* done)`/.exec(comment)![1]!)
  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway plan')
  expect(await planAfter('success', '**Next:** merge')).toContain('all host requirements are met')
}

async function checkTailnetServices(site: ExampleSite): Promise<void> {
  const bound = ['-l', 'svccontroller.k3s.cattle.io/lbpool=traefik', '-o', 'jsonpath={.items[*].metadata.name}']
  expect(await site.kubectl('get', 'nodes', ...bound)).toBe('desk')
  expect(await site.kubectl('-n', 'valkey', 'get', 'service', 'valkey', '-o', 'jsonpath={.spec.ports[0].port}')).toBe(
    '6379',
  )
}

/** Commits the components' Secrets, encrypted to the key that the run reported, and waits for the engine to deliver them. */
async function deliverSecrets(site: ExampleSite, runComment: string): Promise<void> {
  const { cluster } = site
  const needed = missingCredentials(cluster, blueprint(cluster).components, new Set())
  if (needed.length === 0) return
  const keyGroups = [[/Secrets are encrypted to `(age1[0-9a-z]+)`/.exec(runComment)![1]!]]
  const files: Record<string, string> = {}
  for (const credential of needed) {
    const file = encryptedSecretFile(cluster, credential)
    const plaintext = yamlDocument(secretManifest(cluster, credential, { key: 'value' }))
    const options = { file, format: 'yaml', keyGroups, selection: secretSelection(cluster), now: new Date() } as const
    files[file] = Buffer.from(await encryptFile(plaintext, options)).toString()
  }
  const resources = ['welcome.yaml', ...Object.keys(files).map((file) => basename(file))]
  files[`${secretsDirectory(cluster)}/kustomization.yaml`] = yamlDocument({ resources })
  await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files })
  for (const { namespace, secret } of needed) {
    const read = () => site.kubectl('-n', namespace, 'get', 'secret', secret, '-o', 'jsonpath={.data.key}')
    expect(await site.until(`Secret ${namespace}/${secret}`, async () => (await read()) || undefined)).toBe(
      btoa('value'),
    )
  }
}

const STORIES: readonly Story[] = [
  {
    name: 'home',
    engines: ['flux', 'argocd', 'fleet'],
    check: async (site) => expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 }),
  },
  {
    name: 'a-proxmox-cilium',
    engines: ['flux', 'argocd', 'fleet'],
    async check(site) {
      expect(await site.kubectl('get', 'storageclass', '-o', 'jsonpath={.items[*].metadata.name}')).toBe(
        'cephfs cephfs-retain',
      )
      expect((await site.facts(site.text)).kubernetes?.nodes['cuda-1']?.labels).toMatchObject({
        accelerator: 'nvidia-gpu',
        compute: 'cuda',
      })
    },
  },
  {
    name: 'b-k3s-gpu-lab',
    // JupyterHub does not work with Argo CD.
    engines: ['flux', 'fleet'],
    prepare: ({ world }) =>
      world.proxmox.control.addTemplate({
        vmid: 9000,
        node: 'pve1',
        storage: 'nvme',
        image: 'noble-server-cloudimg-amd64.qcow2',
      }),
    async check(site, pull) {
      expect((await site.facts(site.text)).gitops).toMatchObject({
        version: 'rancher-2.15.3',
        status: { state: 'ready' },
      })
      const hosts = await site.kubectl('get', 'ingress', '-A', '-o', 'jsonpath={.items[*].spec.rules[0].host}')
      expect(hosts.split(' ').toSorted()).toEqual(
        ['grafana', 'jupyter', 'rancher'].map((name) => `${name}.lab.example.org`),
      )
      // Rancher's Fleet takes a new deploy key as a standalone one does.
      await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway rotate keys b-k3s-gpu-lab')
      expect(await site.run(pull, (body) => body.includes('deploy key rotated'))).toContain(
        'Delete the old private key',
      )
    },
  },
  {
    name: 'c-kubespray-hosts',
    engines: ['flux', 'argocd', 'fleet'],
    host: () => ({ os: 'debian-13' }),
    inspectsHosts: true,
    isSampled: true,
    async prepare({ world: { hosts } }) {
      await hosts.runAsRoot(
        'gpu-a',
        'apt-get update; apt-get -y install ufw iptables; ufw allow ssh; ufw --force enable',
      )
      changesByUser = hosts.names().flatMap((name) => hosts.mutations(name))
    },
    beforeMerge: fixFirewall,
    async check(site) {
      const ready = (namespace: string, name: string) =>
        site.kubectl('-n', namespace, 'get', 'daemonset', name, '-o', 'jsonpath={.status.numberReady}')
      expect([await ready('calico-system', 'calico-node'), await ready('kube-system', 'node-local-dns')]).toEqual([
        '4',
        '4',
      ])
      expect((await site.facts(site.text)).kubernetes).toMatchObject({
        calico: '3.31.5',
        nodes: { 'gpu-a': { labels: { 'gpu-model': 'rtx-3090' }, taints: [{ key: 'nvidia.com/gpu' }] } },
      })
    },
  },
  // Each engine decrypts SOPS files in its own way.
  ...(['flux', 'argocd', 'fleet'] as const).map((engine): Story => ({
    name: 'd-k3s-tailnet',
    engine,
    engines: [engine],
    isSampled: engine === 'flux',
    host: () => ({ os: 'ubuntu-24.04', tailscale: true }),
    // The workstations are already in the tailnet.
    prepare({ world: { hosts } }, { machines }) {
      for (const { name, address } of machines) {
        const login = hosts.tailnet.register(name, hosts.tailnet.newKey())
        if ('refused' in login) throw new Error(login.refused)
        hosts.tailnet.move(name, address)
        saveLogin(hosts.host(name), { ...login, wantRunning: true })
      }
    },
    check: checkTailnetServices,
  })),
]

describe.each(STORIES)('example $name', (story) => {
  test.each(story.engines)('validates, plans and renders with %s', (engine) => {
    const spec = exampleSpec(story.name, exampleDocument({ ...story, engine }))
    const built = blueprint(spec)
    expect(planCluster(spec, built, noFacts(spec.name)).problems).toEqual([])
    const rendered = [...built.bundle].flat().join('\n')
    for (const { name } of built.components.filter(({ owner }) => owner === 'engine')) expect(rendered).toContain(name)
  })

  const build = story.isSampled ? test : wideTest
  build('goes from a pull request to a finished run, with no steps left', async () => {
    await using site = await exampleSite(story)
    site.startRunner()
    // The app learns of the switch from the runner's first poll.
    if (story.inspectsHosts)
      await site.until(
        'runner.yaml',
        async () => (await site.serving.app.store.get<RunnerDocument>(keys.runner('closet')))?.value.config,
      )
    const pull = await site.openPullRequest({ [site.file]: site.text })
    expect(await site.plan(pull)).toContain(`a new cluster of ${site.cluster.machines.length} machines`)
    await story.beforeMerge?.(site, pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const runComment = await site.run(pull)
    expect(runComment).toContain(`### \`${story.name}\`: done`)
    await deliverSecrets(site, runComment)
    const { kubernetes } = await site.facts(site.text)
    for (const { name } of site.cluster.machines) expect(kubernetes?.nodes[name]?.ready).toBe(true)
    await story.check(site, pull)
    expect(await site.stepsLeft(site.text)).toEqual([])
  })
})
