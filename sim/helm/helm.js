#!/usr/bin/env node
import { enableCompileCache } from 'node:module'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

// Stripping types costs more than rendering any chart, and the runner does not pass on NODE_COMPILE_CACHE.
enableCompileCache(join(import.meta.dirname, '../../node_modules/.cache/compiled'))
const { helm } = await import('./command.ts')

const { output, error, code } = await helm(process.argv.slice(2), () => text(process.stdin))
process.stdout.write(output)
process.stderr.write(error)
process.exitCode = code
