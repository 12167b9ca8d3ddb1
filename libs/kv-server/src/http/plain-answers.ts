/**
 * HTTP responses that do not depend on the store: the 400, 404 and 405 responses of Go's net/http and etcd, and the
 * JSON errors of all endpoints except `/v2/keys` (docs/rules/etcd-v2.md §1.1, §1.2, §3).
 */
import { escapeGoJson } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'
import type { AuthorizationResult } from './api-ports.ts'

const plainText = 'Content-Type: text/plain; charset=utf-8\r\n'
const plainError = `${plainText}X-Content-Type-Options: nosniff\r\n`
const json = 'Content-Type: application/json\r\n'

/** Responds with 400 to a malformed URL, such as one with an invalid percent escape or a control character. */
export const respondBadRequest = (exchange: Exchange): void => exchange.respond(400, plainText, '400 Bad Request')

/** 404 for a path that is not served. */
export const respondNotFound = (exchange: Exchange): void => exchange.respond(404, plainError, '404 page not found\n')

/** 405; `allow` lists the methods, joined by commas without spaces. */
export const respondMethodNotAllowed = (exchange: Exchange, allow: string, remedy?: string): void =>
  exchange.respond(
    405,
    `Allow: ${allow}\r\n${plainError}`,
    `Method Not Allowed${remedy === undefined ? '' : `; ${remedy}`}\n`,
  )

/** Answers with plain text, without adding a newline. */
export const respondText = (exchange: Exchange, status: number, text: ByteString): void =>
  exchange.respond(status, plainText, text)

/** An error in plain text as Go's http.Error gives it; `text` includes its newline. */
export const respondPlainError = (exchange: Exchange, status: number, text: ByteString): void =>
  exchange.respond(status, plainError, text)

/** Answers with JSON that is already rendered. */
export const respondJson = (exchange: Exchange, status: number, body: ByteString): void =>
  exchange.respond(status, json, body)

/** Answers with `{"message":…}` and no newline: the error format of all endpoints except `/v2/keys`. */
export const respondJsonError = (exchange: Exchange, status: number, message: ByteString): void =>
  exchange.respond(status, json, `{"message":"${escapeGoJson(message)}"}`)

/** 401 with etcd's text if access is refused; 503 if the server was too busy to check the password. */
export function respondNoPermission(exchange: Exchange, permission: Exclude<AuthorizationResult, 'allowed'>): void {
  if (permission === 'refused') respondJsonError(exchange, 401, 'Insufficient credentials')
  else respondJsonError(exchange, 503, 'The password could not be checked now, try again')
}
