import { STARTER_SHAPE } from '../../../templates/starters/cluster.ts'
import { describeSize, parseVirtualAddress, SHAPE_RULES, type ShapeOptions, shapeOf } from '../init/cluster-shape.ts'
import type { Dialog } from './dialog.ts'
import type { SetupOptions } from './options.ts'

export function chooseDistribution({ distribution }: SetupOptions, dialog: Dialog): Promise<string> {
  return dialog.select({
    message: 'Which Kubernetes distribution? This cannot be changed later (docs/reference/permanent-choices.md)',
    flag: '--distribution',
    given: distribution?.toLowerCase(),
    choices: { kubeadm: 'kubeadm: upstream Kubernetes', k3s: 'K3s: a single binary that needs less memory' },
    initial: 'kubeadm',
  })
}

/**
 * Offers a single control plane a virtual address. The default is none, because only the user knows which is unused.
 * @param isTaken - True for an address that is known to be in use.
 */
export async function chooseEndpoint(
  options: SetupOptions,
  dialog: Dialog,
  isTaken: (address: number) => boolean = () => false,
): Promise<string | undefined> {
  const answer = await dialog.text({
    message:
      'A virtual address for the API? It keeps kubeconfigs valid when the control plane is replaced, and can be added later',
    flag: '--endpoint',
    given: options.endpoint,
    initial: 'none',
    validate(text) {
      const address = parseVirtualAddress(text)
      if (address === undefined)
        return /^(?:none|no)?$/i.test(text) ? undefined : 'must be an unused IPv4 address, or none'
      return isTaken(address) ? 'must be unused, but a cluster, a Proxmox node or the gateway has it' : undefined
    },
  })
  return parseVirtualAddress(answer) === undefined ? undefined : answer
}

/** Asks for the number of VMs and their sizes. */
export async function chooseShape(options: SetupOptions, dialog: Dialog): Promise<ShapeOptions> {
  const ask = (key: keyof ShapeOptions, message: string, initial: string): Promise<string> =>
    dialog.text({ ...SHAPE_RULES[key], message, given: options[key], initial })
  const controlPlanes = await ask(
    'controlPlanes',
    'How many control planes? 1, or 3 to survive the loss of one',
    String(STARTER_SHAPE.controlPlanes),
  )
  const workers = await ask(
    'workers',
    'How many workers? With 0, the control planes run your pods',
    String(STARTER_SHAPE.workers),
  )
  const usual = shapeOf({ ...options, controlPlanes, workers })
  const controlPlaneSize = await ask(
    'controlPlaneSize',
    'How large is a control plane?',
    describeSize(usual.controlPlaneSize),
  )
  if (usual.workers === 0) return { controlPlanes, workers, controlPlaneSize }
  const workerSize = await ask('workerSize', 'How large is a worker?', describeSize(usual.workerSize))
  return { controlPlanes, workers, controlPlaneSize, workerSize }
}
