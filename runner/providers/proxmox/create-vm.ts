import { Problem } from '../../../src/core/model/problem.ts'
import type { Step } from '../../../src/core/model/step.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../clients/lan.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'
import { ProxmoxApiError } from './client.ts'
import { snippetRemoval, sshKeysValue } from './cloud-init.ts'
import { bootDisk } from './disk.ts'
import { isCreatingVm } from './running-tasks.ts'
import { isBeingCreated, ownedVm, unlockedVm, vmPath } from './owned-vm.ts'
import { proxmoxApi } from './connect.ts'

/** A full copy of a template onto a slow disk; from an image it takes a minute. */
const TIMEOUT_MS = 20 * 60_000
const MAKING_POLL_MS = 2_000

export const createVm: Action<'create-vm', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const vm = await ownedVm(proxmoxApi(lan, step.connection), step)
    return vm !== undefined && isComplete(vm, step) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    await untilShown(api, step, lan, context)
    let vm = await unlockedVm(api, step, lan.clock, context)
    if (vm === undefined) {
      // A new disk makes a new host key.
      lan.keys.forgetHostKey(step.machine)
      context.progress(`making VM ${step.vmid} on ${step.node}`)
      await make(api, step, lan, context)
      vm = await unlockedVm(api, step, lan.clock, context)
      if (vm === undefined)
        throw new Problem({
          code: 'proxmox.vm-vanished',
          what: `VM ${step.vmid} was made, but is not there`,
          where: step.machine,
          remedy: `See the tasks of ${step.node}; the token also needs VM.Audit on it.`,
          retry: 'now',
        })
    }
    // Before the changes that `check` looks for, so that an interrupted run still sets them.
    await setTags(api, vm, lan, context)
    if (!isConfigured(vm, step)) {
      if (snippetRemoval(vm) !== undefined)
        context.progress(`removing cicustom snippets from VM ${step.vmid}: they replace the generated cloud-init data`)
      await api.change('POST', `${vmPath(vm)}/config`, await cloneConfig(vm, step, lan), changing(lan, context))
    }
    const disk = bootDisk(vm)
    if (disk !== undefined && disk.sizeGiB < step.diskGiB)
      await api.change(
        'PUT',
        `${vmPath(vm)}/resize`,
        { disk: disk.key, size: `${step.diskGiB}G` },
        changing(lan, context),
      )
  },
}

/**
 * Waits for what an earlier attempt has begun, which may be at work though that attempt is over.
 * @throws Problem `proxmox.vmid-taken` when a VM has the id that the runner is not shown.
 */
async function untilShown(api: ProxmoxApi, step: Step<'create-vm'>, lan: Lan, context: ActionContext): Promise<void> {
  const { machine, vmid, node, source } = step
  const template = source.kind === 'template' ? source.vmid : undefined
  let making = true
  for (;;) {
    if ((await api.findVm(vmid)) !== undefined || !(await api.isTaken(vmid))) return
    // Looked at once more after that: it may have come to its end in between.
    if (!making)
      throw new Problem({
        code: 'proxmox.vmid-taken',
        what: `id ${vmid} is taken by a VM that Proxmox does not show to the runner`,
        where: machine,
        remedy: 'Comment `/slipway plan`: a new plan says what can be done.',
        retry: 'later',
      })
    making = await isCreatingVm(api, node, vmid, template)
    if (making) {
      context.progress(`VM ${vmid} is being made already, waiting`)
      await lan.clock.sleep(MAKING_POLL_MS, context.signal)
    }
  }
}

async function make(api: ProxmoxApi, step: Step<'create-vm'>, lan: Lan, context: ActionContext): Promise<void> {
  const { source, storage, vmid, machine, mark, pool } = step
  const always = { name: machine, description: mark, ...(pool === undefined ? {} : { pool }) }
  if (source.kind === 'image') {
    await api.change(
      'POST',
      `/nodes/${step.node}/qemu`,
      {
        vmid,
        ...always,
        ostype: 'l26',
        scsihw: 'virtio-scsi-single',
        scsi0: `${storage}:0,import-from=${source.storage}:import/${source.file},discard=on,iothread=1,ssd=1`,
        [step.passthrough === undefined ? 'ide2' : 'scsi1']: `${storage}:cloudinit`,
        // Cards with much memory of their own need UEFI; their driver's modules are not signed for Secure Boot.
        ...(step.passthrough === undefined
          ? {}
          : { bios: 'ovmf', efidisk0: `${storage}:0,efitype=4m,pre-enrolled-keys=0` }),
        boot: 'order=scsi0',
        rng0: 'source=/dev/urandom',
        onboot: 1,
        ...(await settings(step, lan)),
      },
      changing(lan, context),
    )
    return
  }
  const template = await api.findVm(source.vmid)
  if (template === undefined || !template.template)
    throw new Problem({
      code: 'proxmox.no-template',
      what: template === undefined ? `there is no VM ${source.vmid}` : `VM ${source.vmid} is no template`,
      where: machine,
      remedy: 'Name a template in the spec, or an image; the token needs VM.Audit and VM.Clone on it.',
      retry: 'later',
    })
  await api.change(
    'POST',
    `${vmPath(template)}/clone`,
    {
      newid: vmid,
      ...always,
      full: 1,
      storage,
      ...(template.node === step.node ? {} : { target: step.node }),
    },
    changing(lan, context),
  )
}

