/**
 * What an operator does during a run. Each scenario states what the store still guarantees, and leaves the cluster in a
 * state from which it must recover. The run's random faults continue, except where a guarantee needs them suspended.
 */
import { type FaultRates, Process, violated } from '@cluster/testing/internal/sim'
import { proposalTimeoutMs } from './clients.ts'
import type { Machine } from './machine.ts'
import { epochMs } from './member.ts'
import { peerUrlOf } from './network.ts'
import type { Operator } from './operator.ts'
import { type SavedSnapshot, saveSnapshot } from './v3/maintenance-calls.ts'
import { backupOf, copyOf, emptyVolume, restoreOnto, type Volume } from './volume.ts'

export type Scenario = {
  /** The scenario's share of the runs, relative to the others. */
  readonly weight: number
  /** The possible numbers of founding members. Default: as the seed draws it. */
  readonly founders?: readonly number[]
  /** Replace some of the rates that the seed draws. */
  readonly faults?: Partial<FaultRates>
  readonly run: (operator: Operator) => Promise<void>
}

/** A member that misses a few entries needs a snapshot. */
const shortLog = { snapshotEvery: 8, entriesKept: 0 }

export const scenarios = {
  'membership-changes': { weight: 16, run: changeMembers },
  'emptied-disk': { weight: 2, founders: [1, 3, 3, 5], run: emptyOneDisk },
  'emptied-first-member': { weight: 1, founders: [1], run: emptyFirstMember },
  'double-founding': { weight: 2, founders: [3, 3, 5], run: foundTwice },
  'swapped-disks': { weight: 1, founders: [1, 2, 3], run: swapDisks },
  'old-copy': { weight: 2, founders: [3, 3, 5], run: rollBackDisk },
  restore: { weight: 2, founders: [1, 3], run: restoreBackup },
  'force-after-loss': { weight: 3, founders: [2, 3, 3, 5], run: forceAfterLoss },
  'force-by-mistake': { weight: 2, founders: [3, 3, 5], run: forceByMistake },
  'wrong-clock': { weight: 2, founders: [3, 3, 5], run: bootWithWrongClock },
  'unsafe-removal': { weight: 1, founders: [3, 5], run: removeHealthyMember },
  'stalled-stream': { weight: 2, founders: [3], run: stallStream },
  'reused-address': { weight: 1, founders: [5], run: reuseAddress },
  'conflicting-tail': { weight: 1, founders: [3, 5], faults: shortLog, run: leaveConflictingTail },
  'restarted-transfer': { weight: 1, founders: [3], faults: shortLog, run: replaySnapshotRequest },
  'stop-during-transfer': { weight: 1, founders: [3], faults: shortLog, run: stopDuringTransfer },
  'idle-cluster': { weight: 1, founders: [3, 5], faults: shortLog, run: catchUpWhileIdle },
  'lagging-member': { weight: 4, founders: [3, 3, 5], run: callLaggingMember },
  'saved-snapshot': { weight: 2, founders: [1, 3], run: restoreSavedSnapshot },
} as const satisfies Record<string, Scenario>

export type ScenarioName = keyof typeof scenarios

/** Adds and removes members at random, from the founding on. A request may time out, and still take effect. */
async function changeMembers(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const machinesMax = Math.max(5, world.drawn.founders + 1)
  /** Machines with two requests are never removed, because the second could then add a member that does not run. */
  const addedTwice = new Set<Machine>()
  let removing: string | undefined
  world.inject(world.drawn.changeEveryMs, () => {
    const at = operator.anyMember()
    if (at === undefined) return
    if (cluster.machines.length < machinesMax && world.chance(0.5)) {
      const machine = cluster.install({})
      operator.join(machine)
      if (world.chance(0.4)) {
        addedTwice.add(machine)
        requestAdditionTwice(operator, at, machine)
      } else operator.requestAddition(at, machine)
      return
    }
    if (removing === undefined || cluster.history.removed.has(removing)) {
      // If one of two voters is removed and the other misses the commit, that one needs --force-new-cluster.
      const candidates = cluster.members.filter((machine) => !addedTwice.has(machine))
      if ((cluster.history.raft.latest?.configuration.voters.length ?? 0) < 3 || candidates.length === 0) return
      removing = world.pick(candidates).id
    }
    operator.request(at, { method: 'DELETE', path: `/${removing}` })
  })
  await operator.sleep(4_000)
  if (world.chance(0.2)) {
    startWebServer(operator, 'web')
    operator.requestAddition(operator.anyMember(), { name: 'web' }, true)
  }
  await operator.sleep(16_000)
}

