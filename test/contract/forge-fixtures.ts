import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { scaledClock } from '../../sim/clock.ts'
import type { SimForge } from '../../sim/forge.ts'
import type { Observe } from '../../sim/git/web-server.ts'
import { simGithub } from '../../sim/github/server.ts'
import { simGitlab } from '../../sim/gitlab/server.ts'
import { githubForge } from '../../src/forge/github/index.ts'
import { gitlabForge } from '../../src/forge/gitlab/index.ts'
import { localForge } from '../../src/forge/local/index.ts'
import { openWorkingCopy } from '../../src/forge/local/working-copy.ts'
import type { Forge, ForgeReader, RepoInfo } from '../../src/ports/forge.ts'
import type { ForgeDriver } from '../support/forge-driver.ts'
import { temporaryRepository } from '../unit/cli/console.ts'

/** The repository that every fixture has. */
export const FULL = 'home/lab'
export const FILES: Readonly<Record<string, string>> = {
  'clusters/home/cluster.yaml': 'kind: Cluster\n',
  'clusters/home/apps/a.yaml': 'a: ü\n',
  'README.md': '# lab\n',
  'slipway.policy.yaml': 'x: 1\n',
}

/** A hosted forge, with pull requests, users and keys. */
export interface HostedFixture<Driver extends ForgeDriver = SimForge> {
  readonly name: string
  readonly start: (
    observe?: Observe,
  ) => Promise<{ readonly sim: Driver; readonly forge: Forge; readonly connect: () => Forge }>
}

export const github: HostedFixture = {
  name: 'github',
  start: async (observe) => {
    const sim = await simGithub({ seed: 1, clock: scaledClock(100), ...(observe && { observe }) })
    const credentials = await sim.credentials()
    if (credentials.kind !== 'github') throw new Error('not GitHub')
    const connect = () =>
      githubForge({
        appId: String(credentials.appId),
        privateKey: credentials.privateKeyPem,
        webhookSecrets: [credentials.webhookSecret],
        apiUrl: credentials.apiUrl,
      })
    return { sim, forge: connect(), connect }
  },
}

export const gitlab: HostedFixture = {
  name: 'gitlab',
  start: async (observe) => {
    const sim = await simGitlab({ seed: 1, clock: scaledClock(100), ...(observe && { observe }) })
    const credentials = await sim.credentials()
    if (credentials.kind !== 'gitlab') throw new Error('not GitLab')
    const connect = () =>
      gitlabForge({
        url: credentials.url,
        token: credentials.token,
        webhookSecrets: [credentials.webhookSecret],
        sshKnownHosts: [sim.knownHosts.trim()],
      })
    return { sim, forge: connect(), connect }
  },
}

/** A repository to read from, and a way to commit to it. */
interface ReaderFixture extends AsyncDisposable {
  readonly forge: ForgeReader
  readonly repo: RepoInfo
  /** Commits on top of `main`, to a new branch if one is named. */
  commit(files: Readonly<Record<string, string>>, branch?: string): Promise<string>
}

export const hosted = ({ name, start }: HostedFixture<ForgeDriver>) => ({
  name,
  open: async (): Promise<ReaderFixture> => {
    const { sim, forge } = await start()
    await sim.createUser('ada')
    await sim.createRepo(FULL, FILES)
    await sim.grant(FULL, 'ada', 'write')
    return {
      forge,
      repo: (await forge.repositories()).find(({ fullName }) => fullName === FULL)!,
      commit: (files, branch = 'main') => sim.commit(FULL, { branch, author: 'ada', files }),
      [Symbol.asyncDispose]: async () => sim[Symbol.asyncDispose](),
    }
  },
})

const local = {
  name: 'local',
  open: async (): Promise<ReaderFixture> => {
    const place = temporaryRepository(`https://github.com/${FULL}.git`)
    const commit: ReaderFixture['commit'] = async (files, branch = 'main') => {
      if (branch !== 'main') place.git('checkout', '--quiet', '-b', branch)
      for (const [path, text] of Object.entries(files)) {
        mkdirSync(dirname(join(place.folder, path)), { recursive: true })
        writeFileSync(join(place.folder, path), text)
      }
      place.git('add', '--all')
      place.git('commit', '--quiet', '--message', 'change')
      const made = place.git('rev-parse', 'HEAD')
      if (branch !== 'main') place.git('checkout', '--quiet', 'main')
      return made
    }
    await commit(FILES)
    const forge = localForge(await openWorkingCopy(place.folder))
    const [repo] = await forge.repositories()
    return { forge, repo: repo!, commit, [Symbol.asyncDispose]: async () => place[Symbol.dispose]() }
  },
}

/** Every forge that implements `ForgeReader`. */
export const READABLE = [hosted(github), hosted(gitlab), local] as const
