import { expect, test } from 'vitest'
import { findPlaintextSecret } from '../../../../src/secrets/sops/index.ts'

const SECRET = 'apiVersion: v1\nkind: Secret\nmetadata: { name: db }\nstringData:\n'

test.each([
  '  password: @hunter2',
  '  password: *hunter2',
  '  password: %hunter2',
  '  password: `hunter2`',
  '  password: "hunter2',
  '  password: [hunter2',
  '  password: p: hunter2',
  '  password: "\\qhunter2"',
  '\tpassword: hunter2',
  '  password: hunter2\n password: hunter2',
  '  password: hunter2\nstringData: {}',
])('finds a Secret in invalid YAML without quoting its value: %j', (line) => {
  const found = findPlaintextSecret(`${SECRET}${line}\n`, { file: 'db.yaml', format: 'yaml' })
  expect(found?.code).toBe('sops.not-sealed')
  expect(JSON.stringify(found)).not.toContain('hunter2')
})