/** A member ID contains the second of the request, so a retry at a lagging member asks for another ID at the same URL. */
function requestAdditionTwice(operator: Operator, lagging: Machine, machine: Machine): void {
  const { cluster, world } = operator
  world.timeline.after(1_000 - (((lagging.replica?.nowMs() ?? 0) + 150) % 1_000), () => {
    const { leader } = cluster
    if (leader !== undefined) world.mute(leader.name, [lagging.name], 500)
    operator.requestAddition(leader, machine)
    world.timeline.after(300, () => operator.requestAddition(lagging, machine))
  })
}

/** An unrelated server at a peer URL answers every request with 409 or 410. No member may exit because of it. */
function startWebServer({ cluster, world }: Operator, host: string): void {
  cluster.network.listen({
    host,
    process: new Process(world),
    view: () => undefined,
    history: () => undefined,
    hasData: () => false,
    receive: () => ({ kind: 'refuse', status: world.pick([409, 410]), reason: 'Gone' }),
    answer: () => undefined,
  })
}

/** Grows the cluster to at least this size, runs it under faults for a while, and lets it settle. */
async function prepare(operator: Operator, size: number): Promise<readonly Machine[]> {
  await operator.settle()
  while (operator.cluster.members.length < size) {
    await operator.add()
    await operator.settle()
  }
  await operator.withFaults(4_000)
  return operator.cluster.members
}

/** Starts a member with an empty disk. It must exit without having taken part, and the cluster loses nothing. */
async function emptyDisk(operator: Operator, machine: Machine): Promise<void> {
  const { cluster, world } = operator
  const { id } = machine
  machine.stop()
  const original = machine.disk.mount(emptyVolume(cluster.newHistory()))
  world.say(`the disk of ${machine.name} is empty`)
  machine.allowedExits = ['kv-server/lost-log', 'replica/refounded']
  machine.start()
  await operator.waitForExit(machine)
  if (world.chance(0.5)) await operator.replace(machine, id)
  else remount(machine, original)
  await operator.withFaults(6_000)
}

function remount(machine: Machine, volume: Volume): void {
  machine.stop()
  machine.environment.world.say(`${machine.name} gets its own disk back`)
  machine.disk.mount(volume)
  machine.allowedExits = []
  machine.start()
}

async function emptyOneDisk(operator: Operator): Promise<void> {
  await emptyDisk(operator, operator.world.pick(await prepare(operator, 3)))
}

/** The first member of a grown cluster has settings that name only itself, so it founds a cluster with the same IDs. */
async function emptyFirstMember(operator: Operator): Promise<void> {
  const [first] = await prepare(operator, 3)
  if (first !== undefined) await emptyDisk(operator, first)
}

/**
 * A majority starts with empty disks while the others are down, and founds the cluster again. When the others return,
 * the two histories must not mix, and the members with the old data must keep running.
 */
async function foundTwice(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  const emptied = members.slice(0, (members.length + 1) / 2)
  for (const machine of members) machine.stop()
  const second = cluster.newHistory()
  world.say(`the disks of ${emptied.map(({ name }) => name).join(', ')} are empty`)
  const originals = emptied.map((machine) => ({ machine, volume: machine.disk.mount(emptyVolume(second)) }))
  for (const machine of emptied) {
    machine.allowedExits = ['kv-server/lost-log', 'replica/refounded']
    machine.start()
  }
  await operator.waitFor(() => (second.raft.committedIndex > 1 ? undefined : 'the empty members elect no leader'), {
    pollMs: 1,
  })
  // In some runs they stop before their first command, and so have a log but no cluster incarnation.
  if (world.chance(0.6)) for (const machine of emptied) machine.stop()
  else await operator.sleep(3_000 * world.random.next() ** 4)
  for (const machine of members) machine.start()
  await operator.sleep(4_000)
  for (const machine of emptied) machine.stop()
  for (const { machine, volume } of originals) remount(machine, volume)
  await operator.withFaults(5_000)
}

