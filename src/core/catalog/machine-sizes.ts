/** kubeadm's preflight checks need 2 CPUs (NumCPU) and 1700 MB (Mem) on control planes. */
export const MIN_CONTROL_PLANE = { cores: 2, memoryMiB: 2048 }
export const MIN_WORKER = { cores: 1, memoryMiB: 1024 }
/** Room for the OS, images and logs. The kubelet evicts pods when only 10 to 15 % of the disk is free. */
export const MIN_DISK_GIB = 20
