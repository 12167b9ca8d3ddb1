/**
 * The registry as this process sees it, shared by engine, agent and publisher. While the store cannot be read, there is
 * no view. That is not an empty view, so nobody plans with it.
 */
import { type FollowUpdate, type FollowView, follow, type Key, type Kv, type KvEntry, type Revision } from '@cluster/kv'
import { type Clock, createLogLimiter, type Logger, type LogLimiter, type Random } from '@cluster/prelude'
import { createMachineLosses, type MachineLosses } from './engine/machine-losses.ts'
import type { FleetEvents } from './events.ts'
import type { ClusterView } from './registry/cluster-view.ts'
import { followSlice } from './registry/follow-slice.ts'
import type { Keyspace, ParsedKey } from './registry/keyspace.ts'
import { type ChangedNames, createViewReader } from './registry/view-reader.ts'
import type { StoreHealth } from './store-health.ts'
import { runSync, runYielding } from './yielding.ts'

export type RegistryChange = ChangedNames & {
  /** What the keys stand for that appeared, vanished or got another value; in no particular order. */
  readonly keys: readonly ParsedKey[]
  /** Everything was read anew; things may have come and gone unseen. */
  readonly resync: boolean
}

export type ObservedCluster = {
  /** What the registry holds, as far as is known here; `undefined` while the store cannot be read, or is read at first. */
  readonly view: () => ClusterView | undefined
  /** Called for every change, and after every outage. Never while the store is away. */
  readonly onChange: (listener: (change: RegistryChange) => void) => void
  readonly losses: MachineLosses
  /** Tells of a write of this process: a view that does not catch up with it has come loose and is read anew. */
  readonly wrote: (revision: Revision) => void
  /** When the store last told anything, by the monotonic clock. */
  readonly heardAtMs: () => number
  /** Follows until the signal fires. */
  readonly run: (signal: AbortSignal) => Promise<void>
}

export type ObservedClusterOptions = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  /** The one that this process runs on. */
  readonly machine: string
  readonly health: StoreHealth
  readonly events: Pick<FleetEvents, 'store'>
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly losses: { readonly ttlMs: number; readonly deletedGraceMs: number }
  /** How long a write of ours may stay unseen before the follower is started anew. */
  readonly looseAfterMs: number
  /** If given, the view has only this machine's slice: these units, and those that the leader names. */
  readonly loadedUnits?: ((signal: AbortSignal) => Promise<Iterable<string>>) | undefined
}

/** More changes than these are read in slices. */
const readAtOnceMax = 128

