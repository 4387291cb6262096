#!/usr/bin/env node
import { enableCompileCache } from 'node:module'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

// Taking the types out of what follows costs more than any chart, and the runner passes no variable on that would spare it.
enableCompileCache(join(import.meta.dirname, '../../node_modules/.cache/compiled'))
const { helm } = await import('./command.ts')

const { output, error, code } = await helm(process.argv.slice(2), () => text(process.stdin))
process.stdout.write(output)
process.stderr.write(error)
process.exitCode = code
