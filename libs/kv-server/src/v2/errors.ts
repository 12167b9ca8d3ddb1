/** The error table of the v2 API, and how an error is answered (docs/rules/etcd-v2.md §1.9, §1.10). */
import { escapeGoJson } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import type { StoreErrorCode } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import type { ProposalFailure } from '@cluster/replica/internal'

/** The error codes of the API layer rather than the store: invalid fields, missing permission, failed proposals. */
export type ApiErrorCode = 110 | 201 | 202 | 203 | 209 | 210 | 211 | 212 | 300

/** Why a request is refused before it reaches the store. */
export type KeysRequestError = {
  readonly kind: 'refused'
  readonly code: ApiErrorCode | 101
  /** Shown to the client; not escaped yet. */
  readonly cause: ByteString
}

type Row = { readonly status: number; readonly message: string }

const table: Readonly<Record<StoreErrorCode | ApiErrorCode, Row>> = {
  100: { status: 404, message: 'Key not found' },
  101: { status: 412, message: 'Compare failed' },
  102: { status: 403, message: 'Not a file' },
  104: { status: 400, message: 'Not a directory' },
  105: { status: 412, message: 'Key already exists' },
  107: { status: 400, message: 'Root is read only' },
  108: { status: 403, message: 'Directory not empty' },
  110: { status: 401, message: 'The request requires user authentication' },
  201: { status: 400, message: 'PrevValue is Required in POST form' },
  202: { status: 400, message: 'The given TTL in POST form is not a number' },
  203: { status: 400, message: 'The given index in POST form is not a number' },
  209: { status: 400, message: 'Invalid field' },
  210: { status: 400, message: 'Invalid POST form' },
  211: { status: 400, message: 'Value provided on refresh' },
  212: { status: 400, message: 'A TTL must be provided on refresh' },
  300: { status: 500, message: 'Raft Internal Error' },
  401: { status: 400, message: 'The event in requested index is outdated and cleared' },
}

/** The body of an error: one line of JSON, its newline included. `cause` is escaped here and left out when empty. */
export function renderError(code: StoreErrorCode | ApiErrorCode, cause: ByteString, index: number): ByteString {
  const shown = cause === '' ? '' : `"cause":"${escapeGoJson(cause)}",`
  return `{"errorCode":${code},"message":"${table[code].message}",${shown}"index":${index}}\n`
}

const proposalFailures: Readonly<Record<ProposalFailure, string>> = {
  timeout: 'etcdserver: request timed out',
  'timeout-leader-lost': 'etcdserver: request timed out, possibly due to previous leader failure',
  'timeout-connection-lost': 'etcdserver: request timed out, possibly due to connection lost',
  aborted: 'etcdserver: request cancelled',
  stopped: 'etcdserver: server stopped',
  // The texts below are from etcd 3, because 2.3 has no such limits. The code stays 300, which clients retry or report.
  'no-space': 'etcdserver: no space',
  'too-many': 'etcdserver: too many requests',
  'too-large': 'etcdserver: request is too large',
  refounded: 'etcdserver: two clusters have the same ID',
  'not-encodable': 'etcdserver: request cannot be written to the log',
}

/** The `cause` text of etcd's error 300 (Raft Internal Error) for a failed proposal. */
export const describeProposalFailure = (failure: ProposalFailure): string => proposalFailures[failure]

/** Answers with a v2 error. `headStart` holds the header lines that all keys answers share, up to the index. */
export function respondError(
  exchange: Exchange,
  headStart: string,
  code: StoreErrorCode | ApiErrorCode,
  cause: ByteString,
  index: number,
): void {
  exchange.respond(table[code].status, `${headStart}${index}\r\n`, renderError(code, cause, index))
}
