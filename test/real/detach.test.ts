import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { parseDocument } from 'yaml'
import { artifactDirectory } from '../../lab/artifacts/artifact.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { newSshKey } from '../../src/secrets/ssh-key.ts'
import { cloneRepository, podsIn, setupAnswers } from '../support/recovery-story.ts'
import { startUp } from '../support/running-up.ts'
import { slipway } from '../unit/cli/console.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { recoveryEnvironment } from './recovery-environment.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { skipWithout } from './prerequisites.ts'

const REPOSITORY = 'house/homelab'
const FILE = 'clusters/home/cluster.yaml'
const PATIENT = { timeout: 420_000, interval: 500 }
const KUBECTL = join(artifactDirectory(ARTIFACT_CACHE, kubernetes('1.36.3')), 'kubectl')
/** Changes if the machine, the kubelet or containerd restarts. */
const PROCESSES = 'systemctl show -p MainPID -p InvocationID kubelet containerd; stat -c %Y /proc/1'

const missing = missingForLab() ?? missingForArtifacts()

test(
  'a cluster that Slipway built is detached without a restart, and keeps syncing',
  skipWithout(missing),
  async () => {
    await using world = await recoveryEnvironment()
    const { directory, forge, proxmox } = world
    const clone = join(directory, 'homelab')
    const git = await cloneRepository(world)
    const own = await newSshKey('ada')
    mkdirSync(join(directory, '.ssh'))
    writeFileSync(join(directory, '.ssh/id_ed25519'), own.privateKey, { mode: 0o600 })
    const spec = (workers: number) =>
      world.spec(workers).replace('  machines:', `      authorizedKeys: ['${own.publicKey}']\n  machines:`)
    const cli = async (...argv: readonly string[]): Promise<string> => {
      const ran = await slipway(clone, ['--known-hosts', '../known_hosts', ...argv], {
        environment: { HOME: directory },
      })
      expect(ran.status, `slipway ${argv[0]}\n${ran.out}${ran.err}`).toBe(0)
      return ran.out
    }
    const exec = async (command: string, ...argv: readonly string[]): Promise<string> =>
      (await promisify(execFile)(command, argv, { env: { PATH: process.env['PATH'], HOME: directory } })).stdout
    const address = /address: ([\d.]+)\//.exec(spec(0))![1]!
    const options = [
      'IdentitiesOnly=yes',
      'BatchMode=yes',
      'StrictHostKeyChecking=accept-new',
      `UserKnownHostsFile=${directory}/hosts`,
    ]
    const ssh = (key: string, command: string) =>
      exec('ssh', '-F', 'none', '-i', key, ...options.flatMap((one) => ['-o', one]), `slipway@${address}`, command)
    const asUser = (command: string) => ssh(join(directory, '.ssh/id_ed25519'), command)
    const asRunner = () => ssh(join(clone, '.slipway/site/key'), 'true')
    const merge = async (branch: string, files: Readonly<Record<string, string>>) => {
      const { number } = await forge.openPullRequest(REPOSITORY, { branch, title: branch, author: 'ada', files })
      const comment = async (topic: string) =>
        (await forge.comments(REPOSITORY, number)).find(({ body }) => body.includes(`slipway:${topic}`))?.body
      const check = async () =>
        (await forge.checks(REPOSITORY, (await forge.pull(REPOSITORY, number)).headSha))[0]?.state
      await expect.poll(check, PATIENT).toMatch(/success|neutral/)
      await forge.merge(REPOSITORY, number, 'ada')
      return comment
    }
    const pods = async () => podsIn(await world.kubectl('get', 'pods', '--all-namespaces', '--output=json'))

    mkdirSync(dirname(join(clone, FILE)), { recursive: true })
    writeFileSync(join(clone, FILE), spec(0))
    await cli('setup', ...(await setupAnswers(world)))
    rmSync(join(clone, 'clusters'), { recursive: true })
    const config = parseDocument(readFileSync(join(clone, 'runner.yaml'), 'utf8'))
    for (const [key, value] of Object.entries({ vmids: ['401-402'], ...world.allow }))
      config.setIn(['allow', key], value)
    writeFileSync(join(clone, 'runner.yaml'), config.toString())
    await using up = await startUp(clone, {})
    try {
      const creation = await merge('create', { [FILE]: spec(0) })
      await expect.poll(() => creation('run'), PATIENT).toMatch(/### `home`: (done|failed|refused)/)
      expect(await creation('run')).toContain('`home`: done')
      await git('pull', '--quiet')
      await expect.poll(async () => (await pods()).filter(({ ready }) => !ready), PATIENT).toEqual([])
      const observe = async () => ({
        pods: await pods(),
        processes: await asUser(PROCESSES),
        holds: await asUser('apt-mark showhold'),
        swap: await asUser('systemctl is-enabled swap.target || true'),
        keyFile: await asUser('stat -c "%U %a" .ssh/authorized_keys'),
        deployKeys: (await forge.deployKeys(REPOSITORY)).map(({ key }) => key),
      })
      const timers = () => asUser('systemctl is-active apt-daily.timer apt-daily-upgrade.timer || true')
      const before = await observe()
      expect(before).toMatchObject({ holds: expect.stringContaining('kubelet'), swap: 'masked\n' })
      expect(await timers()).toBe('inactive\ninactive\n')
      await asRunner()

      const out = await cli('detach', 'home', '--yes')
      console.log(out)
      await expect(asRunner()).rejects.toThrow('Permission denied')
      expect(await asUser('sudo -n ls /var/lib/slipway')).not.toMatch(/^cluster$/m)
      expect(await timers()).toBe('active\nactive\n')
      expect(proxmox.control.vm(401)!.config['description']).toBeUndefined()
      const certificate = new X509Certificate(await asUser('sudo -n cat /etc/kubernetes/pki/apiserver.crt'))
      expect(out).toContain(`expires on ${new Date(certificate.validTo).toISOString().slice(0, 10)}`)
      const kubectl = (...argv: readonly string[]) =>
        exec(KUBECTL, '--kubeconfig', join(directory, 'slipway-home/kubeconfig'), ...argv)
      const secret = await kubectl('get', 'secret', 'sops-age', '-n', 'flux-system', '-o', 'jsonpath={.data.*}')
      const ageKey = readFileSync(join(directory, 'slipway-home/age.agekey'), 'utf8')
      expect(ageKey.trim() === Buffer.from(secret, 'base64').toString().trim(), "the cluster's age key").toBe(true)
      await expect
        .poll(() => cli('status', '--database', '.slipway/app/slipway.sqlite'), PATIENT)
        .toContain('home (detached)')

      const later = await merge('later', {
        [FILE]: spec(1),
        'clusters/home/apps/later.yaml':
          'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: later, namespace: default }\n',
        'clusters/home/apps/kustomization.yaml': 'resources: [later.yaml]\n',
      })
      console.log(await later('plan'))
      expect(await later('plan')).toContain('was detached on')
      await expect.poll(() => later('run'), PATIENT).toMatch(/done[^]*was detached on/)
      await expect.poll(() => kubectl('get', 'configmaps', '-o', 'name'), PATIENT).toContain('configmap/later')
      expect(proxmox.control.vm(402)).toBeUndefined()
      expect(await observe()).toEqual(before)
      console.log(`unchanged: ${before.pods.length} pods, the kubelet, containerd, the holds and the deploy keys`)
    } catch (error) {
      console.log(`${up.output().split('\n').slice(-40).join('\n')}\n${await world.diagnostics().catch(String)}`)
      throw error
    }
  },
)
