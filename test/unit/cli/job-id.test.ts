import { expect, test } from 'vitest'
import { idFrom } from '../../../src/entry/wire-app.ts'

test('no job ID looks like an option of `slipway logs`', () => {
  for (let byte = 0; byte < 256; byte++) expect(idFrom(Buffer.alloc(18, byte))).toMatch(/^\w[\w-]{23}$/)
})
