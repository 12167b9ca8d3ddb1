/** Answers of the auth API as values (docs/rules/etcd-v2.md §4.3). */
import { escapeGoJson } from '@cluster/go-text'
import type { ByteString } from '@cluster/prelude'

export type AuthApiResponse = { readonly status: number; readonly body: ByteString }

/** A successful response with a JSON body, to which a newline is appended. */
export const authJsonResponse = (status: number, json: ByteString): AuthApiResponse => ({ status, body: `${json}\n` })

/** A success without a body. */
export const emptyAuthResponse: AuthApiResponse = { status: 200, body: '' }

/** An error response for a malformed HTTP request, as opposed to a violation of the auth rules. */
export const httpErrorResponse = (status: number, message: ByteString): AuthApiResponse => ({
  status,
  body: `{"message":"${escapeGoJson(message)}"}`,
})

/** An error from the auth rules. Its message gets the prefix `auth: `. */
export const authErrorResponse = (status: number, message: ByteString): AuthApiResponse =>
  httpErrorResponse(status, `auth: ${message}`)

export const invalidJsonResponse = httpErrorResponse(400, 'Invalid JSON in request body.')
export const internalErrorResponse = httpErrorResponse(500, 'Internal Server Error')
