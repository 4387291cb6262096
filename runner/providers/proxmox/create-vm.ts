import { Problem } from '../../../src/core/base/problem.ts'
import { leftoverRemoval } from '../../../src/core/providers/proxmox/leftover.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { monotonicNow } from '../../../src/ports/clock.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { Action, ActionContext } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import type { ProxmoxApi, ProxmoxVm } from './api.ts'
import { ProxmoxApiError } from './client.ts'
import { snippetRemoval, sshKeysValue } from './cloud-init.ts'
import { bootDisk, hasCloudInitDrive } from './disk.ts'
import { isCreatingVm, isTaskRunning } from './running-tasks.ts'
import { isBeingCreated, ownedVm, unlockedVm, vmPath } from './owned-vm.ts'
import { proxmoxApi } from './connect.ts'
import { tagList } from './tag-vm.ts'

/** Allows for a full clone onto a slow disk. An import from an image takes about a minute. */
const TIMEOUT_MS = 20 * 60_000

export const createVm: Action<'create-vm', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan) {
    const vm = await ownedVm(proxmoxApi(lan, step.connection), step)
    return vm !== undefined && isComplete(vm, step) ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    const api = proxmoxApi(lan, step.connection)
    await awaitPendingCreation(api, step, lan, context)
    let vm = await unlockedVm(api, step, lan.clock, context)
    if (vm === undefined) {
      // A new VM gets a new host key.
      lan.keys.forgetHostKey(step.machine)
      context.progress(`creating VM ${step.vmid} on ${step.node}`)
      await create(api, step, lan, context).catch(async (error: unknown) => {
        // A task that fails cleans up after itself. One that is killed does not.
        const taskFailed = error instanceof Problem && error.code === 'proxmox.task-failed'
        if (!taskFailed || (await creationState(api, step.vmid)) === 'settled') throw error
        throw leftover(step, `VM ${step.vmid} was left half created. ${error.what}`)
      })
      vm = await unlockedVm(api, step, lan.clock, context)
      if (vm === undefined)
        throw new Problem({
          code: 'proxmox.vm-vanished',
          what: `VM ${step.vmid} was created but cannot be found`,
          where: step.machine,
          remedy: `Check the task log of ${step.node}, and that the token has VM.Audit on the VM.`,
          retry: 'now',
        })
    }
    // Before the changes that `check` looks for, so that an interrupted run still sets them.
    await setTags(api, vm, lan, context)
    if (!isConfigured(vm, step)) {
      if (snippetRemoval(vm) !== undefined)
        context.progress(`removing cicustom snippets from VM ${step.vmid}: they replace the generated cloud-init data`)
      await api.change('POST', `${vmPath(vm)}/config`, await cloneConfig(vm, step, lan), taskOptions(lan, context))
    }
    const disk = bootDisk(vm)
    if (disk !== undefined && disk.sizeGiB < step.diskGiB)
      await api.change(
        'PUT',
        `${vmPath(vm)}/resize`,
        { disk: disk.key, size: `${step.diskGiB}G` },
        taskOptions(lan, context),
      )
  },
}

/**
 * Waits for a creation task from an earlier attempt, which may still be running.
 * @throws Problem `proxmox.vmid-taken` if the ID belongs to a VM that the token cannot see, or `proxmox.leftover`.
 */
async function awaitPendingCreation(
  api: ProxmoxApi,
  step: Step<'create-vm'>,
  lan: Lan,
  context: ActionContext,
): Promise<void> {
  const { machine, vmid, node, source } = step
  const template = source.kind === 'template' ? source.vmid : undefined
  await waitFor(lan.clock, context, async () => {
    if ((await creationState(api, vmid)) === 'settled') return undefined
    // A restore from a backup takes the same lock.
    if ((await isCreatingVm(api, node, vmid, template)) || (await isTaskRunning(api, node, 'qmrestore', String(vmid))))
      return pending(`waiting for VM ${vmid}, which is already being created`)
    // The task may have finished between the two requests.
    const state = await creationState(api, vmid)
    if (state === 'settled') return undefined
    if (state === 'unfinished') throw leftover(step, `the creation of VM ${vmid} was interrupted`)
    throw new Problem({
      code: 'proxmox.vmid-taken',
      what: `ID ${vmid} is taken by a VM that the runner's token cannot see`,
      where: machine,
      remedy: 'A new plan lists the options.',
      next: 'plan',
      retry: 'later',
    })
  })
}

