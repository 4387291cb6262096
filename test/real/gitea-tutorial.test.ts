import { expect, test, vi } from 'vitest'
import { firstTutorial, firstTutorialPage } from '../support/first-tutorial-page.ts'
import { followFirstTutorial, REPOSITORY, WAIT } from './first-tutorial.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts() ?? missingPrograms('gitea')

test(
  'the installed package follows the first tutorial on Gitea to three Ready nodes, and rotates the deploy key',
  skipWithout(missing),
  async () => {
    const rotateCommand = /comment `(\/slipway .+?)`/.exec(firstTutorialPage)![1]
    await using homelab = await followFirstTutorial({ kubernetes: ['1.36.3'] })
    const { api, comment, kubectl, shell, url } = homelab

    // Rotate the deploy key
    const deployKeys = async () =>
      (await api<{ title: string; fingerprint: string; read_only: boolean }[]>('GET', `${REPOSITORY}/keys`)).filter(
        ({ title }) => title.includes('home'),
      )
    const [old, ...others] = await deployKeys()
    expect(others).toEqual([])
    const since = new Date().toISOString()
    await api('POST', `${REPOSITORY}/issues/1/comments`, { body: rotateCommand })
    console.log(await comment(1, /deploy key rotated/))
    await shell(firstTutorial.keyStatus)
    const keys = await deployKeys()
    expect(keys).toMatchObject([{ read_only: true }])
    expect(keys[0]!.fingerprint).not.toBe(old!.fingerprint)

    const { commit } = await api<{ commit: { sha: string } }>('POST', `${REPOSITORY}/contents/NOTES.md`, {
      content: btoa('Pushed after the rotation.\n'),
    })
    const flux = '-n flux-system get gitrepository,kustomization flux-system'
    await vi.waitFor(
      async () => expect(await kubectl(flux)).toMatch(new RegExp(`Applied revision: \\S*${commit.sha}`)),
      WAIT,
    )
    const log = (await kubectl(`-n flux-system logs deployment/source-controller --since-time=${since}`))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { level: string; msg: string })
    const fetches = log.filter(({ msg }) => /^(no changes since|stored artifact)/.test(msg))
    const errors = log.filter(({ level }) => level === 'error')
    console.log(
      `$ kubectl ${flux}\n${await kubectl(flux)}${fetches.length} fetches since the comment, ${errors.length} errors`,
    )
    expect(errors).toEqual([])
    expect(fetches.length).toBeGreaterThan(1)
    expect(await kubectl('-n flux-system get gitrepository flux-system -o jsonpath={.spec.url}')).toBe(url)

    await homelab.stopUp()
  },
)
