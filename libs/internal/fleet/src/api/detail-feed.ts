/**
 * The source of watches with details. One loop keeps a table of rendered events for all clients, and runs only while
 * there is a client. The table outlasts the loop, so that a client can resume after any pause.
 */
import { type Clock, createSerialQueue, createTrigger, describeError, type Trigger } from '@cluster/prelude'
import type { StoredApplication } from '@cluster/rollout'
import { forEachLimited } from '../for-each-limited.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { StoredEvent } from '../registry/event-codec.ts'
import { withTimeLimit } from '../time-limit.ts'
import { runYielding } from '../yielding.ts'
import { toAnomalies } from './anomalies.ts'
import type { ApiContext, DetailFeed } from './context.ts'
import { createEventTable } from './event-table.ts'
import { type SchedulingContext, toScheduling } from './scheduling.ts'
import { readStoreMembership } from './store.ts'
import { createUnitTimes } from './unit-times.ts'
import { createViewEvents } from './view-events.ts'

type DetailFeedOptions = SchedulingContext &
  Pick<ApiContext, 'registry' | 'events' | 'isServing' | 'agent' | 'certificates' | 'store' | 'storeConflicts'> & {
    readonly observed: Pick<ObservedCluster, 'view' | 'onChange'>
    readonly clock: Clock
    /** The ID of this machine. */
    readonly machine: string
    readonly clusterName: () => string
  }

/** The shortest time between two batches of a watch. The changes meanwhile are coalesced. */
export const batchIntervalMs = 100
/** The longest time between two rounds of the loop. */
const roundIntervalMsMax = 1000
/** How long the first round waits for the reads beside the registry. A member that is down makes them slow. */
const firstReadsMs = 250
/** For more units than this, one read of the whole event log is cheaper than a read for each. */
const singleLogReadsMax = 100

export function createDetailFeed(options: DetailFeedOptions): DetailFeed {
  const { observed, clock, isServing, events } = options
  const clients = new Set<Trigger>()
  const wake = createTrigger(clock)
  let updater: ReturnType<typeof createTableUpdater> | undefined
  let running: AbortController | undefined
  let isCurrent = false
  observed.onChange(wake.notify)

  const run = async (signal: AbortSignal): Promise<void> => {
    while (!signal.aborted) {
      const [startMs, wasCurrent, view] = [clock.monotonicMs(), isCurrent, isServing() ? observed.view() : undefined]
      let hasChanged = false
      try {
        updater ??= createTableUpdater(options, wake.notify)
        if (view !== undefined) hasChanged = await updater.update(view, wasCurrent, signal)
      } catch (error) {
        events.apiFailed(error, { method: 'GET', path: '/fleet/v1/watch' })
        updater = undefined
      }
      isCurrent = view !== undefined && updater !== undefined && !signal.aborted
      if (hasChanged || isCurrent !== wasCurrent) for (const client of clients) client.notify()
      // A large, busy cluster gets longer pauses, so that the loop takes about a fifth of the time.
      const pauseMs = Math.min(roundIntervalMsMax, Math.max(batchIntervalMs, 4 * (clock.monotonicMs() - startMs)))
      await clock.sleep(updater === undefined ? roundIntervalMsMax : pauseMs, signal)
      await wake.wait(roundIntervalMsMax - pauseMs, signal)
    }
  }
  /** A loop begins when the one before it has ended. */
  const enqueue = createSerialQueue()

  return {
    since: (after: string) => (isCurrent ? updater?.table.since(after) : undefined),
    follow(signal: AbortSignal): Trigger {
      const client = createTrigger(clock)
      if (signal.aborted) return client
      clients.add(client)
      const leave = (): void => {
        clients.delete(client)
        if (clients.size > 0) return
        running?.abort()
        running = undefined
        isCurrent = false
      }
      signal.addEventListener('abort', leave, { once: true })
      if (running === undefined) {
        running = new AbortController()
        const stopped = running.signal
        void enqueue(() => run(stopped))
      }
      return client
    },
  }
}

