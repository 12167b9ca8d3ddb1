import { describe, expect, it } from 'vitest'
import { findConflict } from './history-conflicts.ts'
import {
  advanceHistory,
  generationOf,
  judgeMember,
  judgeStore,
  type MemberState,
  positionAt,
  type StorePosition,
} from './store-history.ts'

type Seat = { readonly id: string; readonly machine: string; readonly peerUrl: string; readonly key: string }
/** A store at one moment, with its CAs: the last one issues certificates. */
type World = {
  readonly position: StorePosition
  readonly seats: readonly Seat[]
  readonly authorities: readonly string[]
  readonly retired: readonly string[]
}

let serial = 0
/** Machine `m2` at host `h2`, or its successor at another host, with a new member ID and a new key. */
const seat = (machine: string, host = machine): Seat => ({
  id: `id${++serial}`,
  machine,
  peerUrl: `https://${host}:2380`,
  key: `key${serial}`,
})

type Change = { seats?: readonly Seat[]; branch?: string; hasJustOpenedAlone?: boolean; generationSeen?: number }

function change(world: World, { seats = world.seats, branch = world.position.branch, ...facts }: Change): World {
  const members = seats.map(({ id, machine, peerUrl }) => ({ id, machine, peerUrl }))
  const owner = seats.length === 1 ? seats[0]?.id : undefined
  const all = { branch, members, owner, hasJustOpenedAlone: false, isRestored: false, generationSeen: 0, ...facts }
  const history = advanceHistory(world.position, all, `t${++serial}`)
  const revision = world.position.index + 5
  return history === undefined ? world : { ...world, seats, position: positionAt(revision, { history, revision }) }
}

const write = (world: World, count = 100): World => ({
  ...world,
  position: { ...world.position, index: world.position.index + count },
})
const restart = (world: World): World => change(world, { hasJustOpenedAlone: world.seats.length === 1 })
const join = (world: World, ...added: Seat[]): World =>
  added.reduce((last, one) => write(change(last, { seats: [...last.seats, one] })), world)
const remove = (world: World, ...machines: string[]): World =>
  write(change(world, { seats: world.seats.filter(({ machine }) => !machines.includes(machine)) }))
const rotate = (world: World): World =>
  write({ ...world, authorities: [`ca${++serial}`], retired: [...world.retired, ...world.authorities] })
const restore = (backup: World, first: Seat, generationSeen = 0): World =>
  write(change(backup, { seats: [first], branch: `c${++serial}`, generationSeen }))
const recover = (world: World, machine: string): World =>
  write(change(world, { seats: world.seats.filter((one) => one.machine === machine), branch: `c+${++serial}` }))

/** A member that serves in this world. */
function serving({ position, seats, authorities, retired }: World, machine: string): MemberState {
  const { id, peerUrl, key } = seats.find((one) => one.machine === machine) ?? expect.unreachable(machine)
  const trust = { issuer: authorities.at(-1) ?? '', authorities: [...authorities], retired: [...retired] }
  const flags = { isAlone: seats.length === 1, isWritable: true, hasServed: true }
  return { machine, member: id, peerUrl, keyId: key, keys: seats.map((one) => one.key), position, ...trust, ...flags }
}

/** A member that starts from an image of this world. Only a sole voter gets its store open, and it writes a great deal. */
const booted = (image: World, machine: string): MemberState =>
  image.seats.length === 1
    ? serving(write(restart(image), 1_000_000), machine)
    : { ...serving(image, machine), isWritable: false, hasServed: false }

const unrecorded: World = { position: positionAt(1), seats: [], authorities: ['ca0'], retired: [] }
const alone = write(change(unrecorded, { seats: [seat('m1')], branch: 'c' }))
const joined = join(alone, seat('m2'), seat('m3'))
const rotated = rotate(joined)
const restoredAlone = restore(rotated, seat('m1'))
const restored = join(restoredAlone, seat('m2'), seat('m3'))
const moved = join(restore(rotated, seat('m1', 'h5')), seat('m2', 'h6'))
const recoveredAlone = recover(rotated, 'm1')
const recovered = join(recoveredAlone, seat('m2'), seat('m3'))
const halfRotated: World = write({ ...joined, authorities: ['ca0', 'ca-next'] })
const single = write(restart(alone))
const restartedOften = Array.from({ length: 40 }).reduce<World>((world) => write(restart(world)), alone)
const olderVersion = write({ ...unrecorded, seats: alone.seats })

/** What happens to `own`, and otherwise what each side reports. The running cluster must never be the stale one. */
function meet(own: MemberState, cluster: MemberState): string {
  expect(judgeMember(cluster, own)).toBeUndefined()
  const stale = judgeMember(own, cluster)
  if (stale !== undefined) return `${stale.reason}: ${stale.remedy}`
  const sides = [findConflict(own, cluster) && 'here', findConflict(cluster, own) && 'there'].filter(Boolean)
  return sides.length === 0 ? 'nothing' : `reported ${sides.join(' and ')}`
}

