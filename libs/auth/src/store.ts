/**
 * What an agent may do in the store. An agent is a machine that runs units and does not keep the store. It reads what it needs
 * to run them, and writes only about itself. What has no row is denied. docs/security.md shows the same table.
 */
import type { Decision } from './decide.ts'

/** A request as the store will perform it. Keys are decoded and clean, without a trailing slash. */
export type StoreRequest =
  /** A read or a watch, of this key and maybe of everything below it. */
  | { readonly kind: 'read'; readonly key: string }
  | StorePut
  | StoreDelete
  /** Makes or removes a directory, or lets the store choose a name in one. */
  | { readonly kind: 'directory'; readonly key: string }
  /** Anything but keys. */
  | { readonly kind: 'route'; readonly method: string; readonly path: string }

type StorePut = Omit<StoreDelete, 'kind'> & {
  readonly kind: 'put'
  readonly value: string
  /** Undefined: it stays for ever. */
  readonly ttlSeconds: number | undefined
  /** Whether it fails if somebody else writes the key first. */
  readonly isConditional: boolean
}

type StoreDelete = {
  readonly kind: 'delete'
  readonly key: string
  /** The value that is gone if the request succeeds; undefined: none. */
  readonly replaces: string | undefined
}

/** Who asks, and what the rules must know about the cluster. */
export type AgentFacts = {
  /** The machine ID in its certificate. */
  readonly machine: string
  /** Where fleet and the overlay keep their keys, without a trailing slash. */
  readonly fleet: string
  readonly overlay: string
  /** What the store has now. */
  readonly valueAt: (key: string) => string | undefined
  /** Whether this is a lease of the overlay for an address in its certificate. */
  readonly isOwnLease: (value: string) => boolean
}

/** `name` is what `*` stands for in the key. */
type Condition<Request> = (request: Request, facts: AgentFacts, name: string) => boolean

export type AgentRight = {
  /** `ID` is the agent's machine ID, `*` any one name, and `/**` the key itself and everything below it. */
  readonly key: string
  readonly read?: true
  readonly put?: Condition<StorePut>
  readonly delete?: Condition<StoreDelete>
  /** The conditions, in words. */
  readonly only?: string
}

/** What a machine has said about itself is gone this long after it was shut out. */
const ttlSecondsMax = 300
/** A claim lasts as long as its unit may take to stop. */
const claimSecondsMax = 3600
/** In bytes. The longest answer with lines of a log fits. */
const valueLengthMax = 1024 * 1024
/** Also of reads: one with `quorum=true` goes into the log of the store. */
const keyLengthMax = 1024

const always = (): boolean => true
const endsWithin = ({ ttlSeconds = 0 }: StorePut, seconds: number): boolean => ttlSeconds > 0 && ttlSeconds <= seconds
const expires = (put: StorePut): boolean => endsWithin(put, ttlSecondsMax)
const expiring = `with a TTL of at most ${ttlSecondsMax} s`

const isPlacedHere: Condition<unknown> = (_, { fleet, machine, valueAt }, unit) =>
  valueAt(`${fleet}/job/${unit}/target`) === machine

/** Global units are placed nowhere. */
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
  // Our clients read it to see whether a store answers.
  { key: '/any/**', read: true },
]

/** With these, clients find the store and its members. */
const openRoutes = ['GET /version', 'GET /health', 'GET /v2/members']

/** Whether an agent may make a request to the store. The rule repeats nothing that the agent has sent. */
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

/** What `*` stands for, or an empty text; undefined: the key does not match. An ID is compared as it is, never as a pattern. */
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