/** Two members get each other's disk. Both must refuse to start, and work again with their own. */
async function swapDisks(operator: Operator): Promise<void> {
  const members = await prepare(operator, 2)
  const one = operator.world.pick(members)
  const other = operator.world.pick(members.filter((machine) => machine !== one))
  for (const machine of [one, other]) machine.stop()
  operator.world.say(`${one.name} and ${other.name} swap their disks`)
  one.disk.mount(other.disk.mount(one.disk.volume))
  for (const machine of [one, other]) {
    machine.allowedExits = ['kv-server/other-member']
    machine.start()
  }
  for (const machine of [one, other]) await operator.waitForExit(machine)
  const volume = one.disk.volume
  remount(one, other.disk.volume)
  remount(other, volume)
  await operator.withFaults(8_000)
}

/**
 * A follower is set back to an old copy of its disk, as by a VM snapshot. A peer can refuse it only if it has seen and
 * recorded a later state (docs/formats/peer.md), so the scenario waits for that. Then the follower must exit, and nothing
 * may be lost.
 */
async function rollBackDisk(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  const machine = world.pick(members.filter((one) => one !== cluster.leader))
  const copy = copyOf(machine.disk.volume)
  const copiedIndex = cluster.history.raft.diskOf(machine.id)?.lastIndex ?? 0
  await operator.waitFor(
    () => ((machine.replica?.appliedIndex ?? 0) > copiedIndex ? undefined : `${machine.name} applies nothing`),
    { retry: () => cluster.clients.burst(machine, 12) },
  )
  // Its peers record the new index, and write that down within five seconds.
  await operator.sleep(6_500)
  machine.stop()
  world.say(`${machine.name} gets an old copy of its disk`)
  // The copy counts as a history of its own, so any vote or acknowledgement that its peers accept is a violation.
  const latest = machine.disk.mount({ ...copy, history: cluster.newHistory(), isOutdated: true })
  machine.allowedExits = ['kv-server/lost-log']
  // Without a leader, whose heartbeat would expose the loss, only the handshake keeps the copy from voting.
  const leader = world.chance(0.5) ? cluster.leader : undefined
  leader?.stop()
  machine.start()
  await operator.sleep(leader === undefined ? 0 : 3_000)
  leader?.start()
  await operator.withFaults(1_000)
  await operator.waitForExit(machine)
  if (world.chance(0.5)) await operator.replace(machine)
  else remount(machine, latest)
  await operator.withFaults(3_000)
}

/** After a forced start: grows the cluster again, and restarts its first member with the flag still set or removed. */
async function regrow(operator: Operator, survivor: Machine): Promise<void> {
  const { world } = operator
  if (world.chance(0.4)) survivor.settings = { ...survivor.settings, isForcedNewCluster: false }
  if (world.chance(0.5)) survivor.crash(0)
  for (let left = world.pick([1, 2]); left > 0; left -= 1) await operator.add()
  await operator.withFaults(3_000)
  if (survivor.settings.isForcedNewCluster === true) world.reach('a member restarts with the flag left on')
  survivor.crash(world.downMs())
  await operator.withFaults(3_000)
}

/**
 * Restores a backup of a member on its own machine while the others keep running. The new cluster must have everything
 * that this member had applied before the backup. The old members must neither mix with it nor exit.
 */
async function restoreBackup(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 1)
  const machine = world.pick(members)
  machine.member?.noteStoreIndex()
  const backup = await backupOf(machine.disk.volume, world)
  await operator.withFaults(2_000)
  machine.stop()
  world.say(`${machine.name} is restored from its backup`)
  machine.disk.mount(backup)
  if (!(await operator.force(machine))) violated('a backup can be restored', `${machine.name} refuses`)
  cluster.history = machine.history
  const peerUrl = peerUrlOf(machine.name)
  await operator.waitFor(
    () => (machine.member?.view?.members[0]?.peerUrls[0] === peerUrl ? undefined : 'the peer URL is not updated'),
    { retry: () => operator.request(operator.anyMember(), { method: 'PUT', path: `/${machine.id}`, peerUrl }) },
  )
  await regrow(operator, machine)
  for (const other of members) if (other !== machine) other.stop()
}

/**
 * All members but one are lost, and the survivor is forced. It must keep everything that it had applied; writes that
 * only the others had are lost. Members that return later must not mix with it, and must not be told to delete data.
 */