describe('a member that starts from an image', () => {
  const replaced = join(remove(joined, 'm1'), seat('m1'))
  const succeeded = join(remove(joined, 'm1'), seat('m1', 'h5'))
  it.each<[string, World, string, World, string]>([
    ['the first one alone, after the joins', alone, 'm1', joined, 'set-back: rejoin'],
    ['the first one alone, after a rotation', alone, 'm1', rotated, 'set-back: rejoin'],
    ['the first one alone, after a restore in place', alone, 'm1', restored, 'set-back: replace'],
    ['the first one alone, after a restore on new machines', alone, 'm1', moved, 'set-back: new-id'],
    ['the first one alone, after a recovery', alone, 'm1', recovered, 'set-back: rejoin'],
    ['the first one alone, after it was revoked', alone, 'm1', remove(joined, 'm1'), 'set-back: replace'],
    ['the first one alone, when one other is left', alone, 'm1', remove(joined, 'm1', 'm3'), 'set-back: replace'],
    ['the first one alone, after it was replaced', alone, 'm1', replaced, 'set-back: replace'],
    ['the first one alone, with a successor elsewhere', alone, 'm1', succeeded, 'set-back: new-id'],
    ['one that was stopped for the image', alone, 'm1', join(restart(alone), seat('m2')), 'set-back: rejoin'],
    ['one whose timeline is forgotten', alone, 'm1', join(restartedOften, seat('m2')), 'set-back: rejoin'],
    ['one from before there was a history', olderVersion, 'm1', joined, 'set-back: rejoin'],
    ['the one that restored, before the others joined', restoredAlone, 'm1', restored, 'set-back: rejoin'],
    ['the one that recovered, before the others joined', recoveredAlone, 'm1', recovered, 'set-back: rejoin'],
    ['the first one, before a rotation', joined, 'm1', rotated, 'retired-ca: rejoin'],
    ['a later one, before a rotation', joined, 'm3', rotated, 'retired-ca: rejoin'],
    ['a later one, before two rotations', joined, 'm3', rotate(rotated), 'retired-ca: rejoin'],
    ['a later one, before a rotation and a restore in place', joined, 'm3', restored, 'superseded: replace'],
    ['a later one, before a restore in place', rotated, 'm3', restored, 'superseded: replace'],
    ['the first one, before a restore in place', rotated, 'm1', restored, 'superseded: replace'],
    ['the first one, before its recovery', rotated, 'm1', recovered, 'superseded: rejoin'],
    ['a later one that was revoked since', joined, 'm3', remove(joined, 'm3'), 'revoked: replace'],
    ['the first one that was replaced since', joined, 'm1', replaced, 'revoked: replace'],
    // These have no quorum, so the other side has nothing to fear.
    ['a later one, before a restore on new machines', rotated, 'm3', moved, 'reported here'],
    ['a later one, before a restore of an older CA', rotated, 'm3', restore(joined, seat('m2', 'h6')), 'reported here'],
    ['a later one that a recovery has left out', rotated, 'm3', recover(rotated, 'm2'), 'reported here'],
    // The store's own handshake refuses an older log, and cannot tell these from a restart.
    ['a later one, after the joins', joined, 'm3', write(joined), 'nothing'],
    ['a later one, after the rotation', rotated, 'm3', write(rotated), 'nothing'],
    ['a later one, after the restore', restored, 'm3', write(restored), 'nothing'],
  ])('%s', (_, image, machine, cluster, outcome) => {
    expect(meet(booted(image, machine), serving(cluster, 'm2'))).toBe(outcome)
  })

  it('is recognised if the image has its memory, and the store goes on without a restart', () => {
    expect(meet(serving(write(alone, 1_000_000), 'm1'), serving(joined, 'm2'))).toBe('set-back: rejoin')
  })

  it.each([
    ['a later state', write(alone), 'set-back'],
    ['a later start', single, 'set-back'],
    ['a restore in place', restore(alone, seat('m1')), 'superseded'],
  ])('is recognised, as the only member, by its own statement about %s', (_, later, reason) => {
    expect(judgeMember(booted(alone, 'm1'), serving(later, 'm1'))).toEqual({ reason, remedy: 'recover' })
  })
})

