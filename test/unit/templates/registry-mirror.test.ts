import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { HostRecipe } from '../../../src/core/model/steps/host.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import { homeSpec, k3sOf } from '../core/plan-spec.ts'

const content = ({ files }: HostRecipe, suffix: string): string =>
  files.find(({ path }) => path.endsWith(suffix))?.content ?? ''

const kubeadm = (kind: 'containerd' | 'crio') => ({ ...homeSpec().kubernetes, runtime: { kind } })

/** Each runtime with the URL below which it requests `library/nginx`, by the rules of its own source. */
const RUNTIMES = {
  // parseHostConfig in core/remotes/docker/config/hosts.go
  containerd: {
    kubernetes: kubeadm('containerd'),
    apiRoot(recipe: HostRecipe): string {
      const text = content(recipe, 'docker.io/hosts.toml')
      const url = (/\[host\."(.*)"\]/.exec(text)?.[1] ?? '').replace(/\/$/, '')
      return url.endsWith('/v2') || text.includes('override_path = true') ? url : `${url}/v2`
    },
  },
  // containers-registries.conf(5): the location replaces the prefix of an image's name
  crio: {
    kubernetes: kubeadm('crio'),
    apiRoot(recipe: HostRecipe): string {
      const text = content(recipe, 'registries.conf.d/50-slipway.conf')
      const [, host, prefix] = /mirror\]\]\nlocation = "([^/"]*)(.*)"/.exec(text) ?? []
      return `https://${host}/v2${prefix}`
    },
  },
  // normalizeEndpointAddress in pkg/agent/containerd/config.go
  k3s: {
    kubernetes: k3sOf('1.36.4'),
    apiRoot(recipe: HostRecipe): string {
      const { origin, pathname } = new URL(parse(content(recipe, 'registries.yaml')).mirrors['docker.io'].endpoint[0])
      return `${origin}${pathname === '/' ? '/v2' : pathname.replace(/\/$/, '')}`
    },
  },
}

function machines(kubernetes: BuiltSpec['kubernetes'], path: string) {
  const mirrors = { ...homeSpec().mirrors, containerImages: { 'docker.io': `https://harbor.example${path}` } }
  return machinesOf(homeSpec({ kubernetes, mirrors }))
}

describe.each(Object.entries(RUNTIMES))('a registry mirror with %s', (name, runtime) => {
  test.each([
    ['', '/v2'],
    ['/', '/v2'],
    ['/v2', '/v2'],
    ['/v2/hub', '/v2/hub'],
    ['/v2/hub/', '/v2/hub'],
    ['/hub', '/v2/hub'],
    ['/team/hub/', '/v2/team/hub'],
    ...(name === 'crio' ? [] : [['/repository/hub/v2', '/repository/hub/v2']]),
  ])('at "%s" is requested below %s', (path, root) => {
    expect(runtime.apiRoot(machines(runtime.kubernetes, path).recipes['w-1']!)).toBe(`https://harbor.example${root}`)
  })

  test('is a pending host fix only where the path was misread', () => {
    const isPending = (path: string): boolean =>
      machines(runtime.kubernetes, path)
        .earlierRecipes('w-1')
        .some(({ pendingFixes }) => pendingFixes.includes('correct the path of a registry mirror'))
    const misread = { containerd: ['/v2/hub', '/hub'], crio: ['/v2/hub'], k3s: ['/hub'] }[name]
    expect(['', '/', '/v2/hub', '/hub'].filter(isPending)).toEqual(misread)
  })
})
