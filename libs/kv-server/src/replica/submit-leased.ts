/** Runs a write with a TTL whose client has asked for a lease (docs/decisions/046-renewals-in-memory.md). */

import { type KeyLease, leasedDeadlineMs, type Store, type StoreCommand } from '@cluster/kv-store'
import type { ProposalCancellation } from '@cluster/replica/internal'
import { keyLeaseTerms } from './leases.ts'
import type { ProposalResult, Replica } from './replica.ts'

/** `renewed`: the key's lease was renewed, and nothing was written. */
export type LeasedWriteResult = ProposalResult | { readonly kind: 'renewed'; readonly modifiedIndex: number }

/** A key with a longer TTL is refreshed so rarely that its exact deadline is worth the entries. */
const leaseSecondsMax = 3600

/**
 * Leases the key with this write, or renews its lease if the write is a conditional refresh with the lease's TTL. In
 * any other case it proposes the command as it is. Calls `settle` exactly once, before any later command is applied.
 */
export function submitLeased(
  replica: Replica,
  { command, ttlSeconds }: { readonly command: StoreCommand; readonly ttlSeconds: number },
  settle: (settled: LeasedWriteResult) => void,
  caller?: ProposalCancellation,
): void {
  const { store } = replica
  const isOfValue =
    command.kind === 'compare-and-swap' ||
    ((command.kind === 'set' || command.kind === 'create') && !command.isDirectory)
  const isLeasable = isOfValue && ttlSeconds >= 1 && ttlSeconds <= leaseSecondsMax
  const propose = (): void => {
    replica.propose(isLeasable ? { ...command, deadlineMs: leasedDeadlineMs(ttlSeconds) } : command, settle, caller)
  }
  const lease = findRenewedLease(store, command, ttlSeconds)
  const signal = caller !== undefined && 'aborted' in caller ? caller : undefined
  if (lease === undefined || signal?.aborted === true) {
    propose()
    return
  }
  const { modifiedIndex } = lease
  // A member whose disk hangs answers no renewal, and its caller must be free to go to another member in time.
  const onAbort = (): void => settle({ kind: 'failed', failure: 'aborted' })
  signal?.addEventListener('abort', onAbort, { once: true })
  replica.renewLease(keyLeaseTerms(lease), (failure) => {
    signal?.removeEventListener('abort', onAbort)
    if (signal?.aborted === true) return
    if (failure === 'too-many') propose()
    else if (failure !== undefined) settle({ kind: 'failed', failure })
    else if (findRenewedLease(store, command, ttlSeconds)?.modifiedIndex === modifiedIndex)
      settle({ kind: 'renewed', modifiedIndex })
    // The key has changed meanwhile, so the log decides.
    else propose()
  })
}

function findRenewedLease(store: Store, command: StoreCommand, ttlSeconds: number): KeyLease | undefined {
  if (command.kind !== 'compare-and-swap' || !command.isRefresh) return undefined
  const lease = store.leaseOf(command.path)
  if (lease?.ttlSeconds !== ttlSeconds) return undefined
  const { index = lease.modifiedIndex, value } = command.compare
  return index === lease.modifiedIndex && (value === undefined || value === store.valueOf(command.path))
    ? lease
    : undefined
}
