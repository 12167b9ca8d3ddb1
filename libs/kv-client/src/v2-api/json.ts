/** The request and response types of the v2 API, and the JSON bodies of the members, auth and health APIs. */

import type { HttpHeaders } from '@cluster/http'
import { tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import { notEtcdError, requestRejectedError, type V2ApiError } from './failure.ts'

/** A request to send. */
export type V2RequestOptions = {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** The escaped path and query. */
  readonly target: string
  /** The request body. If it contains a password, `shown` is a masked copy for the `onRequest` debug callback. */
  readonly body?: { readonly type: 'form' | 'json'; readonly text: string; readonly shown?: string } | undefined
  /** The request is not idempotent, so it is not retried if it may have arrived. */
  readonly isOnce?: boolean
  /** The body may take any time to arrive, so there is no idle timeout. */
  readonly isLongPoll?: boolean
  readonly signal?: AbortSignal | undefined
}

/** A complete response. A 5xx response always has the store's JSON error body. */
export type V2Response = { readonly status: number; readonly headers: HttpHeaders; readonly text: string }

/** A string; absent and `null` mean the empty string. */
export const optionalString = v.nullish(v.string(), '')

/** An array; absent and `null` mean the empty array, because Go encodes a nil slice as `null`. */
export const optionalArray = <Item extends v.GenericSchema>(item: Item) => v.nullish(v.array(item), [])

/** Parses a body that must match the schema. @throws V2ApiError `kv-client/not-etcd` */
export function parseBody<Schema extends v.GenericSchema>(schema: Schema, text: string): v.InferOutput<Schema> {
  const result = v.safeParse(schema, parseJson(text))
  if (result.success) return result.output
  const [issue] = result.issues
  const path = v.getDotPath(issue)
  if (path !== null) throw notEtcdError(`${path} that is not ${issue.expected}`)
  throw notEtcdError(text === '' ? 'an empty body' : JSON.stringify(text.slice(0, 80)))
}

/** Parses a body; `undefined` if it does not match the schema. */
export function tryParseBody<Output>(schema: v.GenericSchema<unknown, Output>, text: string): Output | undefined {
  const result = v.safeParse(schema, parseJson(text))
  return result.success ? result.output : undefined
}

/** The message of an error body; `undefined` if the body is not etcd's, such as a proxy's error page. */
export const parseErrorMessage = (text: string): string | undefined =>
  tryParseBody(v.object({ message: v.string() }), text)?.message

/** Creates the error for a response that has only a message, and no etcd error code. */
export const responseToV2ApiError = ({ status, text }: V2Response): V2ApiError =>
  requestRejectedError({ kind: 'plain', status, message: parseErrorMessage(text) })

/** A JSON request body, with its password masked for the request log. */
export function jsonBody(body: object): V2RequestOptions['body'] {
  const shown = 'password' in body ? { ...body, password: '[secret]' } : body
  return { type: 'json', text: JSON.stringify(body), shown: JSON.stringify(shown) }
}

/** `undefined` for invalid JSON, and for an array, which valibot would accept as an object. */
function parseJson(text: string): unknown {
  const value: unknown = tryOrUndefined(() => JSON.parse(text))
  return Array.isArray(value) ? undefined : value
}