async function forceAfterLoss(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 2)
  const variant = world.pick(['plain', 'pending-change', 'removed'] as const)
  const survivor = (variant === 'pending-change' ? cluster.leader : undefined) ?? world.pick(members)
  const lost = members.filter((machine) => machine !== survivor)
  if (variant === 'removed' && members.length >= 3) {
    await operator.remove(survivor.id)
    await operator.sleep(200)
    world.reach('a removed member is forced')
  }
  for (const machine of lost) machine.stop()
  if (variant === 'pending-change' && survivor.replica?.status.isLeader === true) {
    operator.requestAddition(survivor, { name: 'never-started' }, false)
    await operator.sleep(200)
    world.reach('a member is forced with an uncommitted membership change')
  }
  if (!(await operator.force(survivor))) violated('a survivor can be forced', `${survivor.name} refuses`)
  cluster.history = survivor.history
  for (const machine of lost) {
    machine.allowedExits = ['kv-server/removed']
    if (world.chance(0.6)) machine.start()
  }
  await regrow(operator, survivor)
  for (const machine of lost) machine.stop()
}

/**
 * Forces one member of a healthy cluster. It must refuse while it reaches the others. If a partition hides them, it
 * becomes a cluster of its own, and the majority must go on unharmed when the partition ends.
 */
async function forceByMistake(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  const machine = world.pick(members.filter((one) => one !== cluster.leader))
  if (world.chance(0.5)) world.isolate([machine.name], cluster.names, 1_000)
  if (await operator.force(machine)) {
    // A member that starts has no leader yet, and must still not exit on the word of the forced one.
    await operator.sleep(1_500)
    world.pick(cluster.members).crash(0)
    await operator.sleep(2_500)
    await operator.replace(machine)
  } else {
    machine.settings = { ...machine.settings, isForcedNewCluster: false }
    machine.mayForce = false
    machine.start()
  }
  await operator.withFaults(8_000)
}

/** All members stop, and a minority boots with a wrong clock. The cluster time must be that of the majority. */
async function bootWithWrongClock(operator: Operator): Promise<void> {
  const { world } = operator
  const members = await prepare(operator, 3)
  const wrong = members.slice(0, members.length >> 1)
  for (const skewMs of [world.pick([60_000, 3e10]), world.pick([-3e10, 3e10])]) {
    // If a voter is missing for five seconds, the earlier reading wins. So a clock that is behind needs all of them.
    const isMissing = skewMs > 0 && world.chance(0.6)
    if (skewMs < 0 || isMissing) await operator.settle()
    for (const machine of members) machine.stop()
    await operator.sleep(skewMs < 0 ? 10_000 : 1_000)
    for (const machine of wrong) machine.bootSkewMs = skewMs
    world.say(`the clocks of ${wrong.map(({ name }) => name).join(', ')} are off by ${skewMs} ms`)
    const delayMs = isMissing ? 9_000 : 3_000 * world.random.next()
    for (const machine of members) {
      machine.start()
      await operator.sleep(machine === members[wrong.length] ? delayMs : 0)
    }
    await operator.settle()
    world.reach('all members start with a wrong clock among them')
    if (skewMs > 0) await operator.withFaults(4_000)
  }
}

/**
 * With as many members down as the cluster tolerates, the removal of a healthy one must be refused. Before
 * the dead members are replaced, their addresses go to a web server.
 */
