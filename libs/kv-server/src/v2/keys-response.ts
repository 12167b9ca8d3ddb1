/** Builds the headers and bodies of `/v2/keys` responses (docs/rules/etcd-v2.md §1.9). */
import type { Exchange } from '@cluster/http'
import type { StoreCommandResult, StorePath } from '@cluster/kv-store'
import type { Replica } from '../replica/replica.ts'
import { respondError } from './errors.ts'
import type { EventJsonCache } from './event-bodies.ts'
import { createDirectoryJsonBody } from './listing-body.ts'
import { renderValueResponse } from './node-json.ts'
import type { ChunkedResponder } from './sliced-answer.ts'

/** Writes the HTTP responses for `/v2/keys`. Each includes the cluster ID header. */
export type KeysResponder = {
  /** Renders the header lines of a successful response, with `X-Etcd-Index`, `X-Raft-Index` and `X-Raft-Term`. */
  readonly headOf: (index: number, raftIndex: number, raftTerm: number) => string
  /**
   * Sends the result of a command or read. Call it before any later command is applied.
   *
   * @param readAgain repeats the read and responds; called if a large response had to be queued
   */
  readonly outcome: (exchange: Exchange, path: StorePath, applied: AppliedCommandResult, readAgain: () => void) => void
  /** Answers a renewal of a leased key. The body has only the key's index, because every machine renews every second or two. */
  readonly renewed: (exchange: Exchange, modifiedIndex: number) => void
  /** The start of an error's header lines, ending with `X-Etcd-Index: `. The caller appends the index. */
  readonly errorHeadStart: string
}

/** The result of a command, with the Raft index and term at which it was applied. */
export type AppliedCommandResult = {
  readonly outcome: StoreCommandResult
  readonly index: number
  readonly term: number
}

export function createKeysResponder(replica: Replica, bodies: EventJsonCache, sliced: ChunkedResponder): KeysResponder {
  const start = `Content-Type: application/json\r\nX-Etcd-Cluster-Id: ${replica.status.clusterId}\r\nX-Etcd-Index: `
  const headOf = (index: number, raftIndex: number, raftTerm: number): string =>
    `${start}${index}\r\nX-Raft-Index: ${raftIndex}\r\nX-Raft-Term: ${raftTerm}\r\n`
  return {
    headOf,
    errorHeadStart: start,
    renewed: (exchange, modifiedIndex) =>
      exchange.respond(
        200,
        `${start}${replica.store.index}\r\n`,
        `{"action":"renew","node":{"modifiedIndex":${modifiedIndex}}}\n`,
      ),
    outcome: (exchange, path, { outcome, index, term }, readAgain) => {
      switch (outcome.kind) {
        case 'changed': {
          const { event } = outcome
          const status = event.previous === undefined ? 201 : 200
          return exchange.respond(status, headOf(event.index, index, term), bodies.textOf(event))
        }
        case 'file': {
          const body = renderValueResponse(outcome.node, path, replica.nowMs(), replica.clockOffsetMs())
          return exchange.respond(200, headOf(outcome.index, index, term), body)
        }
        case 'listing': {
          const body = createDirectoryJsonBody(outcome, path, replica.nowMs(), replica.clockOffsetMs())
          return sliced.send(exchange, body, headOf(outcome.index, index, term), readAgain)
        }
        case 'refused':
          return respondError(exchange, start, outcome.code, outcome.cause, outcome.index)
        case 'synced':
          return exchange.respond(200, headOf(outcome.index, index, term), '')
        default:
          return outcome satisfies never
      }
    },
  }
}
