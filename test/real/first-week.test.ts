import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { missingForCi } from './artifact-cache.ts'
import { followFirstTutorial } from './first-tutorial.ts'
import { codeBlocks } from './guide.ts'

const PAGE = '../tutorials/first-week.md'
const FROM = '1.35.4'
const TO = '1.36.3'
const NODES = ['cp-1', 'w-1', 'w-2', 'w-3']
const NOTE = 'My first note'
const FORWARDING = /Forwarding from (127\.0\.0\.1:\d+) /
const missing = missingForLab() ?? missingForArtifacts() ?? missingForCi(kubernetes(FROM), localPath)

test.skipIf(missing !== undefined)(
  `the installed package deploys an app, adds a worker and upgrades, as the second tutorial says${missing === undefined ? '' : ` (${missing})`}`,
  async () => {
    const [prepare, push, deploy, forward = '', addWorker, upgrade = '', check] = codeBlocks(PAGE, 'sh')
    const [manifest = ''] = codeBlocks(PAGE, 'yaml')
    const reference = `docker.io/rancher/local-path-provisioner:v${localPath.version}`
    await using homelab = await followFirstTutorial(
      { kubernetes: [TO, FROM], controllers: [{ reference, artifact: localPath, user: 'root' }] },
      // The first tutorial's own test may run at the same time, on the default port.
      { SLIPWAY_LISTEN: '127.0.0.1:0' },
    )
    const { cwd, finishRun, kubectl, merge, shell } = homelab

    // Deploy an app with a volume and a Secret
    expect(await shell(prepare)).not.toContain('cannot decrypt')
    writeFileSync(join(cwd, 'clusters/home/apps/notes.yaml'), manifest)
    await shell(push)
    await merge('notes', /default\/notes/, 'clusters/home/gitops/components/local-path.yaml')
    const password = (await shell(deploy)).trim().split('\n').at(-1)!
    expect(password).toMatch(/^[\w-]{43}$/)
    expect(readFileSync(join(cwd, 'clusters/home/apps/notes.sops.yaml'), 'utf8')).not.toContain(password)

    const expectNoteBehindPassword = async () => {
      const tunnel = homelab.terminal(forward.trim())
      await tunnel.shows(FORWARDING)
      const url = `http://${FORWARDING.exec(tunnel.screen())![1]}/`
      const signedIn = await fetch(url, { headers: { authorization: `Basic ${btoa(`admin:${password}`)}` } })
      expect(await signedIn.text()).toBe(`${NOTE}\n`)
      expect((await fetch(url)).status).toBe(401)
      await tunnel.answer('Forwarding', '\u0003')
      await tunnel.exited
    }
    await expectNoteBehindPassword()
    const podUid = () => kubectl('get pods -l app=notes -o jsonpath={.items[0].metadata.uid}')
    const firstPod = await podUid()

    // Add a worker
    await shell(addWorker)
    expect(await finishRun(await merge('worker', /1 machine joins/))).toContain(`4 nodes on Kubernetes ${FROM}`)
    expect(await podUid()).toBe(firstPod)

    // Upgrade Kubernetes. The lab's releases are one minor version older than the tutorial's.
    expect(upgrade).toMatch(/kubernetes\.version 1\.\d+$/m)
    await shell(upgrade.replace(/(?<=kubernetes\.version ).*/, TO))
    expect(await finishRun(await merge('upgrade', /Kubernetes 1\.35 → 1\.36/))).toContain('`home` backed up')
    const report = await shell(check)
    expect(report).toContain('matches the spec, no changes')
    for (const name of NODES) expect(report).toMatch(new RegExp(`^${name} +Ready +\\S+ +\\S+ +v${TO}$`, 'm'))
    expect(report.trim().split('\n').at(-1)).toBe(NOTE)
    expect(await podUid()).not.toBe(firstPod)
    await expectNoteBehindPassword()
    expect(await kubectl('get pv -o jsonpath={.items[*].spec.persistentVolumeReclaimPolicy}')).toBe('Retain')

    await homelab.stopUp()
  },
)
