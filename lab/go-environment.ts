/**
 * GOGC for the Kubernetes binaries. Lab machines have spare memory but share their CPUs, so garbage is collected a
 * quarter as often. @see https://go.dev/doc/gc-guide
 */
export const GOGC = '400'
