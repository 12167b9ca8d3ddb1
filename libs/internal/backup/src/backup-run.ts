/** One run of a backup's service. */
import { rmSync } from 'node:fs'
import {
  type BackupOrders,
  type BackupResult,
  killedWriterFailure,
  listedSnapshotsMax,
  type Snapshot,
} from '@cluster/rollout'
import { withCommandCopies } from './command-copies.ts'
import { DataFailureError, failureOf } from './failure.ts'
import { filesOf, readJson, writeJson } from './job-files.ts'
import {
  areWritersDown,
  giveUpAfterADay,
  waitForStep,
  waitUntilResumed,
  waitUntilStarted,
  waitUntilStoppable,
  whilePaused,
} from './pause.ts'
import type { LocalPlace } from './places.ts'
import type { DataContext } from './ports.ts'
import { locateRepository } from './repository-host.ts'
import {
  choosePlaces,
  listSnapshots,
  markChanged,
  pauseLimit,
  RejectedSnapshotError,
  type SaveNotes,
  savePartial,
  savePass,
  withoutRejected,
} from './save.ts'
import { expiredSnapshots, isComplete, parentFor, type StoredSnapshot, tagsOf, toSnapshot } from './snapshots.ts'

const ordersWaitMs = 30_000

/** Backs up the set that the agent has named for this job, and writes the result for the agent, also after a failure. */
export async function runBackup(given: Omit<DataContext, 'set'>): Promise<BackupResult> {
  const { clock, say } = given
  const files = filesOf(given)
  const finish = (outcome: Omit<BackupResult, 'endedAtMs'>): BackupResult => {
    const result = { ...outcome, endedAtMs: Math.floor(clock.nowMs()) }
    writeJson(files.result, result)
    rmSync(files.running, { force: true })
    return result
  }
  const running = { pid: process.pid, atMs: Math.floor(clock.nowMs()) }
  writeJson(files.running, running)
  const wantPause = (wantsPause: boolean): void => writeJson(files.running, { ...running, wantsPause })
  try {
    const orders = await waitForOrders(given)
    // The agent deletes the instructions when it learns that the set has left.
    const currentOrders = () => readOrders(given) ?? orders
    const context = { ...given, set: orders.set, currentOrders, keepsEnvironmentFile: true }
    const earlier = await openRepository(context, orders)
    const repository = await locateRepository(context)
    const { snapshot, failure, partial, skipped } = await save(context, earlier, wantPause)
    say(`Saved snapshot ${snapshot.id.slice(0, 8)}, of ${snapshot.bytes} bytes.`)
    // The new snapshot counts for its day, as it does in the next run's listing.
    const tags = [...tagsOf(context.set, 'stopped', currentOrders().confirmedAtMs)]
    const own: StoredSnapshot = { id: snapshot.id, time: localTime(snapshot.atMs), paths: [], tags }
    const expired = expiredSnapshots([own, ...earlier], context.set.keep, clock.nowMs())
    const kept = earlier.filter((each) => isComplete(each) && !expired.includes(each)).map(toSnapshot)
    const result = finish({
      snapshot,
      failure,
      skipped,
      repository,
      snapshots: [snapshot, ...kept].slice(0, listedSnapshotsMax),
    })
    await cleanUp(
      context,
      [...expired, ...(partial ? [partial] : [])].map(({ id }) => id),
    ).catch((error: unknown) => say(`Warning: old snapshots stay until the next backup: ${failureOf(error).text}`))
    return result
  } catch (error) {
    return finish({ failure: failureOf(given.signal.aborted ? given.signal.reason : error) })
  }
}

const localTime = (atMs: number): string => new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000).toISOString()

// The file is fleetd's own, and only root can write it.
const readOrders = (context: Omit<DataContext, 'set'>) => readJson(filesOf(context).orders) as BackupOrders | undefined

async function waitForOrders(context: Omit<DataContext, 'set'>): Promise<BackupOrders> {
  const { job, clock, signal, hostName } = context
  for (let waitedMs = 0; waitedMs < ordersWaitMs; waitedMs += 200) {
    const orders = readOrders(context)
    if (orders !== undefined) return orders
    await clock.sleep(200, signal)
  }
  const text = `fleetd on ${hostName} has not told ${job} which data to save`
  throw new DataFailureError({
    kind: 'failed',
    text,
    hint: 'check whether that fleetd reaches the cluster: fleetctl status',
  })
}

