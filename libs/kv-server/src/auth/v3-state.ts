/**
 * The users, roles and auth flag of the v3 API. They are one JSON document in the tree, outside the clients' keys, so a
 * change is atomic, and snapshots and backups have it. Format: docs/formats/keyspace.md.
 */
import type { Redaction, Store } from '@cluster/kv-store'
import { assert, type ByteString, byteStringOf, decodeUtf8ByteString } from '@cluster/prelude'
import { setCommand } from '../replica/commands.ts'
import { proposeAndWait } from '../replica/commit.ts'
import type { Replica } from '../replica/replica.ts'

/** `rangeEnd` is empty for one key, and `\0` for all keys from `key` on. */
export type V3Permission = {
  readonly permType: 'READ' | 'WRITE' | 'READWRITE'
  readonly key: ByteString
  readonly rangeEnd: ByteString
}

/** A user without `hash` logs in only by a certificate. */
export type V3User = { readonly hash?: string | undefined; readonly roles: readonly string[] }

export type V3AuthState = {
  /** The key that signs tokens. It is set exactly while authentication is enabled, and may be `noTokenKey`. */
  readonly tokenKey: string | undefined
  readonly revision: number
  readonly users: ReadonlyMap<string, V3User>
  readonly roles: ReadonlyMap<string, readonly V3Permission[]>
}

/** A copy of the state that a change may modify. */
export type V3AuthDraft = Omit<V3AuthState, 'tokenKey' | 'users' | 'roles'> & {
  tokenKey: string | undefined
  readonly users: Map<string, V3User>
  readonly roles: Map<string, readonly V3Permission[]>
}

/** The name of the built-in role, and of the user who must have it. */
export const root = 'root'
export const isRoot = (user: V3User | undefined): boolean => user?.roles.includes(root) === true

const path = '/3/auth'

/** The key of a restored or imported store. No token is valid with it, and the first login replaces it. */
export const noTokenKey = ''

function decode(stored: ByteString | undefined): V3AuthDraft {
  const { tokenKey, revision = 1, users, roles } = JSON.parse(decodeUtf8ByteString(stored ?? '{}'))
  return { tokenKey, revision, users: new Map(users), roles: new Map(roles) }
}

const encode = ({ tokenKey, revision, users, roles }: V3AuthState): ByteString =>
  byteStringOf(JSON.stringify({ tokenKey, revision, users: [...users], roles: [...roles] }))

/** Keeps the key out of every copy of the store that leaves the members. With it, a copy would be enough to sign a token. */
export const withoutTokenKey: Redaction = {
  path,
  redact(stored) {
    const state = decode(stored)
    return state.tokenKey === undefined ? stored : encode({ ...state, tokenKey: noTokenKey })
  },
}

/** Stores an imported state in a tree that no member runs yet. The tree of a kvd's snapshot has its own already. */
export function loadV3Auth(store: Store, state: V3AuthState, index: number): void {
  if (state.users.size + state.roles.size === 0 || store.valueOf(path) !== undefined) return
  store.apply(setCommand(path, encode(state)), { index, timeMs: 0 })
}

/** Returns a function that reads the current state. It returns the same object until the state changes. */
export function createV3AuthReader(store: Store): () => V3AuthState {
  let [readAtIndex, stored, state] = [-1, undefined as ByteString | undefined, decode(undefined)]
  return () => {
    if (store.index === readAtIndex) return state
    const now = store.valueOf(path)
    if (now !== stored) state = decode(now)
    ;[readAtIndex, stored] = [store.index, now]
    return state
  }
}

/**
 * Applies `change` to the current state and commits it. If another change comes between, it starts again. When
 * `signal` aborts, the change is no longer sent to a leader.
 *
 * @throws NotCommittedError, and what `change` throws
 */
export async function changeV3Auth(
  replica: Replica,
  change: (draft: V3AuthDraft) => void,
  signal?: AbortSignal,
): Promise<void> {
  for (;;) {
    const stored = replica.store.valueOf(path)
    const draft = decode(stored)
    const [before, rightsBefore] = [encode(draft), withoutTokenKey.redact(encode(draft))]
    change(draft)
    if (encode(draft) === before) return
    // A new key alone is no change that clients see, and a new revision would end their JSON Web Tokens.
    const hasOtherRights = withoutTokenKey.redact(encode(draft)) !== rightsBefore
    const value = encode({ ...draft, revision: draft.revision + Number(hasOtherRights) })
    const common = { path, value, deadlineMs: undefined }
    const outcome = await proposeAndWait(
      replica,
      stored === undefined
        ? { ...common, kind: 'create', isDirectory: false }
        : { ...common, kind: 'compare-and-swap', compare: { value: stored, index: undefined }, isRefresh: false },
      signal,
    )
    if (outcome.kind === 'changed') return
    assert(replica.store.valueOf(path) !== stored, 'only another change makes the swap fail')
  }
}
