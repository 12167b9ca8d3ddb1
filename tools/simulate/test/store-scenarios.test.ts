import { expect, it } from 'vitest'
import type { ScenarioName } from '../src/store/scenarios.ts'
import { type StoreSimOptions, simulateStore } from '../src/store/simulate-store.ts'

const timeout = 300_000
const seedsMax = 60

/**
 * Runs seeds until each situation has occurred, and expects no violation. A pinned seed would stop reaching its situation
 * with any change of the code.
 */
async function reach(situations: readonly string[], options: StoreSimOptions): Promise<void> {
  const missing = new Set(situations)
  for (let seed = 1; seed <= seedsMax && missing.size > 0; seed += 1) {
    const { violation, reached } = await simulateStore(seed, options)
    expect([seed, violation]).toEqual([seed, undefined])
    for (const situation of reached) missing.delete(situation)
  }
  expect([...missing]).toEqual([])
}

it.each<[string, ScenarioName, string]>([
  ['a member with an empty disk is refused', 'emptied-disk', 'a member exits with kv-server/lost-log'],
  ['the first member of a grown cluster is refused', 'emptied-first-member', 'a handshake is refused with 412'],
  ['a cluster that is founded twice keeps its histories apart', 'double-founding', 'a handshake is refused with 412'],
  ['members with swapped disks do not start', 'swapped-disks', 'a member exits with kv-server/other-member'],
  ['a member with an old copy of its disk is refused', 'old-copy', 'a member exits with kv-server/lost-log'],
  ['a restored backup grows into a cluster', 'restore', 'the members API answers a POST with 201'],
  ['a force flag that is left on acts once', 'force-after-loss', 'a member restarts with the flag left on'],
  ['a member of a working cluster is not forced', 'force-by-mistake', 'a member exits with replica/cluster-alive'],
  ['one wrong clock does not set the time', 'wrong-clock', 'all members start with a wrong clock among them'],
  ['a removal that costs the majority is refused', 'unsafe-removal', 'the members API answers a DELETE with 409'],
  ['a write that waited in a socket past its deadline is refused', 'stalled-stream', 'a call fails with timeout'],
  ['a stream for the former member at an address is refused', 'reused-address', 'a handshake is refused with 412'],
  [
    'a follower gets its snapshot soon although a late request has restarted the transfer',
    'restarted-transfer',
    'a late request restarts a snapshot transfer',
  ],
  [
    'a member closes although its unfinished snapshot cannot be removed',
    'stop-during-transfer',
    'an unfinished snapshot cannot be removed',
  ],
])('%s', { timeout }, (_, scenario, situation) => reach([situation], { scenario }))

it('a member survives crashes and disk faults around snapshots and membership changes', { timeout }, () =>
  reach(
    [
      'a member crashes right after a membership change',
      "a member starts with a leader's snapshot that its log has not recorded",
      'the snapshot of the leader cannot be stored',
      'a leader stops while it sends a snapshot',
      'a member is paused while it starts',
      'a sync fails',
    ],
    {
      scenario: 'membership-changes',
      faults: {
        founders: 3,
        snapshotEvery: 8,
        entriesKept: 0,
        tornWrites: 0.7,
        crashEveryMs: 4_000,
        changeEveryMs: 3_000,
        pauseEveryMs: 4_000,
        transferEveryMs: 500,
      },
    },
  ),
)

it('the v3 services keep their promises at a member that lags', { timeout }, () =>
  reach(
    [
      ...['range', 'txn', 'leaseTimeToLive', 'leaseLeases'].map((method) => `a member that lags gets ${method}`),
      'a watcher resumes at a member that lags',
      'a v3 watcher is compacted',
      'a watch response is fragmented',
      'a watcher is notified of progress',
      'a progress request is answered',
      'a lease is renewed',
      'a lock is acquired',
      'a user without the right is refused',
    ],
    { scenario: 'lagging-member' },
  ),
)

it('a cluster continues from a saved snapshot, also with a bumped revision', { timeout }, () =>
  reach(['a snapshot is restored', 'a snapshot is restored with a bumped revision'], { scenario: 'saved-snapshot' }),
)
