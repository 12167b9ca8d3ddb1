/** The leader's loop for names. It keeps only indexes and timers: the instances so far are in the store. */
import type { NameRecord } from '@cluster/rollout'
import { mayGatherAdditions, onlyAdds, splitName } from '@cluster/rollout'
import { forEachLimited } from '../../for-each-limited.ts'
import type { RegistryChange } from '../../observed-cluster.ts'
import { createPacer } from '../../pacer.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { atRevision } from '../../registry/key-client.ts'
import { namePageCodec } from '../../registry/name-codec.ts'
import { pageSegment } from '../../registry/name-store.ts'
import { runYielding } from '../../yielding.ts'
import type { LeaderContext } from '../context.ts'
import { createNamePlanner, type NamePlanner } from './name-planner.ts'

const idleMs = 3_600_000
/** How soon the loop looks again while it waits for something that sends no event. */
const recheckMs = 250
/** The pause after a write that has failed. */
const retryMs = 1000
/** The time between two rounds with writes while names keep changing, so that changes gather: every machine reads each write. */
const gatherMs = 50
/** Planning a name with thousands of instances takes long. The loop then pauses for as long, up to this limit. */
const pauseMsMax = 500
const namesAtOnce = 8
const pagesAtOnce = 16
/** How long the additions to a large name gather. It grows with the machines, because each of them reads every write. */
const additionsMs = { perMachine: 25, max: 5000 }

/** @param isLost whether the engine counts an unregistered machine as lost */
export function writeNames(leader: LeaderContext, isLost: (machine: string) => boolean): Promise<void> {
  const { names: mirror, registry, events, clock, signal } = leader
  /** Absent until the names have been read, and after changes were missed. */
  let planner: NamePlanner | undefined
  /** Whether this round has written a name, or has planned one that is growing. */
  let isBusy = false
  /** The names whose additions wait, and until when. */
  const gatherUntilMs = new Map<string, number>()
  const pace = createPacer(gatherMs)
  const onChange = (change: RegistryChange): boolean => {
    if (change.resync) planner = undefined
    return planner?.note(change) ?? true
  }
  // This also puts back what was changed directly in the store.
  mirror.onChange(({ names }) => {
    for (const name of names) planner?.wake(name)
    leader.wake()
  }, signal)

  /** Writes the pages that differ, and removes the others. Page 0 is removed last. Returns false if a write was refused. */
  const store = async (name: string, record: NameRecord | undefined, machines: number): Promise<boolean> => {
    const mayGather = mayGatherAdditions(mirror.table.get(name), record)
    isBusy ||= mayGather
    if (mayGather && gatherUntilMs.has(name)) return true
    const stored = new Map(mirror.table.pagesOf(name))
    const pages = record && splitName(record, mirror.table.recordsOf(name))
    const textOf = (page: NameRecord | undefined) => page && namePageCodec.encode(page)
    const changed = [...new Set([...(pages?.keys() ?? []), ...stored.keys()])]
      .filter((page) => textOf(pages?.get(page)) !== stored.get(page)?.text)
      .sort((one, other) => other - one)
    let isStored = true
    const write = async (page: number): Promise<void> => {
      if (!isStored) return
      const onlyIf = atRevision(stored.get(page)?.revision)
      const written = await registry.engine.keys
        .namePage(pageSegment(name, page))
        .set(pages?.get(page), { onlyIf, signal })
      isStored &&= written.ok
      if (!written.ok) return
      isBusy = true
      events.nameWritten({ name, page })
    }
    // Additions go first, so that an instance that changes its page is never missing, and together, so that a removal
    // does not wait for one after another.
    const growing = changed.filter((page) => onlyAdds(stored.get(page)?.record, pages?.get(page)))
    await forEachLimited(growing, pagesAtOnce, write)
    for (const page of changed) if (!growing.includes(page)) await write(page)
    const waitMs = Math.min(additionsMs.max, additionsMs.perMachine * machines)
    if (mayGather && changed.length > 0) gatherUntilMs.set(name, clock.monotonicMs() + waitMs)
    return isStored
  }

  const round = async (view: ClusterView): Promise<number> => {
    if (mirror.revision() === undefined) return recheckMs
    isBusy = false
    planner ??= createNamePlanner(view, mirror.table.names())
    const current = planner
    const input = { view, nowMs: clock.monotonicMs(), storedOf: mirror.table.get, isLost }
    for (const [name, untilMs] of gatherUntilMs) {
      if (untilMs > input.nowMs) continue
      gatherUntilMs.delete(name)
      current.wake(name)
    }
    const plans = await runYielding(current.plan(input))
    const planMs = clock.monotonicMs() - input.nowMs
    let hasFailed = false
    await forEachLimited([...plans], namesAtOnce, async ([name, record]) => {
      const isStored = await store(name, record, view.machines.size).catch((error: unknown) => {
        if (!signal.aborted) events.namesFailed(error, { name })
      })
      if (isStored === true) return
      hasFailed = true
      current.wake(name)
    })
    if (hasFailed) {
      mirror.resync()
      await clock.sleep(retryMs, signal)
      return 0
    }
    const pauseMs = Math.max(isBusy ? pace(clock.monotonicMs()) : 0, planMs > gatherMs ? planMs : 0)
    if (pauseMs > 0) await clock.sleep(Math.min(pauseMsMax, pauseMs), signal)
    // The confirmation of a loss changes no key.
    const waitMs = isBusy || current.awaitsLoss() ? recheckMs : idleMs
    return Math.min(waitMs, Math.min(current.nextWakeAtMs(), ...gatherUntilMs.values()) - clock.monotonicMs())
  }

  const onFailure = (error: unknown): void => {
    // The failed plan has taken the changes that the planner had noted.
    planner = undefined
    events.namesFailed(error)
  }
  return leader.reconcile({ round, onChange, onFailure })
}
