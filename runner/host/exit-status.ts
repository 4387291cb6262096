/**
 * Exit statuses with which host scripts report specific failures. A script writes `exit "$EXIT_FENCED"`, and the loader
 * substitutes the number. Statuses that no single script uses together may share a number.
 */
export const EXIT = {
  /** The host's state has a format that this release cannot read. The format marker is on stderr. */
  UNKNOWN_FORMAT: 89,
  /** A newer run has taken over the host. */
  FENCED: 90,
  /** The host belongs to another cluster. */
  NOT_OWNED: 91,
  /** The status of timeout(1) when it has stopped its command. */
  TIMED_OUT: 124,

  /** cloud-init has not finished. */
  CLOUD_INIT_RUNNING: 3,
  /** cloud-init failed. The reason is on stderr. */
  CLOUD_INIT_FAILED: 4,

  /** No version of a package matches the recipe. */
  NO_VERSION: 93,
  /** A download does not match its published checksum. */
  CHECKSUM_MISMATCH: 95,
  /** apt would remove packages that the user installed. */
  REMOVES_OTHERS: 96,
  /** A package is missing and a repository's signing key has expired, even after downloading it again. */
  KEY_EXPIRED: 98,
  /** A repository's signing key has none of the pinned digests. */
  KEY_MISMATCH: 87,
  /** The recipe names another directory for containerd than the one that is in use. */
  RUNTIME_DIRECTORY: 88,

  /** Formatting or mounting a disk would destroy or hide existing data. Nothing was changed. */
  DISK_OCCUPIED: 95,
  /** The host does not see one of its additional disks. */
  NO_DISK: 96,

  /** A restore found a control plane, and the user has not agreed to overwrite it. */
  RESTORE_OCCUPIED: 92,
  /** The API endpoint did not respond without a control plane, which therefore serves it again. */
  ENDPOINT_UNSERVED: 97,
  /** No etcd container runs on the host. */
  NO_ETCD: 94,
  /** The node's certificates and configuration files are too large for a backup. */
  TOO_MANY_FILES: 95,
} as const
