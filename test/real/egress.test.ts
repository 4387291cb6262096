import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { applyAgain } from './apply-again.ts'
import { type BareHosts, openBareHosts } from './bare-hosts.ts'
import { FILE, REPOSITORY, type RealEnvironment, realEnvironment } from './environment.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts()
/** With characters that URLs, TOML, apt's configuration and systemd each treat specially. */
const PASSWORDS = {
  proxy: 'proxy-secret p@ss:"w/$ord%41',
  registry: 'registry-secret "q\\:$x#',
  rotated: 'rotated-secret',
}

const SQUID = `auth_param basic program /usr/lib/squid/basic_ncsa_auth /etc/squid/users
acl nodes proxy_auth REQUIRED
http_access allow nodes
http_access deny all
http_port 3128
cache deny all
max_filedescriptors 1024
shutdown_lifetime 0 seconds
`

describe('a site behind a proxy', skipWithout(missing), () => {
  let site: RealEnvironment
  let hosts: BareHosts
  let spec: string
  let request: SimPullRequest
  const comments: string[] = []
  const node = (script: string) => hosts.host('cp-1').run(script)
  const proxy = (script: string) => hosts.host('proxy').run(script)
  const write = (name: string, text: string): string => {
    writeFileSync(join(site.folder, name), text, { mode: 0o600 })
    return join(site.folder, name)
  }
  const htpasswd = (user: string, password: string) => proxy(`htpasswd -niB ${user} <<'EOF'\n${password}\nEOF`)
  const pull = () => node('ctr -n k8s.io images rm docker.io/library/busybox:1.35.0; crictl pull busybox:1.35.0')

  beforeAll(async () => {
    site = await realEnvironment({ kubernetes: ['1.36.3'] })
    hosts = await openBareHosts(site, ['cp-1', 'proxy'])
    // Only the proxy can resolve the names of the registry and the package mirror.
    await proxy(`cloud-init status --wait > /dev/null || true
      set -e
      export DEBIAN_FRONTEND=noninteractive
      printf '#!/bin/sh\\nexit 101\\n' > /usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
      echo '${site.network.gateway} registry.example packages.example' >> /etc/hosts
      apt-get -q update
      apt-get -qy install --no-install-recommends squid apache2-utils openssl
      cd /root
      new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2'
      $new -subj /CN=home -keyout ca.key -out ca.pem
      $new -subj /CN=registry.example -CA ca.pem -CAkey ca.key -keyout registry.key -out registry.pem \\
        -addext subjectAltName=DNS:registry.example -addext basicConstraints=CA:FALSE`)
    await proxy(`cat > /etc/squid/users <<'EOF'\n${(await htpasswd('nodes', PASSWORDS.proxy)).trim()}\nEOF
cat > /etc/squid/squid.conf <<'EOF'\n${SQUID}EOF
systemctl start squid`)
    const port = await site.lab.openPrivateRegistry({
      certificate: write('registry.pem', await proxy('cat /root/registry.pem')),
      key: write('registry.key', await proxy('cat /root/registry.key')),
      htpasswd: write('htpasswd', await htpasswd('ada', PASSWORDS.registry)),
    })
    const registry = `registry.example:${port}`
    await site.configure({
      connections: {
        images: {
          kind: 'registry',
          host: registry,
          username: 'ada',
          passwordFile: write('registry-password', `${PASSWORDS.registry}\n`),
        },
        'home-ca': { kind: 'ca', file: write('ca.pem', await proxy('cat /root/ca.pem')) },
        squid: {
          kind: 'http-proxy',
          url: `http://${hosts.host('proxy').address}:3128`,
          login: { username: 'nodes', passwordFile: write('proxy-password', `${PASSWORDS.proxy}\n`) },
        },
      },
    })
    spec = `${hosts
      .spec()
      .replace(/^.*name: proxy,.*\n/m, '')
      .replaceAll(site.lab.registry, `https://${registry}`)
      .replace(/^ {4}packages: .*/m, (line) => line.replaceAll(site.network.gateway, 'packages.example'))}  egress:
    registryLogins: [images]
    trustedCAs: [home-ca]
    proxy: { connection: squid }
`
  })
  afterAll(async () => {
    await hosts?.[Symbol.asyncDispose]()
    await site?.[Symbol.asyncDispose]()
  })

  test('a cluster is built through the proxy, from a registry with a password and a private CA', async () => {
    await expect(node('getent hosts registry.example || getent hosts packages.example')).rejects.toThrow(/getent/)
    request = await site.openPullRequest({ [FILE]: spec })
    comments.push(await site.plan(request))
    await site.forge.merge(REPOSITORY, request.number, 'ada')
    comments.push(await site.run(request))
    expect(comments.at(-1)).toContain('### `home`: done')
    await node('DEBIAN_FRONTEND=noninteractive apt-get -qy install cri-tools')
    expect(await pull()).toContain('Image is up to date')
    const log = await proxy('cat /var/log/squid/access.log')
    expect(log).toMatch(/GET http:\/\/packages\.example:\d+\/\S+\/kubeadm_\S+ nodes /)
    expect(log).toMatch(/GET http:\/\/packages\.example:\d+\/\S+\/Release\.key nodes /)
    expect(log).not.toContain(':6443')
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test("after the registry's password changes, pulls fail until the runner's new one is applied", async () => {
    write('htpasswd', await htpasswd('ada', PASSWORDS.rotated))
    await expect(pull()).rejects.toThrow(/401|nauthorized|authorization failed/)
    write('registry-password', `${PASSWORDS.rotated}\n`)
    expect(await site.stepsLeft(spec)).toContainEqual(expect.stringContaining('prepare-host'))
    const { plan, run } = await applyAgain(site, request)
    comments.push(plan, run)
    expect(comments.at(-1)).toContain('### `home`: done')
    expect(await pull()).toContain('Image is up to date')
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('no password is in a comment, a log, the stored state or a file that other users of the node can read', async () => {
    const files = readdirSync(site.folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && !entry.name.endsWith('-password'))
      .map((entry) => join(entry.parentPath, entry.name))
    expect(files).toContain(join(site.folder, 'runner.log'))
    const secret = /(proxy|registry|rotated)-secret/
    expect(files.filter((file) => secret.test(readFileSync(file, 'latin1')))).toEqual([])
    expect(comments.join('\n')).not.toMatch(secret)
    const search = `grep -rlasE '${secret.source}' /etc /var/lib/slipway /var/log || true`
    expect(await node(`runuser -u nobody -- ${search}`)).toBe('')
    expect((await node(search)).trim().split('\n').toSorted()).toEqual([
      '/etc/apt/apt.conf.d/90slipway-proxy',
      '/etc/containerd/config.toml',
      '/etc/slipway/proxy.env',
    ])
  })
})
