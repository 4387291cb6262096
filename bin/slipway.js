#!/usr/bin/env node
// The launcher. It must parse on old versions of Node, so it is plain CommonJS.
const { existsSync, lstatSync, mkdirSync } = require('node:fs')
const path = require('node:path')

const REQUIRED_NODE = 24
const BUNDLE = '../dist/main.js'
const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT']

if (Number.parseInt(process.versions.node, 10) >= REQUIRED_NODE) void run()
else relaunch()

async function run() {
  // If the parent launcher is killed, no runner may keep working unsupervised.
  if (process.channel) {
    process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'))
    process.once('exit', (status) => process.connected && process.send(status, () => undefined))
    process.channel.unref()
  }
  enableCompileCache()
  // A checkout always runs its sources, never a dist/ that may be stale. The package has no sources.
  const isCheckout = existsSync(path.join(__dirname, '../src/cli/main.ts'))
  const { main } = await (isCheckout ? import('../src/cli/main.ts') : import(BUNDLE))
  process.exitCode = await main(process.argv.slice(2))
}

/** Runs this file again with the Node runtime that npm installed as an optional dependency. */
function relaunch() {
  const runtime = findRuntime()
  if (runtime === undefined) {
    process.stderr.write(
      `slipway needs Node ${REQUIRED_NODE} or newer, but this is ${process.version}.\n` +
        'Upgrade Node or, on Linux x64 and arm64, reinstall Slipway without --omit=optional.\n',
    )
    process.exit(1)
  }
  const forward = (signal) => child.kill(signal)
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward)
  const child = require('node:child_process').spawn(runtime, [__filename, ...process.argv.slice(2)], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  })
  child.on('error', (error) => {
    process.stderr.write(`slipway cannot start ${runtime}: ${error.message}. Install Node ${REQUIRED_NODE} or newer.\n`)
    process.exit(1)
  })
  // Ctrl-C reaches the child twice. The forwarded copy can kill it after its work is done, when Node has no handlers left.
  let finished
  child.on('message', (status) => (finished = status))
  child.on('close', (status, signal) => {
    process.exitCode = finished ?? status ?? 1
    for (const forwarded of FORWARDED_SIGNALS) process.off(forwarded, forward)
    if (signal && finished === undefined) process.kill(process.pid, signal)
  })
}

/** Uses module resolution, because npm may hoist the runtime out of this package. */
function findRuntime() {
  try {
    const name = `node-${process.platform}-${process.arch}`
    const { version } = require(`${name}/package.json`)
    return Number.parseInt(version, 10) >= REQUIRED_NODE ? require.resolve(`${name}/bin/node`) : undefined
  } catch {
    return undefined
  }
}

/** Node executes what is in the cache, so it is used only if no other user can write to it. */
function enableCompileCache() {
  const { XDG_CACHE_HOME, HOME } = process.env
  const caches = XDG_CACHE_HOME || (HOME && path.join(HOME, '.cache'))
  if (!caches) return
  const directory = path.join(caches, 'slipway')
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    const stats = lstatSync(directory)
    if (stats.isDirectory() && stats.uid === process.getuid() && (stats.mode & 0o022) === 0)
      require('node:module').enableCompileCache(path.join(directory, 'compiled'))
  } catch {
    // The home directory is read-only: start without a cache.
  }
}
