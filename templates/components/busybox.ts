/** Image for helper pods that only need a shell and basic tools. */
export const BUSYBOX = 'docker.io/library/busybox:1.37.0'
