import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createDialer } from '../../../../runner/clients/dial.ts'
import type { ProxmoxConnection } from '../../../../runner/config.ts'
import { readCapacity } from '../../../../runner/providers/proxmox/inventory/capacity.ts'
import { proxmoxClient } from '../../../../runner/providers/proxmox/client.ts'
import { bootDisk, coresOf, hasCloudInitDrive, memoryMiB } from '../../../../runner/providers/proxmox/disk.ts'
import { missingPrivileges } from '../../../../runner/providers/proxmox/doctor/privileges.ts'
import { isTaskRunning } from '../../../../runner/providers/proxmox/running-tasks.ts'
import { proxmoxSetup } from '../../../../runner/providers/proxmox/setup.ts'
import { GUIDE_TOKEN } from '../../../../sim/proxmox/guide-token.ts'
import { createPki } from '../../../../sim/proxmox/pki.ts'
import { recordings, RELEASES, upidOf, type Recorded } from './recordings.ts'
import { INSTANT } from './replay.ts'

/** Chooses the recorded response to a request. Each test sets it. */
let respond: (method: string, path: string) => Recorded | undefined
let connection: ProxmoxConnection
let api: ReturnType<typeof proxmoxClient>
const directory = mkdtempSync(join(tmpdir(), 'slipway-recorded-'))
const pki = await createPki(['localhost'], ['127.0.0.1'])
const server = createServer({ key: pki.keyPem, cert: pki.certPem }, (request, response) => {
  const found = respond(request.method ?? '', (request.url ?? '').replace('/api2/json', ''))
  response.writeHead(found?.status ?? 400, found?.reason ?? 'Not recorded')
  response.end(typeof found?.response === 'object' ? JSON.stringify(found.response) : '')
})

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const tokenFile = join(directory, 'token')
  writeFileSync(tokenFile, `${GUIDE_TOKEN.id}=${GUIDE_TOKEN.secret}`, { mode: 0o600 })
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  connection = { kind: 'proxmox', url, tokenFile, tls: { check: 'fingerprint', sha256: pki.fingerprint } }
  api = proxmoxClient('lab', connection, createDialer(undefined), INSTANT)
})
afterAll(async () => {
  await api.close()
  server.close()
  rmSync(directory, { recursive: true })
})

