import type { MachineDisk } from '../machine.ts'
import type { Entry } from './disk.ts'

/** What a disk was formatted with. It survives a power cycle. */
interface Content {
  /** As `blkid` reports it: `ext4`, `gpt`; `raw` for unrecognized data. */
  readonly type: string
  readonly uuid: string
  gib: number
  /** The root directory, if the content is a file system. */
  readonly files?: Entry
}

/** An additional disk as the host sees it. */
export interface BlockDevice {
  /** `sdb` */
  readonly name: string
  disk: MachineDisk
  content?: Content
  /** The mount point, and the directory that the mount hides. */
  mounted?: { readonly path: string; readonly below: Entry }
}
