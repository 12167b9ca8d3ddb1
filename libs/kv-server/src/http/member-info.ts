/** The informational endpoints, such as `/version`. They work without a leader. */
import type { Exchange } from '@cluster/http'
import { byteStringOf } from '@cluster/prelude'
import { etcdVersion } from '../defaults.ts'
import { readClusterVersion, readMembers } from '../membership.ts'
import type { Replica } from '../replica/replica.ts'
import type { RouteHandler } from './api-ports.ts'
import { respondJson, respondText } from './plain-answers.ts'

/** `/version`: the versions of this server and of the cluster. */
export function respondVersion(exchange: Exchange, { store }: Replica): void {
  const cluster = readClusterVersion(store) === undefined ? 'not_decided' : etcdVersion.replace(/\d+$/, '0')
  respondJson(exchange, 200, `{"etcdserver":"${etcdVersion}","etcdcluster":"${cluster}"}`)
}

/**
 * `/status`, which etcd lacks: this member's state and problems. `?members` adds those of all members, for a client that
 * cannot reach some of them. Concurrent requests share one read, so that many clients cost the members little.
 */
export function createStatusHandler(
  replica: Replica,
  readMemberStates?: () => Promise<readonly unknown[]>,
): RouteHandler {
  let reading: Promise<readonly unknown[] | undefined> | undefined
  const respond = (exchange: Exchange, members?: readonly unknown[]): void => {
    const { status, appliedIndex } = replica
    const { memberId: member, leaderId: leader, comparedIndex, problems, peerProblems, stall, voters } = status
    const own = { member, leader, appliedIndex, comparedIndex, problems, peerProblems, stall, voters }
    const isForked = status.isForked || undefined
    respondJson(exchange, 200, byteStringOf(`${JSON.stringify({ ...own, isForked, members })}\n`))
  }
  return (exchange, _path, query) => {
    if (query !== 'members' || readMemberStates === undefined) return respond(exchange)
    reading ??= readMemberStates()
      .catch(() => undefined)
      .finally(() => {
        reading = undefined
      })
    void reading.then((members) => respond(exchange, members))
  }
}

/** `/v2/machines`: the client URLs of all members in byte order, joined by a comma and a space, no newline. */
export function respondMachines(exchange: Exchange, { store }: Replica): void {
  const urls = readMembers(store).flatMap(({ clientUrls }) => clientUrls)
  respondText(exchange, 200, urls.sort().join(', '))
}

/** Facts about the process, supplied by the application. */
export type ExpvarProcessInfo = {
  readonly commandLine: readonly string[]
  readonly fileDescriptorsMax: number
  /** Memory statistics in bytes, by Go's names (`HeapAlloc`, `Sys` …). */
  readonly memory: () => Readonly<Record<string, number>>
}

/** `/debug/vars`: what Go's expvar shows of an etcd process. */
export function respondDebugVars(exchange: Exchange, replica: Replica, facts: ExpvarProcessInfo): void {
  const { status, appliedIndex, appliedTerm } = replica
  const vars = {
    cmdline: facts.commandLine,
    file_descriptor_limit: facts.fileDescriptorsMax,
    memstats: facts.memory(),
    'raft.status': {
      id: status.memberId,
      term: appliedTerm,
      commit: appliedIndex,
      lead: status.leaderId ?? '0',
      raftState: status.isLeader ? 'StateLeader' : 'StateFollower',
    },
  }
  const lines = Object.entries(vars).map(([name, value]) => `"${name}": ${JSON.stringify(value)}`)
  const body = byteStringOf(`{\n${lines.join(',\n')}\n}\n`)
  exchange.respond(200, 'Content-Type: application/json; charset=utf-8\r\n', body)
}
