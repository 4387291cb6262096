import { expect, test, vi } from 'vitest'
import { applyCluster, type ApplyUi } from '../../../../runner/workflows/apply/apply-cluster.ts'
import { MIRROR_ADDRESS } from '../../../../sim/lan-world/lan-world.ts'
import { vmSite } from '../vm-site.ts'

test('`slipway apply` goes on only if allow.mirrors lists every mirror', async () => {
  await using site = await vmSite()
  const confirm = vi.fn<() => Promise<boolean>>(async () => false)
  const ui = { planned: () => undefined, allowed: async () => undefined, confirm } as unknown as ApplyUi
  const allow = {
    hosts: ['10.4.0.0/24'],
    nodes: ['pve1'],
    steps: 'all' as const,
    vmids: ['400-499'],
    storages: ['local', 'local-lvm'],
    bridges: ['vmbr0'],
  }
  const apply = (mirrors: string[]) =>
    applyCluster(
      {
        config: { ...site.config, clusters: ['home'], allow: { ...site.config.allow, ...allow, mirrors } },
        spec: site.spec,
        dryRun: false,
        limit: undefined,
        deployKeyPage: '',
        collisions: async () => [],
        signal: new AbortController().signal,
      },
      ui,
    )
  expect(await apply([`http://${MIRROR_ADDRESS}/github.com`])).toMatchObject({
    outcome: 'denied',
    problems: [
      { code: 'runner.denied', what: expect.stringContaining('(`mirrors.charts`) is not in `allow.mirrors`') },
    ],
  })
  expect(confirm).not.toHaveBeenCalled()
  expect(await apply([`http://${MIRROR_ADDRESS}`])).toEqual({ outcome: 'declined' })
})