describe.each(RELEASES)("Slipway's client, given the responses of Proxmox VE %s,", (release) => {
  const all = recordings(release)

  /** Yields each successful response to a matching path, and serves it for every request meanwhile. */
  function* each(path: RegExp): Generator<Recorded> {
    const matching = all.filter((entry) => entry.method === 'GET' && entry.status === 200 && path.test(entry.path))
    expect(matching.length).toBeGreaterThan(0)
    for (const entry of matching) {
      respond = () => entry
      yield entry
    }
  }

  test('reads the version, nodes, storages, bridges and capacity', async () => {
    await using survey = proxmoxSetup.openSurvey('lab', connection)
    const freeBytes = expect.toSatisfy((bytes) => bytes > 2 ** 30)
    for (const _ of each(/^\/version/)) expect(await survey.version()).toMatch(`${release}.`)
    for (const _ of each(/^\/nodes$/)) expect(await survey.nodes()).toEqual([{ name: 'pve1', freeBytes }])
    for (const { response } of each(/\/storage\?/))
      expect(await survey.storages('pve1', 'images')).toEqual([{ name: response.data[0].storage, freeBytes }])
    for (const { scenario } of each(/\/network\?/))
      expect(await survey.bridges('pve1')).toEqual(
        scenario === '15' ? [] : [{ iface: 'vmbr0', cidr: '192.0.2.10/24', gateway: '192.0.2.1' }],
      )
    for (const _ of each(/^\/cluster\/resources$/)) {
      const { cpus, freeMemoryMiB, storages = {} } = (await readCapacity('lab', api))['lab/pve1'] ?? {}
      expect([cpus, freeMemoryMiB]).toEqual([2, expect.any(Number)])
      expect(Object.keys(storages).join()).toMatch(/local-(lvm|btrfs)/)
    }
  })

  test('reads privileges, images and running tasks', async () => {
    for (const { scenario } of each(/permissions\?path=%2Fpool/))
      expect(await missingPrivileges(api, ['/pool/slipway'], ['VM.Clone'])).toHaveLength(scenario === '15' ? 1 : 0)
    for (const { response } of each(/\/content\?/)) {
      const volumes = (await api.images('pve1', 'local')).map((file) => `local:import/${file}`)
      expect(volumes).toEqual(response.data.map(({ volid }: { volid: string }) => volid).toSorted())
    }
    for (const { id } of each(/tasks\?source=active/))
      expect(await isTaskRunning(api, 'pve1', 'qmcreate', '435')).toBe(release === '9.2' && id === '10/42')
  })

  test("derives from a VM's config the size that Proxmox reports in its status", async () => {
    const row = (vmid: number) => ({ ...all[0]!, response: { data: [{ vmid, node: 'pve1', type: 'qemu' }] } })
    let compared = 0
    for (const [at, status] of all.entries()) {
      if (!status.path.endsWith('/status/current') || status.response.data?.status !== 'stopped') continue
      const path = status.path.replace('status/current', 'config')
      // The client sends both requests at once, so they were recorded in either order.
      const config = [all[at + 1], all[at - 1]].find((entry) => entry?.method === 'GET' && entry.path === path)
      if (config === undefined) continue
      const { vmid, cpus, maxmem, maxdisk, name, lock, template } = status.response.data
      respond = (_, asked) => [status, config].find((entry) => entry.path === asked) ?? row(vmid)
      const vm = (await api.findVm(vmid))!
      const read = [Math.min(coresOf(vm), 2), memoryMiB(vm) * 2 ** 20, (bootDisk(vm)?.sizeGiB ?? 0) * 2 ** 30]
      expect([config.id, ...read]).toEqual([config.id, cpus, maxmem, maxdisk])
      expect([vm.name || `VM ${vmid}`, vm.lock, vm.template, vm.running]).toEqual([name, lock, template === 1, false])
      expect(hasCloudInitDrive(vm)).toBe(JSON.stringify(vm.config).includes(`vm-${vmid}-cloudinit`))
      compared++
    }
    expect(compared).toBeGreaterThan(5)
  })

  test('reports the outcome of every task', async () => {
    for (const start of all.filter(({ method, status }) => method !== 'GET' && status === 200)) {
      const upid = upidOf(start)
      const end = all.find((entry) => upidOf(entry) === upid && entry.response.data?.status === 'stopped')
      if (upid === undefined || end === undefined) continue
      respond = (method, path) => (method === 'POST' ? start : path === end.path ? end : undefined)
      const change = api.change('POST', start.path, {}, { timeoutMs: 1 })
      const { exitstatus } = end.response.data
      const failure = { code: 'proxmox.task-failed', what: expect.stringContaining(exitstatus.slice(0, 40)) }
      expect(await change.catch(({ code, what }) => ({ code, what }))).toEqual(exitstatus === 'OK' ? upid : failure)
    }
  })
})

test("every recorded error becomes a problem with Proxmox's reason", async () => {
  const errors = recordings('9.2').filter(({ status }) => status !== 200)
  expect(errors).toHaveLength(43)
  for (const entry of errors) {
    respond = () => entry
    const { status, reason, response } = entry
    const details = Object.entries(response.errors ?? {}).map(([field, text]) => `${field}: ${String(text).trim()}`)
    await expect(api.get('/version')).rejects.toMatchObject({
      status,
      code: status === 401 ? 'proxmox.credentials' : 'proxmox.refused',
      what: expect.stringContaining([reason, ...details].join('; ')),
    })
  }
})
