import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export const firstTutorialPage = readFileSync(
  join(import.meta.dirname, '../../docs/tutorials/first-cluster.md'),
  'utf8',
)

const blocks = [...firstTutorialPage.matchAll(/^ *```sh\n(.*?)^ *```/gms)].map(([, block = '']) => block.trim())

function blockWith(words: string): string {
  const block = blocks.find((one) => one.includes(words))
  if (block === undefined) throw new Error(`No shell block of the first tutorial has "${words}".`)
  return block
}

/** The shell blocks of the first tutorial, as written. */
export const firstTutorial = {
  install: blockWith('npm install'),
  clone: (url: string) => blockWith('git clone').replace(/git@\S+/, url),
  setup: blockWith('slipway setup'),
  pushAndStart: blockWith('slipway up'),
  inspect: blockWith('slipway verify'),
  keyStatus: blockWith('slipway keys status'),
}
