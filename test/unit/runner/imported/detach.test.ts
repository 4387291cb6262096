import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readRunnerConfig } from '../../../../runner/config.ts'
import { clustersIn } from '../../../../runner/state/backup-directory.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { startedCluster } from '../../sim/kube-fixture.ts'
import { importedSite, kubeconfigWith } from './site.ts'

test("an imported cluster is detached through the user's own admin kubeconfig", async () => {
  await using started = await startedCluster()
  await using other = await startedCluster()
  const kubeconfigOf = ({ cluster }: typeof started) =>
    kubeconfigWith(cluster.kubeconfig('admin', `https://127.0.0.1:${cluster.loopbackPort}`), {
      'tls-server-name': 'kubernetes',
    })
  const kubectl = (command: string, input = '') => started.cluster.kubectl(command.split(' '), input)
  using site = importedSite(kubeconfigOf(started))
  using output = mkdtempDisposableSync(join(tmpdir(), 'slipway-detach-'))
  const detach = (kubeconfig: string) => {
    site.write('own', kubeconfig)
    return site.run(`detach home --yes --kubeconfig own -o ${output.path}`)
  }
  const keys = fileKeystore(readRunnerConfig(join(site.folder, 'runner.yaml')).state)
  expect((await detach(kubeconfigOf(started))).err).toMatch(/no record of importing "home"[^]*kube\.no-credentials/)
  expect((await site.run('backup list home')).out).toContain('does not back up an imported cluster')
  expect(await site.run('apply home --yes')).toMatchObject({ status: 0 })
  site.spec({ storage: { retainDeleted: '7d' } })
  expect(await site.run('apply home --yes')).toMatchObject({ status: 0 })
  const { identity } = await newAgeKey()
  keys.write('clusters/local/home/age-key', `${identity}\n`)

  const revoked = kubeconfigWith(kubeconfigOf(started), {}, { token: 'revoked' })
  started.cluster.createToken('abcdef.0123456789abcdef', 3_600_000_000)
  const limited = kubeconfigWith(kubeconfigOf(started), {}, { token: 'abcdef.0123456789abcdef' })
  for (const kubeconfig of ['', kubeconfigOf(other), revoked, limited])
    expect((await detach(kubeconfig)).err).toContain('detach.no-login')
  expect((await detach(limited)).err).toMatch(/secrets/i)
  expect(clustersIn(keys, 'local')).toEqual(['home'])
  expect(await kubectl('get configmap slipway -n slipway-system')).toMatchObject({ exit: 0 })

  site.write('kubeconfig', revoked)
  expect(await detach(kubeconfigOf(started))).toMatchObject({
    status: 0,
    out: expect.stringMatching(/home is detached[^]*in your kubeconfig expires on \d{4}-/),
  })
  expect(readdirSync(output.path)).toEqual(['age.agekey'])
  expect(readFileSync(join(output.path, 'age.agekey'), 'utf8')).toBe(`${identity}\n`)
  const elsewhere = join(output.path, 'again/age.agekey')
  expect((await site.run(`detach home --yes -o ${output.path}/again`)).out).toContain(elsewhere)
  expect(readFileSync(elsewhere, 'utf8')).toBe(`${identity}\n`)
  expect(await kubectl('get configmap slipway -n slipway-system')).toMatchObject({ exit: 1 })
  expect(clustersIn(keys, 'local')).toEqual([])
  for (const command of ['plan', 'status', 'apply home --yes'])
    expect(await site.run(command)).toMatchObject({ status: 0, out: expect.stringContaining('home was detached on') })
  expect((await site.run('volumes list home')).err).toContain('cluster.detached')
})
