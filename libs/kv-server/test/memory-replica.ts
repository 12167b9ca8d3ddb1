/** A replica without a log: commands are applied in the turn in which they are proposed, in the order of their entries. */

import { createMvccStore, createStore, type Store } from '@cluster/kv-store'
import { silentLogger } from '@cluster/prelude'
import {
  checkMembershipChange,
  type ProposalFailure,
  type ReplicaPort,
  type ReplicaStatus,
  type SettledProposal,
  systemTimers,
} from '@cluster/replica/internal'
import { NotCommittedError } from '../src/replica/commit.ts'
import { createMembershipStore } from '../src/replica/membership-store.ts'
import { createMvccReplica } from '../src/replica/mvcc-replica.ts'
import { createReclaimer } from '../src/replica/reclaimer.ts'
import type { Replica } from '../src/replica/replica.ts'
import { applyCommand } from '../src/replica/store-machine.ts'
import type { LoggedCommand, LoggedOutcome } from '../src/replica/stores.ts'

export type MemoryReplicaOptions = {
  /** The store's time; the test moves it. */
  readonly clock?: { nowMs: number }
  readonly store?: Store
  /** Whether `proposed` is filled: not where there are millions. */
  readonly keepsProposed?: boolean
}

/** What the tests may change while it runs. */
export type MemoryReplica = Replica & {
  /** Each further proposal fails like this. */
  failure: ProposalFailure | undefined
  /** Proposals wait here instead of being applied when it is not undefined. */
  held: (() => void)[] | undefined
  leaderId: string | undefined
  hasRoom: boolean
  /** Expires what is due. */
  readonly sync: () => void
  /** All commands that were proposed. */
  readonly proposed: LoggedCommand[]
}

/** Member `8e9e05c52164694d` of cluster `cdf818194e3a8c32`, since 2026-11-21T05:00:00Z. */
export function createMemoryReplica({
  clock = { nowMs: Date.UTC(2026, 10, 21, 5) },
  store = createStore(),
  keepsProposed = true,
}: MemoryReplicaOptions = {}): MemoryReplica {
  const startedMs = clock.nowMs
  const proposed: LoggedCommand[] = []
  let appliedIndex = 4
  const memberId = '8e9e05c52164694d'

  const stores = { store, mvcc: createMvccStore() }
  const apply = (command: LoggedCommand): SettledProposal<LoggedOutcome> => {
    appliedIndex += 1
    const outcome = applyCommand(stores, command, { index: appliedIndex, timeMs: clock.nowMs })
    return { kind: 'applied', outcome, index: appliedIndex, term: 2 }
  }

  const replica: Omit<MemoryReplica, 'propose' | 'v3'> & Pick<ReplicaPort<LoggedCommand, LoggedOutcome>, 'propose'> = {
    store,
    failure: undefined,
    held: undefined,
    leaderId: memberId,
    hasRoom: true,
    proposed,
    get appliedIndex() {
      return appliedIndex
    },
    appliedTerm: 2,
    members: [memberId],
    changeMembers: async (change) => {
      const membership = createMembershipStore(store)
      const state = { ...membership.read(''), voters: [memberId], silent: [] }
      const refusal = checkMembershipChange(change, state, { isStandalone: true })
      if (refusal !== undefined) throw refusal
      if (replica.failure !== undefined) throw new NotCommittedError('a membership change', replica.failure)
      appliedIndex += 1
      membership.change(change, appliedIndex)
    },
    transferLeadership: (target) => {
      replica.leaderId = target
    },
    get status(): ReplicaStatus {
      return {
        memberId,
        clusterId: 'cdf818194e3a8c32',
        leaderId: replica.leaderId,
        problems: [],
        peerProblems: [],
        voters: [memberId],
        comparedIndex: 0,
        followers: {},
        network: { commitIndex: 0, peers: {} },
        leaderSinceMs: startedMs,
        startedMs,
        isLeader: replica.leaderId === memberId,
        hasRoom: replica.hasRoom,
      }
    },
    nowMs: () => clock.nowMs,
    clockOffsetMs: () => 0,
    majorityClockOffsetMs: () => 0,
    propose: (command, settle, caller) => {
      if (keepsProposed) proposed.push(command)
      const { failure, held } = replica
      if (failure !== undefined) return settle({ kind: 'failed', failure })
      if (held !== undefined) {
        held.push(() => settle(apply(command)))
        if (caller instanceof AbortSignal)
          caller.addEventListener('abort', () => settle({ kind: 'failed', failure: 'aborted' }))
        return
      }
      settle(apply(command))
    },
    readIndex: (settle) => {
      const { failure, held } = replica
      if (failure === undefined && held !== undefined) held.push(() => settle(undefined))
      else settle(failure)
    },
    // The deadlines in the store stand in for the leader's memory.
    renewLease: ({ id }, settle) => {
      if (replica.failure === undefined && /^-?\d/.test(id))
        stores.mvcc.apply({ kind: 'lease-renew', ids: [BigInt(id)] }, { timeMs: clock.nowMs })
      replica.readIndex((failure) => settle(failure, undefined))
    },
    readLease: (id, settle) =>
      replica.readIndex((failure) =>
        settle(failure, (stores.mvcc.leases.get(BigInt(id))?.deadlineMs ?? 0) - clock.nowMs),
      ),
    sync: () => {
      apply({ kind: 'sync', timeMs: clock.nowMs })
      for (const { id, deadlineMs } of [...stores.mvcc.leases.values()])
        if (deadlineMs <= clock.nowMs) apply({ kind: 'lease-revoke', id })
    },
  }
  const v3 = createMvccReplica(stores, replica, {
    log: silentLogger,
    timers: systemTimers,
    reclaim: createReclaimer(stores.mvcc, systemTimers),
  })
  return Object.assign(replica, { v3 }) as MemoryReplica
}
