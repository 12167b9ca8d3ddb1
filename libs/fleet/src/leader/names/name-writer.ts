/** The leader's loop for names. It keeps only indexes and timers: the members so far are in the store. */
import type { Revision } from '@cluster/kv'
import { createTrigger } from '@cluster/prelude/internal'
import type { NameRecord } from '@cluster/rollout'
import { splitName } from '@cluster/rollout/internal'
import type { Controller, ControllerContext } from '../../controller.ts'
import { forEachLimited } from '../../for-each-limited.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import { engineVersion } from '../../registry/codec.ts'
import { namePageCodec } from '../../registry/name-codec.ts'
import { pageSegment } from '../../registry/name-store.ts'
import { runYielding } from '../../yielding.ts'
import type { Engine } from '../placement/engine.ts'
import { createNameTerm, type NameTerm } from './name-planner.ts'

const idleMs = 3_600_000
/** How soon the loop looks again while it waits for something that sends no event. */
const recheckMs = 250
/** The watch of the names begins again if it has not delivered a write of this loop within this time. */
const stallMs = 1000
/** The pause after a round with writes, in which further changes gather: every machine reads each write. */
const gatherMs = 50
/** Planning a name with thousands of members takes long. The loop then pauses for as long, up to this limit. */
const pauseMsMax = 500
const namesAtOnce = 8

export function createNameWriter(
  context: ControllerContext,
  engine: Pick<Engine, 'holdsLease' | 'isLost'>,
): Controller {
  const { observed, names: mirror, health, registry, here, events, clock, random } = context
  const trigger = createTrigger(clock)
  let term: (NameTerm & { readonly healthySinceMs: number }) | undefined
  let lastWrite: { readonly revision: Revision; readonly atMs: number } | undefined
  observed.onChange((change) => {
    if (change.resync) term = undefined
    if (term?.note(change) ?? observed.view()?.lease?.machine === here.machine) trigger.notify()
  })
  // This also puts back what was changed directly in the store.
  mirror.onChange(({ names }) => {
    for (const name of names) term?.wake(name)
    if (term !== undefined) trigger.notify()
  })

  /** Writes the pages that differ, and removes the others. Page 0 is removed last. Returns whether all writes took place. */
  const store = async (name: string, record: NameRecord | undefined, signal: AbortSignal): Promise<boolean> => {
    const stored = new Map(mirror.table.pagesOf(name))
    const pages = record && splitName(record, mirror.table.recordsOf(name))
    const textOf = (page: NameRecord | undefined) => page && namePageCodec.encode(page)
    const changed = [...new Set([...(pages?.keys() ?? []), ...stored.keys()])]
      .filter((page) => textOf(pages?.get(page)) !== stored.get(page)?.text)
      .sort((one, other) => other - one)
    for (const page of changed) {
      if (signal.aborted || !engine.holdsLease()) return false
      const revision = stored.get(page)?.revision
      const onlyIf = revision === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const)
      const written = await registry.engine.keys
        .namePage(pageSegment(name, page))
        .set(pages?.get(page), { onlyIf, signal })
      if (!written.ok) return false
      if (written.value > (lastWrite?.revision ?? 0)) lastWrite = { revision: written.value, atMs: clock.monotonicMs() }
      events.nameWritten({ name, page })
    }
    return true
  }

  const round = async (signal: AbortSignal): Promise<number> => {
    const [view, healthySinceMs, followedTo] = [observed.view(), health.healthySinceMs(), mirror.revision()]
    const hasLease = view?.lease?.machine === here.machine
    if (!hasLease || !engine.holdsLease() || healthySinceMs === undefined || view.engineVersion > engineVersion) {
      ;[term, lastWrite] = [undefined, undefined]
      return hasLease ? recheckMs : idleMs
    }
    if (followedTo === undefined) return recheckMs
    if (lastWrite !== undefined && followedTo < lastWrite.revision) {
      if (clock.monotonicMs() - lastWrite.atMs < stallMs) return recheckMs
      lastWrite = undefined
      mirror.resync()
      return recheckMs
    }
    lastWrite = undefined
    if (term?.healthySinceMs !== healthySinceMs)
      term = { healthySinceMs, ...createNameTerm(view, mirror.table.names()) }
    const current = term
    const input = { view, nowMs: clock.monotonicMs(), storedOf: mirror.table.get, isLost: engine.isLost }
    const plans = await runYielding(current.plan(input))
    const planMs = clock.monotonicMs() - input.nowMs
    let hasFailed = false
    await forEachLimited([...plans], namesAtOnce, async ([name, record]) => {
      const isStored = await store(name, record, signal).catch((error: unknown) => {
        if (!signal.aborted) events.namesFailed(error, { name })
      })
      if (isStored === true) return
      hasFailed = true
      current.wake(name)
    })
    if (hasFailed) {
      mirror.resync()
      await clock.sleep(stallMs, signal)
      return 0
    }
    if (lastWrite !== undefined || planMs > gatherMs)
      await clock.sleep(Math.min(pauseMsMax, Math.max(gatherMs, planMs)), signal)
    // The confirmation of a loss changes no key.
    if (lastWrite !== undefined || current.awaitsLoss()) return recheckMs
    return Math.min(idleMs, current.nextWakeAtMs() - clock.monotonicMs())
  }

  const onFailure = (error: unknown): void => {
    // The failed plan has taken the changes that the term had noted.
    term = undefined
    events.namesFailed(error)
  }
  return { run: (signal) => runReconcileLoop({ trigger, round, onFailure, random }, signal) }
}