export function createObservedCluster({
  kv,
  keyspace,
  machine,
  health,
  events,
  clock,
  random,
  log,
  losses: lossTimes,
  looseAfterMs,
  loadedUnits,
}: ObservedClusterOptions): ObservedCluster {
  const reader = createViewReader(keyspace)
  const losses = createMachineLosses(lossTimes)
  const listeners: ((change: RegistryChange) => void)[] = []
  let view: ClusterView | undefined
  /** How far the store has been followed; `undefined` while it is away, or read again. */
  let followedTo: Revision | undefined
  let heardAtMs = Number.NEGATIVE_INFINITY
  /** The first write of ours that the watch has not told of. */
  let unseen: { readonly revision: Revision; readonly sinceMs: number } | undefined
  let reported = new Set<string>()
  let known: ClusterView['problems'] = []
  const tally = createLogLimiter(clock)

  const read = async ({ resync, changedKeys, entries, revision }: FollowView): Promise<ClusterView> => {
    if (resync) return await runYielding(reader.readYielding(entries.values(), revision))
    const reading = reader.updateYielding(changedKeys, entries, revision)
    return changedKeys.size > readAtOnceMax ? await runYielding(reading) : runSync(reading)
  }

  const take = async (update: FollowView): Promise<void> => {
    const { entries, revision, changedKeys, expiredKeys, resync } = update
    const nowMs = clock.monotonicMs()
    heardAtMs = nowMs
    health.succeeded()
    followedTo = revision
    if (resync || (unseen !== undefined && revision >= unseen.revision)) unseen = undefined
    if (changedKeys.size === 0 && !resync) {
      // Only a lease's revision can have moved.
      view = view && withLeaseOf(view, entries.get(keyspace.engineLease), revision)
      return
    }
    // Until all of it is read the view before stands.
    view = await read(update)
    if (view.problems !== known) reported = reportProblems(view, reported, { keyspace, tally, log })
    known = view.problems
    tally.flush()
    if (resync) losses.resynced()
    const keys: ParsedKey[] = []
    for (const key of changedKeys) {
      const meaning = keyspace.parse(key)
      keys.push(meaning)
      if (meaning.kind !== 'machine') continue
      if (entries.has(key)) losses.returned(meaning.machine)
      else if (!resync) {
        const how = expiredKeys.has(key) ? 'expired' : 'deleted'
        losses.vanished(meaning.machine, { how, atMs: nowMs, healthySinceMs: health.healthySinceMs() })
      }
    }
    const change = { ...reader.takeChanged(), keys, resync }
    for (const listener of listeners) listener(change)
  }

  const handle = async (update: FollowUpdate): Promise<void> => {
    if (update.kind === 'view') {
      events.store.outageEnded()
      await take(update)
    } else {
      health.failed()
      events.store.outageStarted(update.error)
      followedTo = undefined
      view = undefined
    }
  }

  /**
   * Who leads decides by it whether a machine is lost. Everybody else needs to know it of the leader, to take its place.
   * Of the others a thousand machines would ask the store a thousand times each.
   */
  const needsExpiry = (key: Key): boolean => {
    const leader = view?.lease?.machine
    return leader === machine || (leader !== undefined && key === keyspace.machine(leader))
  }

  /** Follows once; returns when the signal fires or the view has come loose. */
  const followOnce = async (signal: AbortSignal): Promise<void> => {
    const session = new AbortController()
    const both = AbortSignal.any([signal, session.signal])
    const watchDog = async (): Promise<void> => {
      while (!both.aborted) {
        await clock.sleep(looseAfterMs / 2, both)
        if (unseen === undefined || followedTo === undefined) continue
        const behindMs = clock.monotonicMs() - unseen.sinceMs
        const isSilent = clock.monotonicMs() - heardAtMs >= looseAfterMs
        if (behindMs < (isSilent ? looseAfterMs / 2 : looseAfterMs)) continue
        log.warn('the watch of the store is behind, reading again', { behindMs })
        // Until all is read again nothing is behind, however long that takes.
        followedTo = undefined
        session.abort()
      }
    }
    const dog = watchDog()
    try {
      const options = { signal: both, clock, random, log, backoff: { initialMs: 100, maxMs: 1000 }, needsExpiry }
      const updates =
        loadedUnits === undefined
          ? follow(kv, keyspace.prefix, options)
          : followSlice(kv, keyspace, { ...options, machine, loadedUnits: () => loadedUnits(both) })
      for await (const update of updates) await handle(update)
    } finally {
      session.abort()
      await dog
    }
  }

  return {
    view: () => view,
    losses,
    onChange: (listener) => {
      listeners.push(listener)
    },
    wrote(revision) {
      if (loadedUnits !== undefined || (followedTo !== undefined && followedTo >= revision)) return
      // The oldest write counts: in a burst there is always one on its way, however quickly each comes back.
      unseen ??= { revision, sinceMs: clock.monotonicMs() }
    },
    // A slice is silent while nothing changes, and hears no write of this machine. It has a safety net of its own.
    heardAtMs: () => (loadedUnits === undefined ? heardAtMs : clock.monotonicMs()),
    async run(signal) {
      while (!signal.aborted) await followOnce(signal)
      followedTo = undefined
      view = undefined
    },
  }
}

/** A renewed lease is as it was, but for its revision. */
const withLeaseOf = (view: ClusterView, entry: KvEntry | undefined, revision: Revision): ClusterView => ({
  ...view,
  revision,
  lease: view.lease && { ...view.lease, revision: entry?.revision ?? view.lease.revision },
})

/** Says each problem once, until it has gone and come again; of many of a kind the first, and how many there were. */
function reportProblems(
  { problems }: ClusterView,
  before: ReadonlySet<string>,
  { keyspace, tally, log }: { readonly keyspace: Keyspace; readonly tally: LogLimiter; readonly log: Logger },
): Set<string> {
  const now = new Set<string>()
  for (const { key, problem } of problems) {
    const text = `${key} ${problem}`
    now.add(text)
    if (before.has(text)) continue
    tally.add(keyspace.parse(key).kind, (fields) => log.warn('a value in the registry cannot be used', fields), {
      key,
      problem,
    })
  }
  return now
}
