/** The types that the parts of the HTTP API share. */
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'

/** The access that a request needs (docs/rules/etcd-v2.md §4.2). */
export type RequiredAccess =
  | {
      readonly kind: 'key'
      /** The decoded path after `/v2/keys` as sent: `""` for the bare path, a trailing slash counts. */
      readonly key: ByteString
      readonly isWrite: boolean
      readonly isRecursive: boolean
    }
  /** Requires the role root. */
  | { readonly kind: 'root' }

/** `unchecked`: the server was too busy to check the password, and the client should retry. */
export type AuthorizationResult = 'allowed' | 'refused' | 'unchecked'

export interface Authorizer {
  /** Whether authentication is enabled, as of the last applied log entry. */
  readonly isEnabled: boolean
  /**
   * Calls back exactly once with whether the request's credentials allow the access: synchronously if auth is disabled
   * or the password is cached as correct, later if it must be hashed first. As in etcd, reading the auth flag counts in
   * `/v2/stats/store` (docs/rules/etcd-v2.md §3.2).
   */
  check(exchange: Exchange, access: RequiredAccess, decide: (permission: AuthorizationResult) => void): void
  /**
   * For watches: returns a function that tells whether the current users, roles and auth flag still allow the access.
   * Call it synchronously with `check`. It never hashes, so it returns false after a password change, and for a
   * password that was sent while auth was disabled.
   */
  holdRights(exchange: Exchange, access: RequiredAccess): () => boolean
}

/** A handler for one part of the API. `path` is a decoded and cleaned byte string; `query` is raw, without `?`. */
export type RouteHandler = (exchange: Exchange, path: ByteString, query: string) => void