async function removeHealthyMember(operator: Operator): Promise<void> {
  const { world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  const [down, healthy] = [members.slice(0, members.length >> 1), members.slice(members.length >> 1)]
  for (const machine of down) machine.stop()
  await operator.sleep(7_000)
  operator.request(world.pick(healthy), { method: 'DELETE', path: `/${world.pick(healthy).id}` }, (status) => {
    if (status !== 409) violated('a removal that costs the majority is refused', `the answer is ${status}`)
  })
  // If only the leader holds the removal back, the answer is a timeout, which the crash below must not cut off.
  await operator.sleep(8_000)
  for (const { name } of down) startWebServer(operator, name)
  world.pick(healthy).crash(0)
  await operator.sleep(1_000)
  for (const machine of down) await operator.replace(machine)
  // Even at the addresses of all other voters, web servers end no member.
  await operator.settle()
  const others = operator.cluster.members.slice(1)
  for (const machine of others) machine.stop()
  for (const { name } of others) startWebServer(operator, name)
  await operator.sleep(2_000)
  for (const machine of others) machine.start()
  await operator.withFaults(3_000)
}

/**
 * A follower's forwarded writes wait in a socket buffer, either past their deadline, or while the leader is replaced and
 * elected again. The leader must append none of them late, and none twice.
 */
async function stallStream(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  const { leader } = cluster
  const [follower, other] = members.filter((machine) => machine !== leader)
  if (leader === undefined || follower === undefined || other === undefined) return
  const isLong = world.chance(0.5)
  const durationMs = isLong ? proposalTimeoutMs + 4_000 : 3_000
  cluster.network.stall(follower.name, durationMs)
  cluster.clients.burst(follower, 6)
  for (const { id } of isLong ? [] : [other, leader]) {
    world.timeline.after(id === other.id ? 200 : 1_200, () =>
      cluster.tellLeaders((raft) => raft.transferLeadership(id)),
    )
  }
  await operator.sleep(durationMs + 200)
  await operator.withFaults(3_000)
}

/** A member is replaced at the same address while another one is down, which then still has the old member's ID. */
async function reuseAddress(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 5)
  await operator.settle()
  const [absent, replaced] = members.filter((machine) => machine !== cluster.leader)
  if (absent === undefined || replaced === undefined) return
  absent.stop()
  await operator.replace(replaced)
  // The leader would bring its member list up to date before it has opened its streams.
  world.mute(cluster.leader?.name ?? '', [absent.name], 500)
  absent.start()
  await operator.settle()
  // The next address is asked for twice, and must be listed once.
  const added = cluster.install({})
  operator.join(added)
  requestAdditionTwice(operator, world.pick(members.filter((machine) => machine !== cluster.leader)), added)
  await operator.sleep(3_000)
  await operator.withFaults(3_000)
}

/** An isolated leader appends more entries than its successor, whose snapshot then falls within that uncommitted tail. */
async function leaveConflictingTail(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  await prepare(operator, 3)
  await operator.settle()
  const { leader } = cluster
  if (leader === undefined) return
  world.isolate([leader.name], cluster.names, 4_000)
  cluster.clients.burst(leader, 100)
  await operator.sleep(3_000)
  cluster.clients.burst(cluster.leader ?? leader, 2 * shortLog.snapshotEvery)
  await operator.sleep(1_500)
  await operator.withFaults(6_000)
}

/** Keeps a follower down until it needs a snapshot, and returns it before it is started. */
async function fallBehind(operator: Operator): Promise<Machine> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  const follower = world.pick(members.filter((machine) => machine !== cluster.leader))
  follower.stop()
  const lastIndex = cluster.history.raft.diskOf(follower.id)?.lastIndex ?? 0
  const firstIndex = (): number => cluster.leader?.member?.raft?.status.firstIndex ?? 0
  await operator.waitFor(() => (firstIndex() > lastIndex + 1 ? undefined : 'the leader does not compact its log'), {
    retry: () => cluster.clients.burst(cluster.leader ?? follower, 2 * shortLog.snapshotEvery),
  })
  return follower
}

/** A late copy of a follower's first request sets the leader back to part 0. The follower must not wait long for its part. */
async function replaySnapshotRequest(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const follower = await fallBehind(operator)
  let replay: (() => void) | undefined
  cluster.network.tap = (message, deliver) => {
    if (message.type === 'snapshot-request' && message.number === 0) replay = deliver
    if (message.type !== 'snapshot-part' || message.number !== 1 || message.isLast) return
    world.reach('a late request restarts a snapshot transfer')
    cluster.network.tap = undefined
    // The leader's part 0 would restart the follower too.
    world.timeline.after(0, () => {
      world.mute(cluster.leader?.name ?? '', [follower.name], 100)
      replay?.()
    })
  }
  follower.start()
  await operator.waitFor(() => (follower.replica ? undefined : `${follower.name} gets no snapshot`), {
    timeoutMs: 10_000,
  })
  cluster.network.tap = undefined
  await operator.withFaults(6_000)
}

