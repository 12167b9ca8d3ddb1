/** Answers of the auth API as values (docs/rules/etcd-v2.md §4.3). */
import { escapeGoJson } from '@cluster/go-text'
import type { ByteString } from '@cluster/prelude'

export type Answer = { readonly status: number; readonly body: ByteString }

/** A success: its JSON ends in a newline. */
export const answer = (status: number, json: ByteString): Answer => ({ status, body: `${json}\n` })

/** A success without a body. */
export const emptyAnswer: Answer = { status: 200, body: '' }

/** An error response for a malformed HTTP request, as opposed to a violation of the auth rules. */
export const refuse = (status: number, message: ByteString): Answer => ({
  status,
  body: `{"message":"${escapeGoJson(message)}"}`,
})

/** An error from the auth rules. Its message gets the prefix `auth: `. */
export const refuseAuth = (status: number, message: ByteString): Answer => refuse(status, `auth: ${message}`)

export const invalidJson = refuse(400, 'Invalid JSON in request body.')
export const internalError = refuse(500, 'Internal Server Error')
