import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePorts } from '../../../lab/free-ports.ts'

const LOOPBACK = '127.0.0.1'
/** Linux's default. That of macOS is higher. */
const FIRST_EPHEMERAL_PORT = 32_768

test('neither the kernel nor another process hands out a port that is reserved but not in use', async () => {
  const own = (await Promise.all([freePorts(LOOPBACK, 2), freePorts(LOOPBACK, 2)])).flat()
  const script = `
    import { freePorts } from ${JSON.stringify(new URL('../../../lab/free-ports.ts', import.meta.url))}
    console.log(JSON.stringify(await freePorts('${LOOPBACK}', 100)))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script])
  const all = [...own, ...(JSON.parse(stdout) as number[])]
  expect(new Set(all).size).toBe(104)
  expect(Math.max(...all)).toBeLessThan(FIRST_EPHEMERAL_PORT)
  await using server = createServer().listen(own[0], LOOPBACK)
  await once(server, 'listening')
})
