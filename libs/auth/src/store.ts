/**
 * The store permissions of an agent, which is a machine that runs units and is not a store member. It may read what it
 * needs to run them, and write only its own keys. Everything that is not in the table is denied. docs/security.md shows
 * the same table.
 */
import type { Decision } from './decide.ts'

/** A request as the store will perform it. Keys are decoded and clean, without a trailing slash. */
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
export type AgentFacts = {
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

/** A condition on a write. `name` is the path segment that matched `*`. */
type Condition<Request> = (request: Request, facts: AgentFacts, name: string) => boolean

export type AgentRight = {
  /**
   * A key pattern. `ID` is the agent's machine ID, `*` any one path segment, and `/**` the key itself and its subtree.
   */
  readonly key: string
  readonly read?: true
  readonly put?: Condition<StorePut>
  readonly delete?: Condition<StoreDelete>
  /** The conditions as text, for the denial message and the documentation. */
  readonly only?: string
}

/** The longest TTL that an agent may set, so that its keys disappear soon after it is revoked. */
const ttlSecondsMax = 300
/** The longest TTL of a claim, which must cover the stop timeout of its unit. */
const claimSecondsMax = 3600
/** In bytes. Large enough for the longest response to a log request. */
const valueLengthMax = 1024 * 1024
/** Also applies to reads, because a read with `quorum=true` is written to the Raft log. */
const keyLengthMax = 1024

const always = (): boolean => true
const endsWithin = ({ ttlSeconds = 0 }: StorePut, seconds: number): boolean => ttlSeconds > 0 && ttlSeconds <= seconds
const expires = (put: StorePut): boolean => endsWithin(put, ttlSecondsMax)
const expiring = `with a TTL of at most ${ttlSecondsMax} s`

const isPlacedHere: Condition<unknown> = (_, { fleet, machine, valueAt }, unit) =>
  valueAt(`${fleet}/job/${unit}/target`) === machine

/** Whether a unit exists and is not placed on another machine. Global units have no target machine. */
const mayRunHere = ({ fleet, machine, valueAt }: AgentFacts, unit: string): boolean =>
  valueAt(`${fleet}/job/${unit}/object`) !== undefined &&
  (valueAt(`${fleet}/job/${unit}/target`) ?? machine) === machine

export const agentRights: readonly AgentRight[] = [
  { key: 'FLEET/**', read: true },
  { key: 'FLEET/machines/ID/object', put: expires, delete: always, only: expiring },
  { key: 'FLEET/states/*/ID', put: expires, delete: always, only: expiring },
  {
    key: 'FLEET/job/*/job-state',
    put: (put, facts, unit) =>
      expires(put) && put.value === facts.machine && (put.replaces === facts.machine || mayRunHere(facts, unit)),
    delete: ({ replaces }, { machine }) => replaces === machine,
    only: `with its own ID, for a unit that is not placed elsewhere, ${expiring}`,
  },
  { key: 'FLEET/job/*/ended', put: isPlacedHere, delete: isPlacedHere, only: 'for a unit that is placed on it' },
  {
    key: 'FLEET/claims/*/ID',
    put: (put, facts, unit) =>
      endsWithin(put, claimSecondsMax) && (put.replaces !== undefined || isPlacedHere(put, facts, unit)),
    delete: always,
    only: `for a unit that is placed on it or that it has claimed, with a TTL of at most ${claimSecondsMax} s`,
  },
  { key: 'FLEET/cordon/ID', put: always, delete: always },
  {
    key: 'FLEET-answers/*',
    put: (put, { fleet, machine, valueAt }, id) =>
      expires(put) && valueAt(`${fleet}/log/${machine}/${id}`) !== undefined,
    only: `when it was asked for a log, ${expiring}`,
  },
  { key: 'FLEET-slices/ID/**', read: true },
  { key: 'FLEET-trust/**', read: true },
  { key: 'FLEET-trust/news/certificate-ID', delete: always },
  { key: 'FLEET-trust/machines/ID', put: always },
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

/**
 * Decides whether an agent may make a store request. The returned rule never quotes the agent's input, so it is safe to
 * log.
 */
export function decideForAgent(request: StoreRequest, facts: AgentFacts): Decision {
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
  for (const right of agentRights) {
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
 * does not match. The machine ID is compared literally.
 */
function nameIn(
  parts: readonly string[],
  pattern: string,
  { fleet, overlay, machine }: AgentFacts,
): string | undefined {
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
