import { execFileSync } from 'node:child_process'
import { types } from 'node:util'
import { expect, test } from 'vitest'
import { Bash, defineCommand } from '../../../sim/ssh/just-bash.ts'

test('the installed release is the one that is patched, and nobody has loaded it before', async () => {
  const guarded = defineCommand('guarded', async (_, { env }) => ({
    stdout: String(types.isProxy(env)),
    stderr: '',
    exitCode: 0,
  }))
  const { stdout } = await new Bash({ defenseInDepth: false, customCommands: [guarded] }).exec('guarded')
  expect(stdout).toBe(String(process.env['SLIPWAY_PLAIN_BASH'] === '1'))
})

test.each([
  `a=' x  y '; b=; printf '[%s]' $a "$a" $a"q" $b "$b" '' '$a' {1,2}"$b"`,
  `a=(1 '2 3'); set -- x 'y z'; printf '[%s]' $a "\${a[@]}" "p$@" $* $2 "\${#a[@]}" "\${none:-$1}"`,
  `for word in ab AB ab; do echo $word | grep -c ab; echo $word | grep -ci ab; done`,
  `f() { for n in 1 2 3; do case $n in 1) continue ;; esac; return $n; done; }; f; echo $?`,
])('the patched shell says what bash says to %s', async (script) => {
  const { stdout } = await new Bash({ defenseInDepth: false }).exec(script)
  expect(stdout).toBe(execFileSync('bash', ['--norc', '-c', script], { encoding: 'utf8' }))
})
