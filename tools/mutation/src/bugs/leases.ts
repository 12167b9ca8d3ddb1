/** Bugs against the promises about leases, which are renewed in the leader's memory. */
import type { PlantedBug } from '../planted-bug.ts'

const early = ['ARCHITECTURE.md', 'A lease expires within its TTL of a confirmed renewal'] as const
const idle = ['ARCHITECTURE.md', 'A cluster in which nothing changes appends to its log'] as const
const lessor = 'libs/replica/src/consensus/lessor.ts'
const table = 'libs/replica/src/consensus/lease-table.ts'
const tableTest = 'libs/replica/src/consensus/lease-table.test.ts'
const test = 'libs/kv-server/test/leases.test.ts'

export const leaseBugs: readonly PlantedBug[] = [
  {
    name: 'key-renewals-are-logged',
    about: 'Every refresh of a leased key is an entry.',
    promise: idle,
    file: 'libs/kv-server/src/replica/submit-leased.ts',
    find: 'if (lease === undefined || ',
    replace: 'if (lease === undefined || ttlSeconds > 0 || ',
    test: [test, 'renewals append nothing'],
  },
  {
    name: 'stranger-renews-key',
    about: "A refresh that names another value renews the holder's key.",
    promise: early,
    file: 'libs/kv-server/src/replica/submit-leased.ts',
    find: '(value === undefined || value === store.valueOf(command.path))',
    replace: "value !== ''",
    test: [test, 'only the holder renews a leased key'],
  },
  {
    name: 'renewal-without-quorum',
    about: 'A leader confirms a renewal without asking a majority.',
    promise: early,
    file: lessor,
    find: 'follower !== raft.id && ',
    replace: '',
    test: [test, 'a leader without a quorum confirms no renewal'],
  },
  {
    name: 'renewals-not-shared',
    about: 'Followers do not remember the renewals that their heartbeat replies confirm.',
    promise: early,
    file: lessor,
    find: 'if (renewals !== undefined) this.#table.noteShared',
    replace: 'if (renewals?.length === 0) this.#table.noteShared',
    test: [test, 'expires on time after an election'],
  },
  {
    name: 'forwarded-renewals-forgotten',
    about: 'A follower does not remember the renewals that its own request confirms.',
    promise: early,
    file: 'libs/replica/src/consensus/raft-driver.ts',
    find: 'this.#lessor.noteRequest(request)',
    replace: '',
    test: [test, 'expires on time after an election'],
  },
  {
    name: 'restarted-voter-trusted',
    about: 'A new leader relies on a voter that has lost its renewals in a restart.',
    promise: early,
    file: table,
    find: 'Math.max(this.#completeSinceMs, nowMs - completeForMs)',
    replace: 'Math.min(this.#completeSinceMs, nowMs - completeForMs)',
    test: [tableTest, 'a TTL from the start of a voter'],
  },
  {
    name: 'renewed-lease-expires',
    about: 'The leader appends the expiry of a lease that was renewed after it was due.',
    promise: early,
    file: table,
    find: ' && row.deadlineMs <= nowMs && ',
    replace: ' && ',
    test: [tableTest, 'appends no expiry of a due lease'],
  },
  {
    name: 'renewal-overtakes-expiry',
    about: 'A renewal succeeds although the expiry of its lease is in the log.',
    promise: early,
    file: table,
    find: 'index = Math.max(index, row.expiryIndex)',
    replace: 'index = 0',
    test: [tableTest, 'makes a renewal wait for the expiry'],
  },
  {
    name: 'restored-leases-never-expire',
    about: 'The leases in a snapshot are not tracked.',
    promise: ['docs/decisions/046-renewals-in-memory.md', 'After all members were down, a lease lasts one more TTL'],
    file: 'libs/kv-server/src/replica/store-machine.ts',
    find: 'leases.noteRestored()',
    replace: '',
    test: [test, 'a lease that is restored from a snapshot still expires'],
  },
  {
    name: 'leases-beside-old-member',
    about: 'Keys are leased although a member of the previous release may lead.',
    promise: ['docs/decisions/046-renewals-in-memory.md', 'So renewals are entries, as before, while a member runs it'],
    file: 'libs/kv-server/src/membership.ts',
    find: '{leasesAttribute},',
    replace: "{''}",
    test: [test, 'renewals are entries while a member runs the previous release'],
  },
  {
    name: 'engine-lease-shared',
    about: "Two processes of one machine both renew the engine's lease.",
    promise: ['docs/decisions/031-locks.md', 'its refreshes compare the revision'],
    file: 'libs/fleet/src/registry/engine-writes.ts',
    find: 'baseEngineVersion }), options)',
    replace: 'baseEngineVersion }), { ...options, isValueUnique: true })',
    test: ['libs/fleet/src/leader/leadership.test.ts', 'a leadership ends for good'],
  },
  {
    name: 'stale-refresh-logged',
    about: 'An agent appends entries about keys that it may only read.',
    promise: ['docs/decisions/046-renewals-in-memory.md', "An agent's refresh with a stale index"],
    file: 'libs/kv-server/src/v2/keys.ts',
    find: "checked.kind === 'read' && ",
    replace: "checked.kind === 'directory' && ",
    test: ['apps/fleetd/test/agent-rights.test.ts', 'a refresh with a stale revision'],
  },
]
