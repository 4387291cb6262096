import { expect, test } from 'vitest'
import { home, parse } from './home.ts'

const HOST_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'
const box = (name: string, gpus: string): string =>
  `    - { name: ${name}, role: worker, host: 10.4.0.${name.length + 50}, hostKey: '${HOST_KEY}', gpus: ${gpus} }\n`
const withBoxes = (boxes: readonly string[], components = 'gpu-operator: {}'): string =>
  home(['  gitops:', `${boxes.join('')}  components: { ${components} }\n  gitops:`])
const said = (text: string) => parse(text).problems.map(({ code, what }) => `${code} ${what}`)

test('machines with GPUs can be planned, each sharing them in its own way', () => {
  const { problems, spec } = parse(
    withBoxes([
      box('a', '{ nvidia: all, sharing: { timeSlicing: 4 } }'),
      box('bb', '{ nvidia: 2, driver: none, driverBranch: latest }'),
    ]),
  )
  expect(problems).toEqual([])
  expect(spec?.machines.at(-1)?.gpus).toMatchObject({ count: 2, driver: 'none' })
})

test.each([
  ['GPUs that nobody hands out', withBoxes([box('a', '{ nvidia: all }')], ''), 'nothing hands them to pods'],
  ['an operator without GPUs', withBoxes([]), 'no machine has GPUs'],
  [
    'a driver that nobody has',
    withBoxes([box('a', "{ nvidia: all, driverBranch: '470' }")]),
    'no container of driver branch 470',
  ],
  [
    'two drivers',
    withBoxes([box('a', "{ nvidia: all, driverBranch: '580' }"), box('bb', '{ nvidia: all }')]),
    'the GPU operator has one driver for all',
  ],
  [
    'a VM with Debian',
    home(
      ['disk: 40GiB }', 'disk: 40GiB, passthrough: [gpu], gpus: { nvidia: all } }'],
      ['  gitops:', '  components: { gpu-operator: {} }\n  gitops:'],
    ),
    'NVIDIA has no driver for the GPU operator on Debian',
  ],
])('%s are refused', (_name, text, what) => {
  expect(said(text)).toEqual([expect.stringContaining(what)])
})

test('two words for one branch are one driver', () => {
  const boxes = [box('a', "{ nvidia: all, driverBranch: '595' }"), box('bb', '{ nvidia: all }')]
  expect(said(withBoxes(boxes))).toEqual([])
})