it.each<[string, MemberState, MemberState]>([
  ['a member that lags', serving(joined, 'm3'), serving(write(joined), 'm2')],
  ['a member that has missed a join', booted(joined, 'm3'), serving(join(joined, seat('m4')), 'm2')],
  [
    'the first member, with a new one that lags',
    serving(write(alone), 'm1'),
    { ...serving(joined, 'm2'), position: alone.position },
  ],
  ['a member in the middle of a rotation', booted(joined, 'm3'), serving(halfRotated, 'm2')],
  [
    'a member that has yet to drop the old CA',
    serving({ ...rotated, authorities: ['ca0', ...rotated.authorities], retired: [] }, 'm3'),
    serving(rotated, 'm2'),
  ],
  [
    'a member that is revoked while it runs',
    { ...serving(joined, 'm3'), isWritable: false },
    serving(remove(joined, 'm3'), 'm2'),
  ],
  [
    'the last member, with one that has left',
    serving(write(restart(remove(joined, 'm2', 'm3'))), 'm1'),
    booted(joined, 'm1'),
  ],
  ['the only member after a restart, with its earlier statement', serving(single, 'm1'), serving(alone, 'm1')],
  [
    'the only member after many restarts, with its earliest statement',
    serving(restartedOften, 'm1'),
    serving(alone, 'm1'),
  ],
  [
    'a member that starts, with its statement from a recovery that was given up',
    booted(rotated, 'm1'),
    { ...serving(recoveredAlone, 'm1'), isWritable: false },
  ],
  [
    'a member with a new address',
    { ...booted(joined, 'm3'), peerUrl: 'https://new:2380' },
    serving(write(joined), 'm2'),
  ],
])('nothing is fenced or reported for %s', (_, own, other) => {
  expect([judgeMember(own, other), findConflict(own, other)]).toEqual([undefined, undefined])
})

it.each<[string, MemberState, MemberState]>([
  ['a restore while the cluster runs', serving(write(rotated), 'm3'), serving(moved, 'm2')],
  ['a restore that has replaced its CA', serving(write(rotated), 'm3'), serving(rotate(moved), 'm2')],
  ['a restore at the same addresses', serving(write(rotated), 'm3'), serving(restored, 'm2')],
  [
    'a restore of a CA that was replaced since',
    serving(rotated, 'm3'),
    serving(restore(joined, seat('m1', 'h5')), 'm1'),
  ],
  [
    'a restore of an only member that restarted right after its backup',
    booted(alone, 'm1'),
    serving(restore(write(alone, 20), seat('m1', 'h5')), 'm1'),
  ],
  ['two restores of one backup', serving(moved, 'm2'), serving(restoredAlone, 'm1')],
  [
    'a restore of a backup from before a recovery',
    serving(recover(recovered, 'm1'), 'm1'),
    serving(restoredAlone, 'm1'),
  ],
  ['a recovery while the others run', serving(write(rotated), 'm3'), serving(recoveredAlone, 'm1')],
  [
    'an old image that other machines have joined',
    serving(join(restart(alone), seat('m7')), 'm7'),
    serving(joined, 'm2'),
  ],
])('both sides go on, and report the other, after %s', (_, one, other) => {
  expect(meet(one, other)).toBe('reported here and there')
})

it.each<[string, World, World, ReturnType<typeof judgeStore>]>([
  ['the same store later', joined, write(joined), 'follow'],
  ['a store with a further member', joined, join(joined, seat('m4')), 'follow'],
  ['an only member that has restarted', alone, single, 'follow'],
  ['an only member that has restarted very often', alone, restartedOften, 'follow'],
  ['a store that has begun its history', olderVersion, join(olderVersion, seat('m2')), 'follow'],
  ['a restore of an earlier state', write(rotated, 10_000), restored, 'follow'],
  ['a recovery on a member that lagged', write(rotated, 10_000), recoveredAlone, 'follow'],
  ['a second restore of one backup on the same machine', restored, restore(rotated, seat('m1'), 1), 'follow'],
  ['a member that lags', write(joined), joined, 'behind'],
  ['a member that has missed a join', join(joined, seat('m4')), joined, 'behind'],
  ['the first machine before the joins', joined, alone, 'gone-back'],
  ['the first machine before the joins, with a higher index', joined, write(restart(alone), 1_000_000), 'gone-back'],
  ['the first machine, without a history', joined, write(olderVersion, 1_000_000), 'gone-back'],
  [
    'an earlier image of the only member, with a higher index',
    write(alone),
    write(restart(alone), 1_000_000),
    'gone-back',
  ],
  ['the store from before a restore', restored, write(rotated, 1_000_000), 'gone-back'],
  ['the store from before a recovery', recoveredAlone, write(rotated, 1_000_000), 'gone-back'],
  ['another restore of one backup', restored, moved, 'gone-back'],
])('an agent that meets %s', (_, seen, store, verdict) => {
  expect(judgeStore(seen.position, store.position)).toBe(verdict)
})

it('a history does not change while nothing happens, and remembers where former members were', () => {
  expect(restart(joined)).toBe(joined)
  expect(moved.position.former.map(({ peerUrl }) => peerUrl)).toEqual(['m1', 'm2', 'm3'].map((m) => seat(m).peerUrl))
  expect([restored.position.former, generationOf(restored.position)]).toEqual([[], 1])
})
