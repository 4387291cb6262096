/**
 * - `connectionResetBefore`: the connection drops before the command starts (matches the command).
 * - `connectionResetAfter`: the command runs, but its result never arrives.
 * - `noAnswer`: a new connection is accepted and then hangs.
 * - `slowBoot`: this boot takes ten times as long (matches the host name).
 * - `aptLock`: another process holds the apt lock for 30 simulated seconds, starting just before this apt command.
 * - `diskFull`: writes fail while this command runs.
 * - `hostKeyChanged`: the host has a different key after this boot (matches the host name).
 * - `rebootDuring`: the host reboots while this command runs, before it takes effect.
 * - `imageAway`: no registry has the image being pulled (matches the image name).
 * - `podCrashes`: a static pod exits as soon as it starts (matches its manifest).
 * - `exitSignal`: the command runs and is then killed with SIGKILL instead of exiting.
 */
export type HostFault =
  | 'connectionResetBefore'
  | 'connectionResetAfter'
  | 'noAnswer'
  | 'slowBoot'
  | 'aptLock'
  | 'diskFull'
  | 'hostKeyChanged'
  | 'rebootDuring'
  | 'imageAway'
  | 'podCrashes'
  | 'exitSignal'
