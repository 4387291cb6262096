import { spawnSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { scriptText, shellQuoted } from '../../../../runner/clients/shell.ts'

const bash = (text: string) => spawnSync('bash', ['--norc', '-s'], { input: text, encoding: 'utf8' })

describe('a script for bash -s', () => {
  test.each([`it's`, '$(id)', '`id`', 'a\nb', '\\', '"', '!x', '', ' two  spaces ', '-n', 'ümlaut \u{1F680}'])(
    'passes the parameter %j unchanged',
    (value) => {
      expect(bash(scriptText('printf "%s|" "$VALUE"', { VALUE: value })).stdout).toBe(`${value}|`)
    },
  )

  test('keeps commands from consuming the rest of the script', () => {
    expect(bash(scriptText('cat\necho after', {})).stdout).toBe('after\n')
  })

  test("exits with the script's status", () => {
    expect(bash(scriptText('exit 42', {})).status).toBe(42)
    expect(bash(scriptText('false', {})).status).toBe(1)
  })

  test('rejects unsafe parameter names and values', () => {
    expect(() => scriptText('true', { 'A;id': 'x' })).toThrow(TypeError)
    expect(() => shellQuoted('a\0b')).toThrow(TypeError)
  })
})
