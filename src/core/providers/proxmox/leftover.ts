/**
 * How to remove what a crash during a VM's creation leaves: a locked, empty configuration outside the pool, and volumes that
 * it does not list. No token can unlock a VM. `--destroy-unreferenced-disks` would delete volumes on every storage.
 */
export function leftoverRemoval(vmid: number, node: string, storage: string): string {
  return `run \`qm unlock ${vmid} && qm destroy ${vmid}\` as root on ${node}, and delete the volumes that \`pvesm list ${storage} --vmid ${vmid}\` still shows with \`pvesm free\``
}
