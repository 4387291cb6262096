import { debianTree } from './trees.ts'

/** Let's Encrypt's ACME server for tests. */
export const pebble = debianTree('pebble', '2.4.0', ['pebble'])
