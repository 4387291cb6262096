import { once } from 'node:events'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { ProxmoxConnection } from '../../../../../runner/config.ts'
import { createDialer } from '../../../../../runner/clients/dial.ts'
import { proxmoxClient } from '../../../../../runner/providers/proxmox/client.ts'
import { createPki } from '../../../../../sim/proxmox/pki.ts'
import { vmSite, type VmSiteOptions } from '../../vm-site.ts'
import { proxmoxApi } from '../../../../../runner/providers/proxmox/connect.ts'

async function site(options: VmSiteOptions = {}) {
  const seen: string[] = []
  const made = await vmSite({
    ...options,
    world: {
      ...options.world,
      proxmox: { ...options.world?.proxmox, observe: ({ method, path }) => void seen.push(`${method} ${path}`) },
    },
  })
  const connection = made.config.connections['lab']
  if (connection?.kind !== 'proxmox') throw new Error('the configuration lost its connection')
  const clientOf = (changes: Partial<ProxmoxConnection> = {}) =>
    proxmoxClient('lab', { ...connection, ...changes }, createDialer(made.config.proxy), made.lan.clock)
  return { ...made, seen, clientOf }
}

describe('server verification', () => {
  test('accepts a pinned certificate fingerprint', async () => {
    await using pve = await site({ trust: 'fingerprint' })
    expect(await proxmoxApi(pve.lan, 'lab').version()).toMatch(/^9\./)
  })

  test('accepts a pinned CA and checks the host name', async () => {
    await using pve = await site({ trust: 'ca' })
    const port = Number(new URL(pve.world.proxmox.url).port)
    pve.world.lan.register('127.0.0.1', port, port)
    const client = pve.clientOf({ url: pve.world.proxmox.url })
    expect(await client.version()).toMatch(/^9\./)
    await client.close()
    await expect(proxmoxApi(pve.lan, 'lab').version()).rejects.toMatchObject({ code: 'tls.untrusted' })
  })

  test.each([
    ['another fingerprint', { check: 'fingerprint', sha256: Array(32).fill('AB').join(':') } as const],
    ['the system’s authorities', { check: 'system' } as const],
  ])('does not send the token with %s', async (_, tls) => {
    await using pve = await site()
    const client = pve.clientOf({ tls })
    await expect(client.version()).rejects.toMatchObject({
      code: 'tls.untrusted',
      retry: 'never',
      remedy: expect.stringContaining('ACME'),
    })
    expect(pve.seen).toEqual([])
    await client.close()
  })
})

describe('the URL', () => {
  test.each(['/api2/json', '/api2/json/', '/#v1:0:18:4:::::::', '/?console=kvm'])('may end in %s', async (end) => {
    await using pve = await site()
    const client = pve.clientOf({ url: `https://10.4.0.2:8006${end}` })
    expect(await client.version()).toMatch(/^9\./)
    await client.close()
  })

  test.each([200, 302, 404])('is rejected if another server responds with HTTP %i', async (status) => {
    await using pve = await site()
    const { keyPem, certPem, fingerprint } = await createPki(['localhost'], ['127.0.0.1'])
    await using server = createServer({ key: keyPem, cert: certPem }, (_, response) =>
      response.writeHead(status).end('<html>Sign in</html>'),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    const client = pve.clientOf({ url, tls: { check: 'fingerprint', sha256: fingerprint } })
    await expect(client.vms()).rejects.toMatchObject({ code: 'proxmox.not-api', retry: 'never' })
    await client.close()
  })
})

describe('the token', () => {
  test('must be in a file that other users cannot read', async () => {
    await using pve = await site()
    chmodSync(join(pve.folder, 'token'), 0o644)
    expect(() => pve.clientOf()).toThrow(expect.objectContaining({ code: 'proxmox.token-file' }))
  })

  test('never appears in a message, even if the server echoes it', async () => {
    await using pve = await site()
    const file = join(pve.folder, 'token')
    const wrong = readFileSync(file, 'utf8')
      .trim()
      .replace(/.{12}$/, '000000000000')
    writeFileSync(file, wrong)
    const error: unknown = await pve
      .clientOf()
      .version()
      .catch((caught: unknown) => caught)
    expect(error).toMatchObject({ code: 'proxmox.credentials', retry: 'never' })
    expect(`${String(error)} ${JSON.stringify(error)}`).not.toContain('000000000000')
    writeFileSync(file, 'not a token, but secret')
    expect(() => pve.clientOf()).toThrow(expect.objectContaining({ what: expect.not.stringContaining('secret') }))
  })
})

describe('requests', () => {
  test('retries a read after a server error or a dropped connection', async () => {
    await using pve = await site({
      world: {
        faults: {
          proxmox: {
            serverError: { calls: [1], match: 'GET /version' },
            closedConnection: { calls: [1], match: 'GET /version' },
          },
        },
      },
    })
    expect(await proxmoxApi(pve.lan, 'lab').version()).toMatch(/^9\./)
  })

  test('sends a write once and reports whether it is retryable', async () => {
    await using pve = await site({
      world: { faults: { proxmox: { serverError: { calls: [1], match: 'POST /nodes/pve1/qemu' } } } },
    })
    const api = proxmoxApi(pve.lan, 'lab')
    await expect(api.change('POST', '/nodes/pve1/qemu', { vmid: 500 }, { timeoutMs: 10_000 })).rejects.toMatchObject({
      retry: 'now',
    })
    expect(pve.seen.filter((call) => call.startsWith('POST'))).toHaveLength(1)
    await expect(api.change('POST', '/nodes/pve1/qemu', { vmid: 'x' }, { timeoutMs: 10_000 })).rejects.toMatchObject({
      retry: 'never',
      what: expect.stringContaining('vmid'),
    })
  })

  test('names a task that times out', async () => {
    await using pve = await site({ world: { faults: { proxmox: { stalledTask: { calls: [1], match: 'qmcreate' } } } } })
    const change = proxmoxApi(pve.lan, 'lab').change('POST', '/nodes/pve1/qemu', { vmid: 500 }, { timeoutMs: 300 })
    await expect(change).rejects.toMatchObject({ code: 'proxmox.task-slow', what: expect.stringContaining('qmcreate') })
  })

  test('reports the error of a failed task', async () => {
    await using pve = await site({ world: { faults: { proxmox: { taskFails: { calls: [1], match: 'qmcreate' } } } } })
    const change = proxmoxApi(pve.lan, 'lab').change('POST', '/nodes/pve1/qemu', { vmid: 500 }, { timeoutMs: 9_000 })
    await expect(change).rejects.toMatchObject({
      code: 'proxmox.task-failed',
      what: expect.stringContaining('signal 9'),
    })
  })

  test('names the file to edit for an unknown connection', async () => {
    await using pve = await site()
    expect(() => proxmoxApi(pve.lan, 'other')).toThrow(expect.objectContaining({ code: 'runner.no-connection' }))
  })
})
