/** The informational endpoints, such as `/version`. They read only local memory, so they work without a leader. */
import { escapeGoJson } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import { byteStringOf } from '@cluster/prelude'
import { readClusterVersion, readMembers } from '../membership.ts'
import type { Replica } from '../replica/replica.ts'
import { respondJson, respondText } from './plain-answers.ts'

/** The etcd release whose API this server implements. Clients check it for compatibility. */
export const etcdVersion = '2.3.8'

/** `/version`: the versions of this server and of the cluster. */
export function respondVersion(exchange: Exchange, { store }: Replica, serverVersion: string): void {
  const cluster = readClusterVersion(store) ?? 'not_decided'
  respondJson(exchange, 200, `{"etcdserver":"${escapeGoJson(serverVersion)}","etcdcluster":"${escapeGoJson(cluster)}"}`)
}

/** `/status`, which etcd lacks: this member's state and problems. */
export function respondStatus(exchange: Exchange, { status, appliedIndex }: Replica): void {
  const { memberId: member, leaderId: leader, comparedIndex, problems, peerProblems, stall, voters } = status
  const json = JSON.stringify({ member, leader, appliedIndex, comparedIndex, problems, peerProblems, stall, voters })
  respondJson(exchange, 200, byteStringOf(`${json}\n`))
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
