/**
 * The storage quota of an agent. `agentRights` let an agent choose unit and lease names freely, so without a quota a
 * compromised agent could fill the store until even its own revocation cannot be written. docs/security.md lists these
 * numbers.
 */
import type { AccessDecision } from './decide.ts'
import type { AgentAuthContext, StoreRequest } from './store.ts'

/** The quota per agent. A machine with a thousand units uses a tenth of it. */
const quotaBytes = 64 * 2 ** 20
/**
 * The bytes charged to the quota for each key, in addition to its name and value. They also pay for the key's parent
 * directory, which stays in the store after the key is deleted.
 */
const keyBytes = 1024
/**
 * Every request is charged for its bytes above this size, even if it does not grow the store, because the Raft log
 * retains thousands of recent requests.
 */
const requestBytes = 32 * 1024
/** How often usage is recounted, which releases the quota of deleted and expired keys. */
const recountMs = 3_600_000

type Account = {
  /** For each key, the largest size that was written and the time of the last write. */
  readonly keys: Map<string, { readonly bytes: number; readonly atMs: number }>
  usedBytes: number
  countedMs: number
}

/** Charges an authorized request to the agent's quota, or denies it if the quota is used up. `nowMs` is monotonic. */
type AgentQuota = (request: StoreRequest, facts: AgentAuthContext, nowMs: number) => AccessDecision

/** Creates one store member's quota accounts. Requests are charged once authorized, whether or not they succeed. */
export function createAgentStorageQuota(): AgentQuota {
  const accounts = new Map<string, Account>()
  const rule = `an agent may take ${quotaBytes / 2 ** 20} MiB of the store`
  return (request, { machine, fleet, valueAt }, nowMs) => {
    if (request.kind !== 'put' && request.kind !== 'delete') return { kind: 'allow', rule }
    const account: Account = accounts.get(machine) ?? { keys: new Map(), usedBytes: 0, countedMs: nowMs }
    accounts.set(machine, account)
    if (nowMs - account.countedMs >= recountMs) recount(account, valueAt, nowMs)

    const { key, replaces = '' } = request
    const before = account.keys.get(key)?.bytes
    const bytes = request.kind === 'put' ? keyBytes + key.length + request.value.length : 0
    // Unit logs that an agent writes on request are free the first time, because another client asked for them.
    const isAnswer = before === undefined && replaces === '' && key.startsWith(`${fleet}-answers/`)
    const cost = isAnswer ? 0 : Math.max(0, bytes - (before ?? 0), bytes + replaces.length - requestBytes)
    if (cost > 0 && account.usedBytes + cost > quotaBytes)
      return { kind: 'deny', rule: `${rule}, and has used them up` }
    account.usedBytes += cost
    if (request.kind === 'put') account.keys.set(key, { bytes: Math.max(bytes, before ?? 0), atMs: nowMs })
    return { kind: 'allow', rule }
  }
}

function recount(account: Account, valueAt: AgentAuthContext['valueAt'], nowMs: number): void {
  account.usedBytes = 0
  account.countedMs = nowMs
  for (const [key, { bytes, atMs }] of account.keys) {
    // A recently written key counts toward the quota even if it is missing, because the write may not be applied yet.
    if (valueAt(key) !== undefined || nowMs - atMs < 60_000) account.usedBytes += bytes
    else account.keys.delete(key)
  }
}