/** Lists the set's snapshots. It creates the repository only for the first backup: later, a missing one is a lost one. */
async function openRepository(context: DataContext, orders: BackupOrders): Promise<readonly StoredSnapshot[]> {
  const { clock, signal, say } = context
  const createAtMs = clock.monotonicMs() + (orders.createAfterMs ?? 0)
  for (;;) {
    const isDue = clock.monotonicMs() >= createAtMs
    try {
      return await listSnapshots(context)
    } catch (error) {
      if (!orders.mayCreateRepository || failureOf(error).kind !== 'no-repository') throw error
    }
    if (isDue) break
    await clock.sleep(2000, signal)
  }
  await context.repository.create(context)
  say('Created the repository.')
  return []
}

/** A complete snapshot. With `failure`, it has the data as a crash would have left it, which is better than no snapshot. */
type Saved = { readonly snapshot: Snapshot; readonly failure?: BackupResult['failure'] }

async function save(
  context: DataContext,
  earlier: readonly StoredSnapshot[],
  wantPause: (isWanted: boolean) => void,
): Promise<Saved & { readonly partial?: Snapshot; readonly skipped: string[] }> {
  const { set, say } = context
  const notes: SaveNotes = { volumes: {}, previous: earlier.find(isComplete)?.id, empty: [] }
  const readStarting = (): readonly string[] => readOrders(context)?.starting ?? []
  // A unit that is starting may have yet to create its data directories, and could not copy them.
  if (set.mode === 'stop' || set.commands !== undefined) await waitUntilStarted(context, readStarting)
  const { places, skipped: leftOut } = await choosePlaces(context, notes, context.currentOrders?.().filled)
  for (const { name, reason } of leftOut) say(`Leaving out ${name}, which ${reason}.`)
  const skipped = leftOut.map(({ name }) => name)
  if (set.mode === 'live' && set.commands !== undefined && (await areWritersDown(context))) {
    say('Saving the files without BackupCommand=, because the units are stopped.')
    const partial = await savePartial(context, places, parentFor('partial', earlier)?.id)
    const saved = await withoutRejected(context, () => saveStopped(context, notes, partial, readStarting))
    if (saved !== undefined) return { ...saved, partial, skipped }
    await waitUntilStarted(context, readStarting)
  }
  say(`Saving ${places.map(({ name }) => name).join(', ') || 'no files'} while the units run.`)
  if (set.mode === 'live') {
    const pass = { kind: 'running', parent: parentFor('running', earlier)?.id } as const
    const saveLive = (sources: readonly LocalPlace[]) =>
      withoutRejected(context, () => savePass(context, sources, pass))
    return { snapshot: await withCommandCopies(context, places, saveLive), skipped }
  }
  const partial = await savePartial(context, places, parentFor('partial', earlier)?.id)
  let saved: Saved | undefined
  const beganMs = context.clock.monotonicMs()
  try {
    while (saved === undefined) {
      giveUpAfterADay(context, beganMs)
      await waitUntilStoppable(context, readStarting, () => wantPause(true))
      wantPause(true)
      await waitForStep(context, () => readOrders(context)?.awaitsStep === true)
      saved = await withoutRejected(context, () => saveStopped(context, notes, partial, readStarting))
    }
  } finally {
    await waitUntilResumed(context).catch(() => undefined)
    wantPause(false)
  }
  return { ...saved, partial, skipped }
}

const saveStopped = (
  context: DataContext,
  notes: SaveNotes,
  partial: Snapshot,
  readStarting: () => readonly string[],
) =>
  whilePaused(context, readStarting, async (pause): Promise<Saved> => {
    const paused = { ...context, signal: pause.signal }
    const { places } = await choosePlaces(paused, notes, context.currentOrders?.().filled)
    await markChanged(paused, places, partial.atMs)
    const snapshot = await savePass(paused, places, { kind: 'stopped', parent: partial.id, pause })
    // restic ends before the time limit, but an operator can stop the gate or start a unit past it.
    if (context.clock.monotonicMs() < pause.endsAtMs && !(await pause.hasHeld()) && !context.signal.aborted) {
      const text = 'a unit, or a command of "fleetctl run", was started during the pause'
      throw new RejectedSnapshotError({ ...pauseLimit(context).failure, text, hint: undefined }, snapshot.id)
    }
    return { snapshot, failure: pause.killed === undefined ? undefined : killedWriterFailure(pause.killed) }
  })

async function cleanUp(context: DataContext, expired: readonly string[]): Promise<void> {
  if (expired.length === 0) return
  // Without waiting: the lock is exclusive, and the backups of other sets need the repository.
  await context.repository.forget(context, expired, { prune: true, waitMs: 0 })
}
