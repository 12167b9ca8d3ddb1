/** `/debug/vars`: what Go's expvar shows of an etcd process. */
import type { Exchange } from '@cluster/http'
import { byteStringOf } from '@cluster/prelude'
import type { Replica } from '../replica/replica.ts'
import { respondMethodNotAllowed } from './plain-answers.ts'

/** Facts about the process, supplied by the application. */
export type ExpvarProcessInfo = {
  readonly commandLine: readonly string[]
  readonly fileDescriptorsMax: number
  /** Memory statistics in bytes, by Go's names (`HeapAlloc`, `Sys` …). */
  readonly memory: () => Readonly<Record<string, number>>
}

export function respondDebugVars(exchange: Exchange, replica: Replica, facts: ExpvarProcessInfo): void {
  if (exchange.method !== 'GET') {
    respondMethodNotAllowed(exchange, 'GET')
    return
  }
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
