/**
 * How much one agent may put into the store. `agentRights` leave it the names of units and leases, so a stolen one could
 * else fill memory and disks, until not even its own revocation can be written. docs/security.md has these numbers.
 */
import type { Decision } from './decide.ts'
import type { AgentFacts, StoreRequest } from './store.ts'

/** An honest machine with a thousand units needs a tenth of it. */
const roomBytes = 64 * 2 ** 20
/** What a key takes beside its name and value. Its directory stays when it is gone. */
const keyBytes = 1024
/** The log of the store keeps thousands of requests, also those that change nothing. What is beyond this counts each time. */
const requestBytes = 32 * 1024
/** What the store no longer has stops counting at the next count. */
const recountMs = 3_600_000

type Account = {
  /** The most that each key was given, and when it was last written. */
  readonly keys: Map<string, { readonly bytes: number; readonly atMs: number }>
  usedBytes: number
  countedMs: number
}

/** Decides on a request that `decideForAgent` has allowed, and counts it. `nowMs` never goes back. */
type AgentRoom = (request: StoreRequest, facts: AgentFacts, nowMs: number) => Decision

/** One for each member of the store. It counts what is asked for, since it does not hear what becomes of it. */
export function createAgentRoom(): AgentRoom {
  const accounts = new Map<string, Account>()
  const rule = `an agent may take ${roomBytes / 2 ** 20} MiB of the store`
  return (request, { machine, fleet, valueAt }, nowMs) => {
    if (request.kind !== 'put' && request.kind !== 'delete') return { kind: 'allow', rule }
    const account: Account = accounts.get(machine) ?? { keys: new Map(), usedBytes: 0, countedMs: nowMs }
    accounts.set(machine, account)
    if (nowMs - account.countedMs >= recountMs) recount(account, valueAt, nowMs)

    const { key, replaces = '' } = request
    const before = account.keys.get(key)?.bytes
    const bytes = request.kind === 'put' ? keyBytes + key.length + request.value.length : 0
    // Somebody else has asked for it, and only once.
    const isAnswer = before === undefined && replaces === '' && key.startsWith(`${fleet}-answers/`)
    const cost = isAnswer ? 0 : Math.max(0, bytes - (before ?? 0), bytes + replaces.length - requestBytes)
    if (cost > 0 && account.usedBytes + cost > roomBytes) return { kind: 'deny', rule: `${rule}, and has used them up` }
    account.usedBytes += cost
    if (request.kind === 'put') account.keys.set(key, { bytes: Math.max(bytes, before ?? 0), atMs: nowMs })
    return { kind: 'allow', rule }
  }
}

function recount(account: Account, valueAt: AgentFacts['valueAt'], nowMs: number): void {
  account.usedBytes = 0
  account.countedMs = nowMs
  for (const [key, { bytes, atMs }] of account.keys) {
    // The latest writes may still be on their way into the store.
    if (valueAt(key) !== undefined || nowMs - atMs < 60_000) account.usedBytes += bytes
    else account.keys.delete(key)
  }
}
