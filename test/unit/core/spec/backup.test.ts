import { expect, test } from 'vitest'
import { home, parse } from './home.ts'

const RECIPIENT = 'age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq'
const withBackup = (etcd: string) => parse(home(['  gitops:', `  backup: { etcd: ${etcd} }\n  gitops:`]))

test('applies the backup defaults', () => {
  const { spec, problems } = withBackup(`{ recipients: [${RECIPIENT}] }`)
  expect(problems).toEqual([])
  expect(spec?.backup).toEqual({ etcd: { schedule: '0 */12 * * *', keep: 14, recipients: [RECIPIENT] } })
})

test.each(['etcd', 'sqlite'])('requires recipients for K3s with %s', (datastore) => {
  const k3s = (etcd: string) =>
    parse(
      home(
        ['distribution: kubeadm', `distribution: k3s\n    datastore: ${datastore}`],
        ['  gitops:', `  backup: { etcd: ${etcd} }\n  gitops:`],
      ),
    )
  expect(k3s(`{ recipients: [${RECIPIENT}] }`).spec?.backup?.etcd.recipients).toEqual([RECIPIENT])
  expect(k3s('{}').problems.map(({ code }) => code)).toEqual(['spec.backup-recipients'])
})

test.each([
  ['{}', 'spec.backup-recipients'],
  ['{ keep: 3 }', 'spec.backup-recipients'],
  [`{ recipients: [${RECIPIENT}], schedule: '0 0 30 2 *' }`, 'spec.backup-schedule'],
  [`{ recipients: [${RECIPIENT}], schedule: '0 25 * * *' }`, 'spec.backup-schedule'],
])('rejects %s', (etcd, code) => {
  expect(withBackup(etcd).problems.map((problem) => problem.code)).toEqual([code])
})

test('accepts an S3 bucket', () => {
  const s3 = { endpoint: 'https://s3.example', bucket: 'etcd', secret: 'etcd-s3' }
  expect(withBackup(`{ recipients: [${RECIPIENT}], s3: ${JSON.stringify(s3)} }`).spec?.backup?.etcd.s3).toEqual(s3)
})

test('reports an invalid recipient at its position', () => {
  const { problems } = withBackup('{ recipients: [AGE-SECRET-KEY-1QQQ] }')
  expect(problems.map(({ code }) => code)).toEqual(['spec.invalid-value'])
  expect(problems[0]?.what).toContain('entry 1 of "recipients" in backup.etcd')
  // A private key pasted by mistake must not appear in a pull request comment.
  expect(JSON.stringify(problems)).not.toContain('AGE-SECRET-KEY')
})
