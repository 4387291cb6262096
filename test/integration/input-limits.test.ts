import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

test('every reader refuses expensive input under a 256 MB heap, and names the file and the limit', () => {
  const script = join(import.meta.dirname, '../support/parse-hostile.ts')
  const output = execFileSync(process.execPath, ['--max-old-space-size=256', script], { encoding: 'utf8' })
  const refusal = (code: string, file: string, limit: string) => ({
    code,
    where: expect.stringContaining(file),
    what: expect.stringContaining(limit),
  })
  const everywhere = (code: string, specLimit: string, limit = specLimit) => ({
    spec: refusal(code, 'cluster.yaml', specLimit),
    policy: refusal(code, 'slipway.policy.yaml', specLimit),
    secret: refusal(expect.stringMatching(/^(input|sops)\.too-large$/), 'db.sops.yaml', limit),
    manifest: refusal('input.too-large', 'app.yaml', limit),
    rules: refusal('sops.too-large', '.sops.yaml', limit),
    documents: { what: expect.stringContaining(limit) },
    check: refusal(expect.stringMatching(/^(input|sops)\.too-large$/), 's.yaml', limit),
    sops: refusal('sops.too-large', 'db.sops.yaml', ''),
    inventory: refusal('kubespray.inventory', 'hosts.yaml', limit),
    edit: { code: 'cli.edit' },
  })
  expect(JSON.parse(output)).toMatchObject({
    commas: everywhere('spec.file-too-large', '256 KiB', '200,000 YAML tokens'),
    'commas within the size of a SOPS file': {
      check: refusal('sops.too-large', 's.yaml', '200,000 YAML tokens'),
      sops: refusal('sops.too-large', 'db.sops.yaml', '200,000 YAML tokens'),
    },
    'commas within the size of a spec': everywhere('spec.too-many-values', '200,000 YAML tokens'),
    'commas within the token limit': {
      spec: { code: 'spec.yaml-syntax' },
      secret: { code: 'sops.yaml' },
      inventory: { code: 'kubespray.inventory' },
      edit: { code: 'cli.edit' },
      value: { what: '- "' },
    },
    'invalid escapes': everywhere('spec.file-too-large', '256 KiB', '200,000 YAML tokens'),
    brackets: everywhere('spec.too-deep', '128 levels'),
    'nested lists': everywhere('spec.too-deep', '128 levels'),
    aliases: everywhere('spec.too-many-values', '200,000 values', 'alias'),
    'merge keys': everywhere('spec.too-many-values', '200,000 values', 'alias'),
  })
})
