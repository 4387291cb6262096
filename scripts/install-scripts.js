// Turns the package's install scripts "off" for `npm pack`, and "on" again afterwards. Only a checkout and an install
// from a git URL need them, and npm warns when it installs a tarball that has one.
import { readFileSync, writeFileSync } from 'node:fs'

const manifest = new URL('../package.json', import.meta.url)
const prefix = process.argv[2] === 'off' ? '_' : ''

// The keys are renamed and not deleted, so that the next pack also repairs the file after an interrupted one.
writeFileSync(manifest, readFileSync(manifest, 'utf8').replaceAll(/"_?(prepare|postinstall)":/g, `"${prefix}$1":`))
