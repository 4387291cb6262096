import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parse } from 'yaml'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { homeSpec, k3sOf } from '../core/plan-spec.ts'

const UPSTREAM = 'nameserver 192.0.2.1\noptions edns0\n'

describe.each([
  ['kubeadm', homeSpec(), 'kubelet.service', '60-settings.conf', 'resolvConf'],
  ['K3s', homeSpec({ kubernetes: k3sOf('1.36.3') }), 'k3s-agent.service', 'k3s/config.yaml', 'resolv-conf'],
])("the resolver configuration of pods on %s's VMs", (_, spec, unit, settings, field) => {
  test.each([
    ['a plain resolv.conf', { '/etc/resolv.conf': `domain home.test\n${UPSTREAM}search home.test\n` }],
    [
      'systemd-resolved',
      {
        '/etc/resolv.conf': 'nameserver 127.0.0.53\nsearch home.test\n',
        '/run/systemd/resolve/resolv.conf': `${UPSTREAM}search home.test\n`,
      },
    ],
  ])("has the host's DNS servers and no search domain, with %s", (_name, hostFiles) => {
    const root = mkdtempSync(join(tmpdir(), 'slipway-dns-'))
    onTestFinished(() => rmSync(root, { recursive: true }))
    mkdirSync(join(root, 'run'))
    for (const [path, text] of Object.entries(hostFiles)) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), text)
    }
    const { files } = blueprint(spec).recipes['w-1']!
    const content = (end: string): string => files.find(({ path }) => path.endsWith(end))?.content ?? ''
    const script = /^ExecStartPre=\/bin\/sh (\S+)$/m.exec(content(`/${unit}.d/slipway-dns.conf`))?.[1] ?? 'none'
    execFileSync('sh', { input: content(script).replaceAll(/\/(etc|run)\//g, `${root}$&`) })
    expect(readFileSync(join(root, parse(content(settings))[field]), 'utf8')).toBe(UPSTREAM)
  })

  test("is the host's own if the spec sets `searchDomain`, and on a node that awaits the fix", () => {
    const providers = Object.entries(spec.providers).map(([name, one]) => [name, { ...one, searchDomain: 'lan.test' }])
    const chosen: BuiltSpec = { ...spec, providers: Object.fromEntries(providers) }
    const recipe = blueprint(chosen).recipes['w-1']
    expect(JSON.stringify(recipe)).not.toContain('resolv')
    const [waiting, own] = [spec, chosen].map((one) => blueprint(one).earlierRecipes('w-1').at(-1)!.recipe)
    expect(waiting).toEqual(own)
  })
})
