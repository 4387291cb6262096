import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openBackup } from '../../../runner/backup/archive.ts'
import { fileBackups, fileStream } from '../../../runner/state/backup-directory.ts'
import { keys, type FactsDocument } from '../../../src/app/state/documents.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { FILE, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'
import { selectForges } from '../../support/breadth.ts'

describe.each(selectForges('github'))('cluster backups on %s', (forge) => {
  let site: E2eEnvironment
  beforeAll(async () => {
    site = await e2eEnvironment({ forge })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test("the runner backs up a new cluster automatically, encrypts it only to the spec's recipient, and reports its age", async () => {
    const { identity, recipient } = await newAgeKey()
    site.startRunner()
    const alone = site.spec.replace(/ {4}- name: w-\{1\.\.2\}[\s\S]*?disk: 60GiB\n/, '')
    const pull = await site.mergedPullRequest({
      [FILE]: `${alone}  backup: { etcd: { recipients: [${recipient}] } }\n`,
    })
    expect(await site.run(pull)).toContain(': done')
    const backups = fileBackups(site.keys, site.repo.id, 'home')
    const record = await site.until('a backup', () => backups.list()[0])
    expect(record.reason).toBe('by schedule')
    const { keystore, manifest } = await openBackup(
      fileStream(backups.path(record)),
      [identity],
      async (contents) => contents,
    )
    expect(manifest.cluster).toBe('home')
    expect([...keystore.keys()].map((name) => name.split('/').at(-1))).toEqual(
      expect.arrayContaining(['deploy-key', 'kubeconfig', 'key', 'cp-1']),
    )
    await site.until('the app to know', async () => {
      const known = await site.serving.app.store.get<FactsDocument>(keys.facts({ forge, id: site.repo.id }, 'home'))
      return known?.value.facts.backup?.newest?.sha256 === record.sha256 ? known : undefined
    })
    // The schedule does not fire again during this test.
    expect(backups.list()).toHaveLength(1)
  })
})