/** A member gets SIGTERM while it receives a snapshot, and cannot remove the unfinished file. It must still close. */
async function stopDuringTransfer(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  // It is partitioned instead of stopped, because only a member that serves closes gracefully.
  const follower = world.pick(members.filter((machine) => machine !== cluster.leader))
  world.isolate([follower.name], cluster.names, 6_000)
  cluster.network.tap = ({ type, ...message }) => {
    if (type !== 'snapshot-request' || !('number' in message) || message.number !== 1) return
    cluster.network.tap = undefined
    follower.disk.failNext('unlink')
    follower.restart()
  }
  for (let second = 0; second < 9; second += 1) {
    cluster.clients.burst(cluster.leader ?? follower, shortLog.snapshotEvery)
    await operator.sleep(1_000)
  }
  cluster.network.tap = undefined
  await operator.withFaults(3_000)
}

/** A follower misses an election, and catches up by a snapshot. Its own write must succeed, with no other entry to help. */
async function catchUpWhileIdle(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  const [follower, successor] = members.filter((machine) => machine !== cluster.leader)
  if (follower === undefined || successor === undefined) return
  world.isolate([follower.name], cluster.names, 6_000)
  cluster.clients.isIdle = true
  cluster.tellLeaders((raft) => raft.transferLeadership(successor.id))
  // The last keys with a TTL expire meanwhile.
  await operator.sleep(5_000)
  void cluster.leader?.replica?.snapshot()
  await operator.sleep(4_000)
  let isWritten = false
  const onWritten = (): void => {
    isWritten = true
  }
  await operator.waitFor(() => (isWritten ? undefined : `${follower.name} takes no write`), {
    retry: () => cluster.clients.write(follower, onWritten),
  })
  cluster.clients.isIdle = false
  await operator.withFaults(3_000)
}

/** Sends v3 requests to these members in turn, for this long. */
async function loadV3(operator: Operator, machines: readonly Machine[], durationMs: number): Promise<void> {
  const pauseMs = 100
  for (let leftMs = durationMs; leftMs > 0; leftMs -= pauseMs) {
    for (const machine of machines) operator.cluster.v3Clients.burst(machine, 1)
    await operator.sleep(pauseMs)
  }
}

/**
 * A follower or the leader is partitioned or paused, while v3 clients keep calling it and the others. It must answer
 * nothing from its old state, and its watchers must get what they have missed.
 */
async function callLaggingMember(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 3)
  await operator.settle()
  await loadV3(operator, members, 1_000)
  for (const lagging of [world.pick(members), cluster.leader]) {
    const durationMs = 1_000 + 3_000 * world.random.next()
    if (lagging === undefined) continue
    if (world.chance(0.7)) world.isolate([lagging.name], cluster.names, durationMs)
    else lagging.pause(durationMs)
    await loadV3(operator, [lagging, ...members.filter((one) => one !== lagging).slice(0, 1)], durationMs + 500)
  }
  await operator.withFaults(3_000)
}

/**
 * Saves a snapshot through the v3 API while clients write, and restores it on all members, sometimes with a bumped
 * revision. The new cluster must continue from exactly the saved state, and its leases must expire.
 */
async function restoreSavedSnapshot(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const members = await prepare(operator, 1)
  await operator.settle()
  await loadV3(operator, members, 1_500)
  let saved: SavedSnapshot | undefined
  while (saved === undefined) {
    await operator.settle()
    const endpoint = operator.anyMember()?.member?.v3
    saved = endpoint && (await saveSnapshot(endpoint))
  }
  await operator.withFaults(2_000)
  for (const machine of members) machine.stop()
  const bump = world.pick([0, 1_000])
  world.say(`revision ${saved.revision} is restored on all members, and bumped by ${bump}`)
  world.reach(bump > 0 ? 'a snapshot is restored with a bumped revision' : 'a snapshot is restored')
  const history = cluster.newHistory(cluster.history.fork(saved))
  history.mvcc.restoredWithBump(bump)
  cluster.history = history
  const founders = members.map(({ name }) => [peerUrlOf(name)])
  for (const machine of members) {
    const stores = saved.load()
    if (bump > 0) stores.mvcc.bumpRevision(bump)
    const volume = emptyVolume(history)
    const member = { peerUrls: [peerUrlOf(machine.name)], clusterToken: 'restored', founders, snapshotId: 'a' }
    await restoreOnto(volume, world, { stores, nowMs: epochMs + world.timeline.nowMs, member })
    machine.settings = { founders }
    machine.disk.mount(volume)
  }
  for (const machine of members) machine.start()
  await operator.settle()
  await loadV3(operator, members, 1_000)
  await operator.withFaults(5_000)
}
