import type { SimHost } from '../host.ts'
import type { CommandResult } from '../script.ts'
import { err, out } from '../program.ts'

/** The Raft term and sizes are those of a small, idle cluster. */
const CLUSTER_ID = '5023442599383484787'
const ETCD_VERSION = '3.6.8'

/** The ID of each cluster's leader after `move-leader`. By default the oldest running member leads. */
const movedLeaders = new WeakMap<object, string>()

/** `etcdctl` against the cluster of which this host is a control plane. */
export function etcdctl(host: SimHost, argv: readonly string[]): CommandResult {
  const words: string[] = []
  let json = false
  let everyone = false
  for (let n = 0; n < argv.length; n++) {
    const word = argv[n]!
    if (/^--(endpoints|cacert|cert|key|command-timeout|dial-timeout)$/.test(word)) n += 1
    else if (word === '-w' || word === '--write-out') json = argv[++n] === 'json'
    else if (word === '-wjson' || word === '--write-out=json') json = true
    else if (word === '--cluster') everyone = true
    else if (!word.startsWith('--')) words.push(word)
  }
  const { node } = host
  if (node === undefined || !node.controlPlane || !host.kubeletHealthy())
    return err(
      '{"level":"warn","msg":"retrying of unary invoker failed","error":"rpc error: code = DeadlineExceeded desc = latest balancer error: connection error: desc = \\"transport: Error while dialing: dial tcp 127.0.0.1:2379: connect: connection refused\\""}\nError: context deadline exceeded\n',
    )
  const members = node.cluster.etcdMembers()
  // Member ids are 64 bits and would lose digits as numbers.
  const decimal = (id: string): string => BigInt(`0x${id.replace(/^0x/, '')}`).toString()
  const own = members.find(({ name }) => name === node.nodeName) ?? members[0]
  const header = `"cluster_id":${CLUSTER_ID},"member_id":${own === undefined ? '0' : decimal(own.id)}`
  const url = (address: string, port: number): string =>
    `https://${address.includes('://') ? new URL(address).hostname : address}:${port}`
  const voters = members.filter(({ running, learner }) => running && !learner)
  const leading = voters.find(({ id }) => id === movedLeaders.get(node.cluster)) ?? voters[0]
  // etcdctl/ctlv3/command/move_leader_command.go: one of the given endpoints must be the leader.
  if (words[0] === 'move-leader') {
    if (leading?.name !== node.nodeName) return err('Error: no leader endpoint given at [https://127.0.0.1:2379]\n')
    const next = voters.find(({ id }) => BigInt(`0x${id}`).toString(16) === words[1])
    if (next === undefined) return err('Error: etcdserver: bad leader transferee\n')
    movedLeaders.set(node.cluster, next.id)
    host.mutated(`etcdctl move-leader ${next.name}`)
    return out(`Leadership transferred from ${leading.id} to ${next.id}\n`)
  }
  switch (words.slice(0, 2).join(' ')) {
    case 'member list': {
      if (!json)
        return out(
          members
            .map(
              ({ id, name, address, learner }) =>
                `${id}, started, ${name}, ${url(address, 2380)}, ${url(address, 2379)}, ${learner}\n`,
            )
            .join(''),
        )
      const list = members.map(
        ({ id, name, address, learner }) =>
          `{"ID":${decimal(id)},"name":"${name}","peerURLs":["${url(address, 2380)}"],"clientURLs":["${url(address, 2379)}"]${learner ? ',"isLearner":true' : ''}}`,
      )
      return out(`{"header":{${header},"raft_term":2},"members":[${list.join(',')}]}\n`)
    }
    case 'member remove': {
      const asked = words[2] ?? ''
      // Hexadecimal, with or without leading zeros.
      const found = /^[0-9a-f]{1,16}$/i.test(asked)
        ? members.find(({ id }) => BigInt(`0x${id}`) === BigInt(`0x${asked}`))
        : undefined
      if (found === undefined || !node.cluster.removeEtcdMember(found.id))
        return err('Error: etcdserver: member not found\n')
      host.mutated(`etcdctl member remove ${found.name}`)
      return out(`Member ${found.id} removed from cluster 45b6dc4d3ddd0b73\n`)
    }
    case 'endpoint health': {
      if (!json) return out('https://127.0.0.1:2379 is healthy: successfully committed proposal: took = 6.004596ms\n')
      const asked = everyone ? members : []
      const list = asked.map(({ address, running }) =>
        running
          ? `{"endpoint":"${url(address, 2379)}","health":true,"took":"6.004596ms"}`
          : `{"endpoint":"${url(address, 2379)}","health":false,"took":"5.001386ms","error":"context deadline exceeded"}`,
      )
      if (!everyone) return out('[{"endpoint":"https://127.0.0.1:2379","health":true,"took":"6.004596ms"}]\n')
      return asked.every(({ running }) => running)
        ? out(`[${list.join(',')}]\n`)
        : err('Error: unhealthy cluster\n', 1, `[${list.join(',')}]\n`)
    }
    case 'endpoint status': {
      const leader = leading === undefined ? '0' : decimal(leading.id)
      const status = (endpoint: string, id: string): string =>
        `{"Endpoint":"${endpoint}","Status":{"header":{"cluster_id":${CLUSTER_ID},"member_id":${id},"revision":2110,"raft_term":2},"version":"${ETCD_VERSION}","dbSize":3051520,"leader":${leader},"raftIndex":2461,"raftTerm":2,"raftAppliedIndex":2461,"dbSizeInUse":1871872,"storageVersion":"3.6.0","dbSizeQuota":2147483648,"downgradeInfo":{}}}`
      if (!everyone) return out(`[${status('https://127.0.0.1:2379', own === undefined ? '0' : decimal(own.id))}]\n`)
      const answers = members.filter(({ running }) => running)
      const list = `[${answers.map(({ address, id }) => status(url(address, 2379), decimal(id))).join(',')}]\n`
      const silent = members.filter(({ running }) => !running)
      return silent.length === 0
        ? out(list)
        : err(
            silent
              .map(
                ({ address }) =>
                  `Failed to get the status of endpoint ${url(address, 2379)} (context deadline exceeded)\n`,
              )
              .join(''),
            1,
            list,
          )
    }
    case 'alarm list':
      return out()
    case 'snapshot save': {
      const path = words[2] ?? ''
      host.disk.put(path, node.cluster.saveEtcd(), 0o600)
      host.mutated(`etcdctl snapshot save ${path}`)
      return out(`Snapshot saved at ${path}\n`)
    }
    default:
      return words[0] === 'version'
        ? out(`etcdctl version: ${ETCD_VERSION}\nAPI version: 3.6\n`)
        : err(`Error: unknown command "${words.join(' ')}" for "etcdctl"\n`)
  }
}
