/** `/status`, which etcd lacks: this member's state and problems. It answers at once, even without a leader. */
import type { Exchange } from '@cluster/http'
import { byteStringOf } from '@cluster/prelude'
import type { Replica } from '../replica/replica.ts'
import { respondJson, respondMethodNotAllowed } from './plain-answers.ts'

export function respondStatus(exchange: Exchange, { status, appliedIndex }: Replica): void {
  const { memberId: member, leaderId: leader, comparedIndex, problems } = status
  const body = byteStringOf(`${JSON.stringify({ member, leader, appliedIndex, comparedIndex, problems })}\n`)
  if (exchange.method === 'GET') respondJson(exchange, 200, body)
  else respondMethodNotAllowed(exchange, 'GET')
}
