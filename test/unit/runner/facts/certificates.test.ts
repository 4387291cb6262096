import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { shellScript } from '../../../../runner/host/shell-script.ts'
import { earliestCertificateExpiry } from '../../../../runner/facts/certificates.ts'
import { scriptText } from '../../../../runner/clients/shell.ts'
import { createCa, issue } from '../../../../sim/kube/pki.ts'

const made = Date.parse('2030-03-01')
const ca = await createCa('kubernetes', made)
const { pem, keyPem } = await issue(ca, { commonName: 'kube-apiserver', usages: ['server'] }, made)

/** Runs the script in real Bash on a control plane whose only certificate file has this text. */
function printed(text: string): string {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'slipway-pki-'))
  for (const name of ['pki', 'manifests']) mkdirSync(join(folder.path, name))
  writeFileSync(join(folder.path, 'manifests/kube-apiserver.yaml'), '')
  writeFileSync(join(folder.path, 'pki/apiserver.crt'), text)
  const input = scriptText(shellScript('facts/scripts/certificates.sh').replaceAll('/etc/kubernetes', '.'), {})
  return execFileSync('bash', ['-s'], { input, cwd: folder.path, encoding: 'utf8' })
}

test.each([
  ['its authority after it', pem + ca.pem],
  ['text before it', `subject=kube-apiserver\n${pem}`],
  ['its key before it', keyPem + pem],
  ['line ends of Windows', pem.replaceAll('\n', '\r\n')],
])('prints only the certificate from a file with %s', (_, text) => {
  const output = printed(text)
  expect(output).toBe(`cert=${pem.replaceAll(/-----.*|\n/g, '')}\n`)
  expect(earliestCertificateExpiry(output)).toBe('2031-03-01')
})

test('prints nothing if the file holds a key instead of a certificate', () => {
  expect(printed(keyPem)).toBe('')
})