/**
 * Proxmox VE 9 checks tag permissions before a new VM joins its pool, so tags need a second request. Ownership does not
 * depend on tags, and a datacenter may restrict them, so a denial does not fail the step.
 */
async function setTags(api: ProxmoxApi, vm: ProxmoxVm, lan: Lan, context: ActionContext): Promise<void> {
  const tags = ['slipway', lan.spec.name]
  const present = typeof vm.config['tags'] === 'string' ? vm.config['tags'].split(';') : []
  if (vm.running || tags.every((tag) => present.includes(tag))) return
  try {
    // PUT is synchronous, so a denial arrives as a 403 and not as a failed task.
    await api.change('PUT', `${vmPath(vm)}/config`, { tags: tags.join(';') }, changing(lan, context))
  } catch (error) {
    if (!(error instanceof ProxmoxApiError) || error.status !== 403) throw error
    context.progress(`could not tag VM ${vm.vmid}; see the datacenter option user-tag-access. ${error.what}`)
  }
}

/** What a copy of a template needs to become the machine of the step, in one change. */
async function cloneConfig(vm: ProxmoxVm, step: Step<'create-vm'>, lan: Lan): Promise<Record<string, unknown>> {
  const hasDrive = Object.values(vm.config).some((value) => typeof value === 'string' && value.includes('cloudinit'))
  return {
    ...(await settings(step, lan)),
    ...snippetRemoval(vm),
    ...(hasDrive ? {} : { [cloudInitKey(vm, step)]: `${step.storage}:cloudinit` }),
    onboot: 1,
  }
}

/**
 * Where the cloud-init drive is plugged in. On a q35 machine IDE is AHCI, which many cloud images do not have ready when
 * cloud-init looks for it.
 * @see https://github.com/Telmate/terraform-provider-proxmox/issues/973
 */
function cloudInitKey({ config }: ProxmoxVm, step: Step<'create-vm'>): 'ide2' | 'scsi1' {
  const modern = step.passthrough !== undefined || /q35/.test(String(config['machine'])) || config['bios'] === 'ovmf'
  return modern && config['scsi1'] === undefined ? 'scsi1' : 'ide2'
}

/** Settings shared by imported and cloned VMs: size, network and cloud-init. */
async function settings(step: Step<'create-vm'>, lan: Lan): Promise<Record<string, unknown>> {
  return {
    cores: step.cores,
    sockets: 1,
    memory: step.memoryMiB,
    balloon: 0,
    cpu: step.cpuType,
    ...devices(step),
    // Some cloud kernels hang without a serial port.
    serial0: 'socket',
    vga: 'std',
    agent: 'enabled=1',
    net0: `virtio,bridge=${step.bridge}${step.vlan === undefined ? '' : `,tag=${step.vlan}`}`,
    ipconfig0: addressConfig(step),
    ...(step.nameservers.length === 0 ? {} : { nameserver: step.nameservers.join(' ') }),
    ...(step.searchDomain === undefined ? {} : { searchdomain: step.searchDomain }),
    ciuser: step.user,
    sshkeys: sshKeysValue(step, (await lan.keys.site()).publicKey),
    // An upgrade at first boot would hold apt's lock for minutes.
    ciupgrade: 0,
  }
}

/** What is passed through, as PCI Express, which the older machine type does not have. */
function devices({ passthrough }: Step<'create-vm'>): Record<string, unknown> {
  if (passthrough === undefined) return {}
  const entries = passthrough.map((mapping, at) => [`hostpci${at}`, `mapping=${mapping},pcie=1`])
  return { machine: 'q35', ...Object.fromEntries(entries) }
}

function addressConfig({ address, gateway }: Step<'create-vm'>): string {
  return `ip=${address},gw=${gateway}`
}

/**
 * A copy of a template has its own settings until ours came, all in one change. One that runs has what it was started with:
 * others would only reach it with a restart.
 */
function isConfigured(vm: ProxmoxVm, step: Step<'create-vm'>): boolean {
  const { config, running } = vm
  const has = (key: string, word: string): boolean => {
    const value = config[key]
    return typeof value === 'string' && value.split(',').includes(word)
  }
  const reaches =
    addressConfig(step)
      .split(',')
      .every((word) => has('ipconfig0', word)) &&
    has('net0', `bridge=${step.bridge}`) &&
    (step.vlan === undefined ? !/,tag=/.test(String(config['net0'])) : has('net0', `tag=${step.vlan}`))
  return running || (reaches && config['ciuser'] === step.user && snippetRemoval(vm) === undefined)
}

function isComplete(vm: ProxmoxVm, step: Step<'create-vm'>): boolean {
  if (isBeingCreated(vm) || vm.lock === 'create' || vm.lock === 'clone') return false
  return isConfigured(vm, step) && (bootDisk(vm)?.sizeGiB ?? 0) >= step.diskGiB
}

function changing(lan: Lan, context: ActionContext): Parameters<ProxmoxApi['change']>[3] {
  return {
    timeoutMs: context.deadline - lan.clock.now(),
    signal: context.signal,
    progress: (text) => context.progress(text),
  }
}