/** `settled` means that the ID is free, or belongs to a visible VM that has been created. */
async function creationState(api: ProxmoxApi, vmid: number): Promise<'settled' | 'unfinished' | 'hidden'> {
  const vm = await api.findVm(vmid)
  if (vm !== undefined) return isBeingCreated(vm) ? 'unfinished' : 'settled'
  return (await api.isTaken(vmid)) ? 'hidden' : 'settled'
}

function leftover({ machine, vmid, node, storage }: Step<'create-vm'>, what: string): Problem {
  return new Problem({
    code: 'proxmox.leftover',
    what,
    where: machine,
    remedy: `If no task is running for it, ${leftoverRemoval(vmid, node, storage)}.`,
    next: 'apply',
    retry: 'later',
  })
}

async function create(api: ProxmoxApi, step: Step<'create-vm'>, lan: Lan, context: ActionContext): Promise<void> {
  const { source, storage, vmid, machine, mark, pool } = step
  const common = { name: machine, description: mark, ...(pool === undefined ? {} : { pool }) }
  if (source.kind === 'image') {
    await api.change(
      'POST',
      `/nodes/${step.node}/qemu`,
      {
        vmid,
        ...common,
        ostype: 'l26',
        scsihw: 'virtio-scsi-single',
        scsi0: `${storage}:0,import-from=${source.storage}:import/${source.file},discard=on,iothread=1,ssd=1`,
        [step.passthrough === undefined ? 'ide2' : 'scsi1']: `${storage}:cloudinit`,
        // GPUs with a lot of memory need UEFI. Their driver modules are not signed for Secure Boot.
        ...(step.passthrough === undefined
          ? {}
          : { bios: 'ovmf', efidisk0: `${storage}:0,efitype=4m,pre-enrolled-keys=0` }),
        boot: 'order=scsi0',
        rng0: 'source=/dev/urandom',
        onboot: 1,
        ...(await settings(step, lan)),
      },
      taskOptions(lan, context),
    )
    return
  }
  const template = await api.findVm(source.vmid)
  if (template === undefined || !template.template)
    throw new Problem({
      code: 'proxmox.no-template',
      what: template === undefined ? `VM ${source.vmid} does not exist` : `VM ${source.vmid} is not a template`,
      where: machine,
      remedy: 'Set an existing template or an image in the spec. The token needs VM.Audit and VM.Clone on a template.',
      retry: 'later',
    })
  await api.change(
    'POST',
    `${vmPath(template)}/clone`,
    {
      newid: vmid,
      ...common,
      full: 1,
      storage,
      ...(template.node === step.node ? {} : { target: step.node }),
    },
    taskOptions(lan, context),
  )
}

/**
 * Proxmox VE 9 checks tag permissions before a new VM joins its pool, so tags need a second request. Ownership does not
 * depend on tags, and a datacenter may restrict them, so a denial does not fail the step.
 */
async function setTags(api: ProxmoxApi, vm: ProxmoxVm, lan: Lan, context: ActionContext): Promise<void> {
  const tags = ['slipway', lan.spec.name]
  const present = tagList(vm)
  if (vm.running || tags.every((tag) => present.includes(tag))) return
  try {
    // PUT is synchronous, so a denial arrives as a 403 and not as a failed task.
    await api.change(
      'PUT',
      `${vmPath(vm)}/config`,
      { tags: [...new Set([...present, ...tags])].join(';') },
      taskOptions(lan, context),
    )
  } catch (error) {
    if (!(error instanceof ProxmoxApiError) || error.status !== 403) throw error
    context.progress(`could not tag VM ${vm.vmid}; see the datacenter option user-tag-access. ${error.what}`)
  }
}

/** The single configuration change that turns a clone into the step's machine. */
async function cloneConfig(vm: ProxmoxVm, step: Step<'create-vm'>, lan: Lan): Promise<Record<string, unknown>> {
  const snippets = snippetRemoval(vm)
  // The template's `vcpus` would hide cores from the guest, and QEMU does not start if it exceeds them.
  const removed = [snippets?.delete ?? [], vm.config['vcpus'] === undefined ? [] : 'vcpus'].flat()
  return {
    ...(await settings(step, lan)),
    net0: networkDevice(step, String(vm.config['net0'])),
    ...snippets,
    ...(removed.length === 0 ? {} : { delete: removed.join(',') }),
    ...(hasCloudInitDrive(vm) ? {} : { [cloudInitKey(vm, step)]: `${step.storage}:cloudinit` }),
    onboot: 1,
  }
}

/**
 * The slot for the cloud-init drive. On q35 machines IDE is AHCI, which many cloud images have not initialized when
 * cloud-init searches for the drive.
 * @see https://github.com/Telmate/terraform-provider-proxmox/issues/973
 */
