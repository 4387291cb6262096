import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'

export const { DISK_OCCUPIED: OCCUPIED, NO_DISK } = EXIT

export const MOUNTED_DISKS = shellScript('host/scripts/mounted-disks.sh')
export const MOUNT = shellScript('host/scripts/mount-disks.sh')
