import { stripVTControlCharacters } from 'node:util'
import { afterEach, expect, test, vi } from 'vitest'
import { parseOptions } from '../../../tour/options.ts'
import { commentLines } from '../../../tour/comment.ts'
import { openScreen } from '../../../tour/screen.ts'

const COMMENT = `<!-- slipway:plan -->
### \`home\`: a new cluster of 3 machines, nothing is destroyed

| machine | change | impact |
|---|---|---|
| \`cp-1\` | new on pve1: 2 cores, 4 GiB, 40 GiB disk | join |
| the cluster | flannel installed; read-only deploy key, generated on the LAN; Flux installed | |

<details><summary>21 steps, up to 3 at once</summary>

1. one
</details>

<details><summary>Why this order</summary>

Steps that need nothing from each other run side by side.
</details>

---

**Next:** comment \`/slipway apply\` to run it, since merging alone is not enough for \`slipway.policy.yaml\`.
`

/** The output on a terminal of this width. */
function shownAt(columns: number, isTTY: boolean, lines: readonly string[]): string {
  let text = ''
  const screen = openScreen({ isTTY, columns, write: (part: string) => (text += part) }, false)
  screen.quote('comment by Slipway on #1', lines)
  return text
}

test('a comment fits a narrow terminal, and long cells stay in their column', () => {
  expect(shownAt(60, false, commentLines(COMMENT))).toBe(`  ┌ comment by Slipway on #1
  │ home: a new cluster of 3 machines, nothing is destroyed
  │
  │ cp-1         join  new on pve1: 2 cores, 4 GiB, 40 GiB
  │                    disk
  │ the cluster        flannel installed; read-only deploy
  │                    key, generated on the LAN; Flux
  │                    installed
  │
  │ ▸ 21 steps, up to 3 at once
  │ ▸ Why this order
  │
  │ Next: comment /slipway apply to run it, since merging
  │ alone is not enough for slipway.policy.yaml.
  └
`)
})

afterEach(() => void vi.unstubAllEnvs())

test('colors do not change the text', () => {
  vi.stubEnv('TERM', 'xterm')
  vi.stubEnv('NO_COLOR', undefined)
  const coloured = shownAt(60, true, commentLines(COMMENT))
  expect(coloured).toContain('\u001B[33m')
  expect(stripVTControlCharacters(coloured)).toBe(shownAt(60, false, commentLines(COMMENT)))
})

test('a collapsed section can be expanded', () => {
  expect(commentLines(COMMENT, 'Why this order')).toContain('Steps that need nothing from each other run side by side.')
})

test('an invalid option is named in the error', () => {
  expect(() => parseOptions(['--forge', 'bitbucket'])).toThrow('--forge bitbucket: must be github or gitlab')
  expect(() => parseOptions(['--port', '70000'])).toThrow('--port 70000')
  expect(() => parseOptions(['--kepe'])).toThrow('--kepe')
  expect(parseOptions(['--engine', 'fleet', '--keep'])).toMatchObject({
    forge: 'github',
    engine: 'fleet',
    keep: true,
    port: 0,
  })
})