function cloudInitKey({ config }: ProxmoxVm, step: Step<'create-vm'>): 'ide2' | 'scsi1' {
  const isQ35 = step.passthrough !== undefined || /q35/.test(String(config['machine'])) || config['bios'] === 'ovmf'
  return isQ35 && config['scsi1'] === undefined ? 'scsi1' : 'ide2'
}

/** Settings shared by imported and cloned VMs: size, network and cloud-init. */
async function settings(step: Step<'create-vm'>, lan: Lan): Promise<Record<string, unknown>> {
  return {
    cores: step.cores,
    sockets: 1,
    memory: step.memoryMiB,
    balloon: 0,
    cpu: step.cpuType,
    ...(step.numa === true ? { numa: 1 } : {}),
    ...devices(step),
    // Some cloud kernels hang without a serial port.
    serial0: 'socket',
    vga: 'std',
    agent: 'enabled=1',
    net0: networkDevice(step),
    ipconfig0: addressConfig(step),
    ...(step.nameservers.length === 0 ? {} : { nameserver: step.nameservers.join(' ') }),
    ...(step.searchDomain === undefined ? {} : { searchdomain: step.searchDomain }),
    ciuser: step.user,
    sshkeys: sshKeysValue(step, (await lan.keys.site()).publicKey),
    // An upgrade at first boot would hold apt's lock for minutes.
    ciupgrade: 0,
  }
}

/** Options of a template's network device that the step decides. A model's name holds the MAC address. */
const REPLACED_OPTION =
  /^(?:model|macaddr|bridge|tag|trunks|link_down|virtio|e1000[\w-]*|rtl8139|vmxnet3|i8255\w+|ne2k_\w+|pcnet)(?:=|$)/

/** @param inherited - A clone's `net0`. Its other options, such as `mtu`, `firewall` and `queues`, stay unless the step sets them. */
function networkDevice({ mac, bridge, vlan, mtu, firewall }: Step<'create-vm'>, inherited = ''): string {
  const own = Object.entries({
    bridge,
    tag: vlan,
    mtu,
    firewall: firewall === undefined ? undefined : Number(firewall),
  }).filter(([, value]) => value !== undefined)
  const kept = inherited
    .split(',')
    .filter((option) => option.includes('=') && !REPLACED_OPTION.test(option))
    .filter((option) => !own.some(([name]) => option.startsWith(`${name}=`)))
  return [mac === undefined ? 'virtio' : `virtio=${mac}`, ...own.map((pair) => pair.join('=')), ...kept].join(',')
}

/** Passes devices through as PCI Express, which requires the q35 machine type. */
function devices({ passthrough }: Step<'create-vm'>): Record<string, unknown> {
  if (passthrough === undefined) return {}
  const entries = passthrough.map((mapping, at) => [`hostpci${at}`, `mapping=${mapping},pcie=1`])
  return { machine: 'q35', ...Object.fromEntries(entries) }
}

function addressConfig({ address, gateway }: Step<'create-vm'>): string {
  return `ip=${address},gw=${gateway}`
}

/**
 * A clone has the template's settings until one request replaces them all. A running VM counts as configured, because
 * new settings would need a restart.
 */
function isConfigured(vm: ProxmoxVm, step: Step<'create-vm'>): boolean {
  const { config, running } = vm
  const has = (key: string, word: string): boolean => {
    const value = config[key]
    return typeof value === 'string' && value.split(',').includes(word)
  }
  const networkMatches =
    addressConfig(step)
      .split(',')
      .every((word) => has('ipconfig0', word)) &&
    has('net0', `bridge=${step.bridge}`) &&
    (step.mtu === undefined || has('net0', `mtu=${step.mtu}`)) &&
    (step.firewall === undefined || has('net0', 'firewall=1') === step.firewall) &&
    (step.mac === undefined || String(config['net0']).toUpperCase().includes(step.mac)) &&
    (step.vlan === undefined ? !/,tag=/.test(String(config['net0'])) : has('net0', `tag=${step.vlan}`))
  return running || (networkMatches && config['ciuser'] === step.user && snippetRemoval(vm) === undefined)
}

function isComplete(vm: ProxmoxVm, step: Step<'create-vm'>): boolean {
  if (isBeingCreated(vm) || vm.lock === 'create' || vm.lock === 'clone') return false
  return isConfigured(vm, step) && (bootDisk(vm)?.sizeGiB ?? 0) >= step.diskGiB
}

function taskOptions(lan: Lan, context: ActionContext): Parameters<ProxmoxApi['change']>[3] {
  return {
    timeoutMs: context.deadline - monotonicNow(lan.clock),
    signal: context.signal,
    progress: (text) => context.progress(text),
  }
}