/** @param onRead called when a read beside the registry has ended, so that the next round has something to do */
function createTableUpdater(options: DetailFeedOptions, onRead: () => void) {
  const { registry, clock, machine } = options
  const table = createEventTable(`${machine}.${Math.floor(clock.nowMs())}`)
  const times = createUnitTimes()
  const emitViewEvents = createViewEvents(times, table.stage)
  const failures = new Map<string, string>()
  let applications: ReadonlyMap<string, StoredApplication> = new Map()

  /** Notes whether a read has failed, unless it was given up. */
  const attempt = async (subject: string, signal: AbortSignal, read: () => Promise<unknown>): Promise<void> => {
    try {
      await read()
      failures.delete(subject)
    } catch (error) {
      if (!signal.aborted) failures.set(subject, describeError(error).join('; '))
    }
  }

  /** A value that no watch delivers. `refresh` reads it if that is due, and `take` gives a new value once. */
  function poll<Value>(subject: string, intervalMs: number, read: (signal: AbortSignal) => Promise<Value>) {
    let [dueAtMs, unseen]: [number, Value | undefined] = [Number.NEGATIVE_INFINITY, undefined]
    return {
      async refresh(signal: AbortSignal): Promise<void> {
        if (clock.monotonicMs() < dueAtMs) return
        dueAtMs = Number.POSITIVE_INFINITY
        await attempt(subject, signal, async () => {
          unseen = await read(signal)
        })
        dueAtMs = clock.monotonicMs() + (signal.aborted ? 0 : intervalMs)
        onRead()
      },
      take(): Value | undefined {
        const value = unseen
        unseen = undefined
        return value
      },
    }
  }

  const store = poll('the members of the store', 5000, async () => ({ store: await readStoreMembership(options) }))
  const certificates = poll('the certificates of machines', 15_000, async (signal) => ({
    certificates: (await options.certificates?.(signal)) ?? [],
  }))
  const logs = poll('the event log', 5000, async (signal) => {
    const units = times.unknown()
    const byUnit = new Map<string, readonly StoredEvent[]>(units.map((unit) => [unit, []]))
    const found = units.length > singleLogReadsMax ? [...(await registry.eventLog.readAll(signal))] : []
    await forEachLimited(units.length > singleLogReadsMax ? [] : units, 8, async (subject) => {
      const log = await registry.eventLog.read({ subjectKind: 'unit', subject }, signal)
      if (log !== undefined) found.push(log)
    })
    for (const { subjectKind, subject, events } of found)
      if (subjectKind === 'unit' && byUnit.has(subject)) byUnit.set(subject, events)
    return byUnit
  })

  /** Revisions never change, so only an application that has changed needs a read. If that fails, it stays as it was. */
  const readApplications = async ({ records }: ClusterView, signal: AbortSignal): Promise<void> => {
    const next = new Map([...applications].filter(([name]) => records.application.has(name)))
    const changed = [...records.application].filter(([name, record]) => next.get(name)?.application !== record)
    await attempt('the applications', signal, () =>
      forEachLimited(changed, 8, async ([name, record]) => {
        next.set(name, await registry.applications.withRevisions(name, record, { signal }))
      }),
    )
    applications = new Map(next)
  }

  const stageSummary = (view: ClusterView): void => {
    const cluster = {
      name: options.clusterName(),
      servedBy: machine,
      ...toScheduling(options, view),
      anomalies: toAnomalies(view),
      unanswered: Array.from(failures, ([subject, error]) => ({ subject, error })),
    }
    table.stage({ kind: 'cluster', cluster })
  }

  return {
    table,
    /**
     * Brings the table up to a view. Returns whether it has changed.
     * @param isContinuous whether the table was up to date a moment ago
     */
    async update(view: ClusterView, isContinuous: boolean, signal: AbortSignal): Promise<boolean> {
      const polls = Promise.all([store.refresh(signal), certificates.refresh(signal)])
      await Promise.all([
        readApplications(view, signal),
        isContinuous || withTimeLimit(clock, firstReadsMs, () => polls),
      ])
      const learnt = logs.take() ?? new Map<string, readonly StoredEvent[]>()
      for (const [unit, events] of learnt) times.learn(unit, events)
      const nowMs = Math.floor(clock.nowMs())
      await runYielding(emitViewEvents({ view, nowMs, isContinuous, applications, retimed: [...learnt.keys()] }))
      // The store does not let an agent read the event log.
      if (options.agent === undefined && times.unknown().length > 0) void logs.refresh(signal)
      const [members, issued] = [store.take(), certificates.take()]
      if (members !== undefined) table.stage({ kind: 'store', ...members })
      if (issued !== undefined) table.stage({ kind: 'certificates', ...issued })
      stageSummary(view)
      return table.commit()
    },
  }
}
