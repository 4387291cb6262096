import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import type { Remote } from '../runner/clients/remote.ts'
import { volumeHosts } from '../test/support/volume-hosts.ts'
import { moveCluster } from '../test/unit/runner/volumes/move-cluster.ts'
import { goal, median } from './measure.ts'

const LARGE_MIB = Number(process.env['SLIPWAY_MOVE_MIB'] ?? 2_000)
const ROUNDS = 3
const GOAL_RATIO = 0.7
/** The garbage collector alone makes the peaks differ by this much. */
const SAME_MEMORY_RATIO = 1.2
const SAMPLE_MS = 20
const MIB = 2 ** 20

/** The step `move-volume` with real sshd and tar, and the Kubernetes API in memory. */
export async function benchMove(): Promise<void> {
  console.log('move a volume against `ssh a tar | ssh b tar`')
  if (process.getuid?.() !== 0) return console.log('  skipped: needs root')
  const [small, large] = [await measure(Math.ceil(LARGE_MIB / 10)), await measure(LARGE_MIB)]
  const rate = (ms: number): string => `${((LARGE_MIB * 1_000) / ms).toFixed(0)} MiB/s`
  console.log(`  ${LARGE_MIB} MiB with ssh: ${rate(large.sshMs)}`)
  for (const [label, ms] of [
    ['the copy', large.copyMs],
    ['the whole step, with sync and checksums', large.stepMs],
  ] as const) {
    const ratio = large.sshMs / ms
    console.log(`  ${label}: ${rate(ms)}, ${ratio.toFixed(2)} × ${goal(`at least ${GOAL_RATIO}`, ratio >= GOAL_RATIO)}`)
  }
  const growth = large.peakMiB / small.peakMiB
  console.log(
    `  peak memory: ${small.peakMiB.toFixed(0)} MiB, and ${large.peakMiB.toFixed(0)} MiB at ten times the size ${goal(`at most ${SAME_MEMORY_RATIO} ×`, growth <= SAME_MEMORY_RATIO)}`,
  )
}

/** Medians of alternating rounds. */
async function measure(mib: number): Promise<Record<'sshMs' | 'copyMs' | 'stepMs' | 'peakMiB', number>> {
  await using hosts = await volumeHosts()
  const { path } = moveCluster()
  const [source, copy] = [hosts.local('w-1', path), hosts.local('w-2', path)]
  mkdirSync(source, { recursive: true })
  execFileSync('sh', ['-c', `head -c ${mib}M /dev/urandom | split -b 4M; sync -f .`], { cwd: source })
  const ssh = (node: string): string =>
    `ssh -F none -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -i ${hosts.identityFile} -p ${hosts.targetOf(node).port} root@127.0.0.1`
  const byHand = `${ssh('w-1')} tar -cC ${path} . | ${ssh('w-2')} 'mkdir -p ${path} && tar -xC ${path}'`
  const [sshMs, copyMs, stepMs, peaks]: [number[], number[], number[], number[]] = [[], [], [], []]
  const timed = async (into: number[], work: () => Promise<unknown>): Promise<void> => {
    const start = performance.now()
    await work()
    into.push(performance.now() - start)
  }
  const pipe: Remote['pipe'] = (...ends) => timed(copyMs, () => hosts.remote.pipe(...ends))
  for (let round = 0; round < ROUNDS; round++) {
    await timed(sshMs, () => promisify(execFile)('bash', ['-o', 'pipefail', '-c', byHand]))
    rmSync(dirname(copy), { recursive: true })
    const cluster = moveCluster({ targetOf: hosts.targetOf, remote: { ...hosts.remote, pipe } })
    let peak = 0
    const sampler = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), SAMPLE_MS)
    await timed(stepMs, () => cluster.move()).finally(() => clearInterval(sampler))
    peaks.push(peak / MIB)
    rmSync(dirname(copy), { recursive: true })
  }
  return { sshMs: median(sshMs), copyMs: median(copyMs), stepMs: median(stepMs), peakMiB: median(peaks) }
}
