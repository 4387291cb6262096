import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { stripVTControlCharacters } from 'node:util'
import { expect, onTestFinished, vi } from 'vitest'

export const WAIT = { timeout: 120_000, interval: 50 }

/** Runs a command line in a pseudo-terminal. */
export function openTerminal(line: string, cwd: string, env: NodeJS.ProcessEnv) {
  const child = spawn('script', ['-qefc', `stty cols 200 rows 60; ${line}`, '/dev/null'], { cwd, env })
  const exited = once(child, 'exit').then(([status]) => status as number)
  onTestFinished(() => void child.kill())
  let raw = ''
  child.stdout.on('data', (data: Buffer) => (raw += data.toString()))
  const screen = (): string => stripVTControlCharacters(raw).replaceAll('\r', '')
  const shows = (text: string | RegExp) => vi.waitFor(() => expect(screen()).toMatch(text), WAIT)
  return {
    exited,
    screen,
    shows,
    async answer(prompt: string, keys = '\r') {
      await shows(prompt)
      child.stdin.write(keys)
    },
  }
}
