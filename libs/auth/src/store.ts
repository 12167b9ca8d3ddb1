/**
 * The store permissions of an agent, which is a machine that runs units and is not a store member. It may read the keys
 * that it needs to run them, and write only its own keys. Every request that no `AgentStorePermission` allows is
 * denied. docs/security.md lists the permissions.
 */
import type { AccessDecision } from './decide.ts'

/** A parsed store request, as input for authorization. Keys are decoded and normalized, without a trailing slash. */
export type StoreRequest =
  /** A read or a watch, possibly recursive. */
  | { readonly kind: 'read'; readonly key: string }
  | StorePut
  | StoreDelete
  /** Creates or deletes a directory, or creates an in-order key in one. */
  | { readonly kind: 'directory'; readonly key: string }
  /** A request outside the keys API. */
  | { readonly kind: 'route'; readonly method: string; readonly path: string }

type StorePut = Omit<StoreDelete, 'kind'> & {
  readonly kind: 'put'
  readonly value: string
  /** Undefined if the key has no TTL. */
  readonly ttlSeconds: number | undefined
  /** Whether the write has a condition, so that it fails if another client changes the key first. */
  readonly isConditional: boolean
}

type StoreDelete = {
  readonly kind: 'delete'
  readonly key: string
  /** The current value that the request would overwrite or delete, if there is one. */
  readonly replaces: string | undefined
}

/** The identity of the agent, and the cluster state that the rules depend on. */
export type AgentAuthContext = {
  /** The machine ID in the agent's certificate. */
  readonly machine: string
  /** The key prefixes of fleet and of the overlay, without a trailing slash. */
  readonly fleet: string
  readonly overlay: string
  /** Reads the current value of a key. */
  readonly valueAt: (key: string) => string | undefined
  /** Whether a value is an overlay lease for one of the addresses in the agent's certificate. */
  readonly isOwnLease: (value: string) => boolean
}

/** A condition that an agent's write must meet. `name` is the key segment that matched the pattern's `*`. */
type Condition<Request> = (request: Request, facts: AgentAuthContext, name: string) => boolean

export type AgentStorePermission = {
  /** A key pattern. `ID` is the agent's machine ID, `*` any one path segment, and `/**` the key and its subtree. */
  readonly key: string
  readonly read?: true
  readonly put?: Condition<StorePut>
  readonly delete?: Condition<StoreDelete>
  /** The conditions as text, for the denial message and the documentation. */
  readonly only?: string
}

/** Size limit in bytes of a value that an agent writes. The longest reply to a request for unit logs fits in it. */
const valueLengthMax = 1024 * 1024
/** Length limit of a key. It also applies to reads, because a read with `quorum=true` is written to the Raft log. */
const keyLengthMax = 1024

/** An agent's permissions on keys outside fleet's registry. `agentRights` of `@cluster/fleet` includes them. */
export const agentNonRegistryPermissions: readonly AgentStorePermission[] = [
  { key: 'OVERLAY/**', read: true },
  {
    key: 'OVERLAY/subnets/*',
    put: ({ value, replaces = value, isConditional }, { isOwnLease }) =>
      isConditional && isOwnLease(value) && isOwnLease(replaces),
    delete: ({ replaces }, { isOwnLease }) => replaces !== undefined && isOwnLease(replaces),
    only: 'for a lease of the address with which it has joined',
  },
  // Our clients read this key to probe whether a store is reachable.
  { key: '/any/**', read: true },
]

/** The routes that clients need to discover the store and its members. */
const openRoutes = ['GET /version', 'GET /health', 'GET /v2/members']

/** Decides whether an agent may make a store request. The reason never quotes its input, so it is safe to log. */
export function authorizeAgentRequest(
  rights: readonly AgentStorePermission[],
  request: StoreRequest,
  facts: AgentAuthContext,
): AccessDecision {
  if (request.kind === 'route') {
    const isOpen = openRoutes.includes(`${request.method} ${request.path}`)
    return { kind: isOpen ? 'allow' : 'deny', rule: `beside keys, an agent may only ${openRoutes.join(', ')}` }
  }
  if (request.kind === 'directory') return { kind: 'deny', rule: 'an agent may not change directories' }
  if (request.kind === 'put' && request.value.length > valueLengthMax)
    return { kind: 'deny', rule: `an agent may put at most ${valueLengthMax} bytes` }
  if (request.key.length > keyLengthMax)
    return { kind: 'deny', rule: `an agent may use keys of at most ${keyLengthMax} bytes` }
  const parts = request.key.split('/')
  for (const right of rights) {
    const name = right[request.kind] === undefined ? undefined : nameIn(parts, right.key, facts)
    if (name === undefined) continue
    const rule = `an agent may ${request.kind} ${right.key}`
    const holds =
      request.kind === 'read' ||
      (request.kind === 'put' ? right.put?.(request, facts, name) : right.delete?.(request, facts, name))
    return holds ? { kind: 'allow', rule } : { kind: 'deny', rule: `${rule} only ${right.only}` }
  }
  return { kind: 'deny', rule: `an agent may not ${request.kind} this key` }
}

/**
 * Matches a key against a pattern. Returns the segment that matched `*` (empty without one), or undefined if the key
 * does not match. `FLEET` and `OVERLAY` in the pattern stand for those prefixes, and `ID` for the agent's machine ID.
 */
function nameIn(parts: readonly string[], pattern: string, facts: AgentAuthContext): string | undefined {
  const { fleet, overlay, machine } = facts
  const [top = '', ...below] = pattern.split('/')
  const root = top.replace(/^FLEET|^OVERLAY/, (word) => (word === 'FLEET' ? fleet : overlay)).split('/')
  if (!root.every((part, at) => parts[at] === part)) return undefined
  let name = ''
  for (const [at, wanted] of below.entries()) {
    const part = parts[root.length + at]
    if (wanted === '**') return name
    if (wanted === '*' && part !== undefined) name = part
    else if (part !== wanted.replace(/ID$/, () => machine)) return undefined
  }
  return parts.length === root.length + below.length ? name : undefined
}
