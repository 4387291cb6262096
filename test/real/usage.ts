import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { CHROMIUM, launchBrowser } from '../integration/dashboard/browser.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import type { ComponentCluster } from './component-cluster.ts'
import { REPOSITORY } from './environment.ts'
import { missingPrograms } from './prerequisites.ts'

export const missingForUsage = existsSync(CHROMIUM) ? missingPrograms('tmux') : `needs ${CHROMIUM}`

const BUSYBOX = 'docker.io/library/busybox:1.35.0'
const SCREENSHOT = join(ARTIFACT_CACHE, 'dashboard.png')
const SECONDS = 60
/** The lab's nodes share two CPUs, so their load changes between samples. Their memory hardly does. */
const MEMORY_TOLERANCE_PERCENT = 2

/**
 * Checks `status --watch` and the dashboard against metrics-server and a crashing pod, which it removes again. Every
 * node must be up.
 * @param components - The components of the spec that the engine installs.
 */
export async function expectUsage(cluster: ComponentCluster, components: readonly string[]): Promise<void> {
  // Kubernetes calls a restarted pod ready until it exits again, and the dashboard lists it only after several restarts.
  await cluster.kubectl('run', 'crashing', `--image=${BUSYBOX}`, '--restart=Never', '--command', '--', 'false')
  await cluster.until('metrics of every node', () => memoryByNode(cluster), 2 * SECONDS)
  await checkWatch(cluster)
  await checkDashboard(cluster, components)
  await cluster.kubectl('delete', 'pod', 'crashing')
}

/** Each node's memory use in percent, according to `kubectl top`. */
async function memoryByNode(cluster: ComponentCluster): Promise<ReadonlyMap<string, number>> {
  const top = await cluster.kubectl('top', 'nodes', '--no-headers')
  expect(top).not.toContain('<unknown>')
  return new Map(top.split('\n').map((row) => [row.split(' ')[0]!, Number(/(\d+)%\s*$/.exec(row)?.[1])]))
}

function expectMemory(text: string, row: RegExp, percent: number): void {
  expect(text).toMatch(row)
  expect(Math.abs(Number(row.exec(text)?.[1]) - percent)).toBeLessThanOrEqual(MEMORY_TOLERANCE_PERCENT)
}

async function checkWatch(cluster: ComponentCluster): Promise<void> {
  const tmux = (command: string): Promise<string> =>
    cluster.checkout.run(`tmux -u -f /dev/null -S "$HOME/tmux" ${command}`)
  await tmux(`new-session -d -x 150 -y 70 'slipway status home --watch; read -r _'`)
  let screen = ''
  try {
    await cluster.until(
      'usage in status --watch',
      async () => {
        screen = await tmux('capture-pane -p')
        for (const [node, memory] of await memoryByNode(cluster))
          expectMemory(screen, new RegExp(`${node} +Ready .* \\d+% +[█░]+ (\\d+)%`), memory)
        expect(screen).toMatch(/default +crashing .*(Error|CrashLoopBackOff)/)
      },
      SECONDS,
    )
  } finally {
    console.log(screen)
    await tmux('kill-server')
  }
}

async function checkDashboard(cluster: ComponentCluster, components: readonly string[]): Promise<void> {
  const { forge, dashboardUrl } = cluster.site
  await using browser = await launchBrowser()
  const page = await browser.newPage({ viewport: { width: 1100, height: 900 } })
  await page.goto(dashboardUrl, { waitUntil: 'commit' })
  await page.getByRole('link', { name: 'home', exact: true }).first().click()
  await page.getByRole('heading', { name: 'Nodes' }).waitFor()

  // The runner would upload facts by itself within ten minutes.
  const merged = (await forge.pulls(REPOSITORY)).filter(({ state }) => state === 'merged')
  await forge.comment(REPOSITORY, Math.max(...merged.map(({ number }) => number)), 'ada', '/slipway plan home')
  try {
    await cluster.until(
      'health on the dashboard',
      async () => {
        await page.reload()
        expect(await rowOf(page, 'Unhealthy pods', 'default/crashing')).toMatch(/Error|CrashLoopBackOff/)
      },
      SECONDS,
    )
    for (const [node, memory] of await memoryByNode(cluster))
      expectMemory(await rowOf(page, 'Nodes', node), /CPU \d+%, memory (\d+)%/, memory)
    for (const name of [...components, 'flannel'])
      expect({ name, row: await rowOf(page, 'Components', name) }).toEqual({
        name,
        row: expect.stringContaining('healthy'),
      })
    expect(await rowOf(page, 'Apps', 'hello DaemonSet in hello')).toContain('healthy')
  } finally {
    await page.screenshot({ path: SCREENSHOT, fullPage: true })
    console.log(`The cluster's page: ${SCREENSHOT}`)
  }
}

/** The text of a table row, or nothing if the section has no such row. */
async function rowOf(page: Page, section: string, name: string): Promise<string> {
  const rows = page
    .locator('section', { has: page.getByRole('heading', { name: section, exact: true }) })
    .locator('tr', { has: page.getByRole('rowheader', { name, exact: true }) })
  return (await rows.allInnerTexts()).join('\n')
}
