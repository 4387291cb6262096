import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const lab = (...parameters: readonly string[]) =>
  spawnSync(process.execPath, ['lab/main.ts', ...parameters], { encoding: 'utf8' })

test('the documentation lists exactly the commands of the lab', () => {
  const page = readFileSync('lab/README.md', 'utf8')
  const { stdout, status } = lab()
  expect(status).toBe(0)
  const known = [...stdout.matchAll(/^  ([a-z]+)(?:.*?, ([a-z]+) NAME)?/gm)].flatMap(([, one, other]) => [
    one,
    other ?? one,
  ])
  for (const [, named] of page.matchAll(/npm run lab -- ([a-z]+)/g)) expect(known).toContain(named)
  for (const command of known) expect(page).toMatch(new RegExp(`(lab -- |\`)${command}\\b`))
  expect(lab('dance')).toMatchObject({ status: 2, stdout })
})
