/** One thing that was looked at. */
export interface Finding {
  /** What it is about: `git`, `proxmox lab`, `host db-1`. */
  readonly about: string
  readonly state: 'fine' | 'warning' | 'problem' | 'not-looked-at'
  readonly what: string
  readonly remedy?: string
}
