/**
 * The leader's state machine for reboots: `wanted` → `leaving` → `cleared` → `settling` → done. A plan changes the state
 * of at most one machine, and depends on nothing but the store and the timers of `MinReadySec=`. So a new leader goes on
 * from any write.
 */

import { factKey } from '../facts/fact.ts'
import { quoteLengthMax } from '../facts/failure.ts'
import type { RebootEvent } from '../facts/reboot-event.ts'
import type { Wait } from '../facts/wait.ts'
import type { Round } from '../planner/round.ts'
import { createUnitChecks, type UnitsByMachine } from './machine-units.ts'
import {
  isSlotOf,
  type RebootQueueInput,
  type RebootRequest,
  type RebootSlot,
  type RebootSlots,
  rebootQueue,
} from './reboot.ts'
import { type ObservedStoreMember, storeObjection } from './store-health.ts'

/** What the reboot planner reads of a cluster, besides the `Observation`. */
export type RebootObservation = RebootQueueInput &
  UnitsByMachine & {
    /** How many machines may hold a slot at once. */
    readonly slotsMax: number
    /** A registered machine. `rebootRefusal`: why its fleetd does not reboot it. */
    readonly registered: (
      machine: string,
    ) => { readonly bootId?: string | undefined; readonly rebootRefusal?: string | undefined } | undefined
    /** Whether the cluster has no other machine, not even one that is down. */
    readonly isOnlyMachine: (machine: string) => boolean
    readonly isBrakeHeld: boolean
    /** The name of an application that is being updated, rolled back or destroyed. */
    readonly rollingApplication: string | undefined
    /** `undefined` if they cannot be read. Called only when the answer matters. */
    readonly storeMembers: () => readonly ObservedStoreMember[] | undefined
  }

/** A change of the store, conditional on `before`. The caller makes the writes in order, and stops at the first conflict. */
export type RebootWrite = { readonly events: readonly RebootEvent[] } & (
  | { readonly kind: 'slots'; readonly before: RebootSlots | undefined; readonly after: RebootSlots | undefined }
  | { readonly kind: 'delete-request'; readonly machine: string; readonly before: RebootRequest }
)

type Context = RebootObservation & {
  readonly round: Round
  readonly units: ReturnType<typeof createUnitChecks>
}
type QueuedWait = NonNullable<RebootSlots['waits']>[number]
type Candidate = ReturnType<typeof rebootQueue>[number]

/** The leader waits this long before it takes a slot, because other machines may be asking at the same moment. */
const leaderDelayMs = 3000
/** The leader goes ahead of a machine that has been blocked for this long. */
const overtakeAfterMs = 120_000
/** A machine whose units cannot leave gives its slot to the next one after this time. */
const deferAfterMs = 300_000
/** A slot has no TTL. After this time it is reported instead. */
const overdueAfterMs = 30 * 60_000
/** Limit on the stored reasons. */
const waitsMax = 32

/**
 * Plans the next writes. Call it after each change, and every second while a machine holds or may get a slot.
 *
 * @param round its `timers` belong to this planner alone; it must have seen all steps that the leader has written
 */
export function planReboots(round: Round, observation: RebootObservation): readonly RebootWrite[] {
  const context = { ...observation, round, units: createUnitChecks(round, observation) }
  const writes = plan(context)
  context.units.keepTimers()
  return writes
}

function plan(context: Context): readonly RebootWrite[] {
  const { stored, requests, registered } = context
  const slots: RebootSlot[] = []
  for (const slot of stored?.slots ?? []) {
    const next = advance(context, slot)
    if (!('machine' in next)) return next
    slots.push(next)
  }
  const queue = rebootQueue(context)
  const fulfilled = queue.find(({ machine, request }) => hasRebooted(context, machine, request))
  if (fulfilled !== undefined) {
    const { machine, request: before } = fulfilled
    const events = [{ machine, kind: 'rebooted', hadSlot: false } as const]
    return [{ kind: 'delete-request', machine, before, events }]
  }
  const candidates = queue.filter(
    ({ machine, request }) => registered(machine) !== undefined && request.windowOpensAtMs === undefined,
  )
  const deferred = stored?.deferred?.filter((machine) => requests.has(machine))
  const isFull = slots.length >= context.slotsMax
  return isFull
    ? planFullSlots(context, { slots, deferred }, candidates)
    : planFreeSlot(context, { slots, deferred }, candidates)
}

const hasRebooted = ({ registered }: Context, machine: string, { bootId }: { readonly bootId: string }): boolean =>
  (registered(machine)?.bootId ?? bootId) !== bootId

/** The writes that take a slot to its next state, or else the slot with what it waits for. */
function advance(context: Context, slot: RebootSlot): RebootSlot | readonly RebootWrite[] {
  const { stored, requests, registered, units } = context
  const { machine, state } = slot
  const request = requests.get(machine)
  const others = stored?.slots.filter((each) => each !== slot) ?? []
  const replace = (next: RebootSlot | undefined, ...events: readonly RebootEvent[]) =>
    store(
      context,
      { ...stored, slots: (stored?.slots ?? []).flatMap((each) => (each === slot ? (next ?? []) : each)) },
      events,
    )
  const waiting = (reason: Wait, quiesce?: RebootSlot['quiesce']): RebootSlot | readonly RebootWrite[] => {
    const next = { ...slot, waitsFor: reason, quiesce }
    if (slot.isOverdue || context.round.wallMs - slot.sinceMs < overdueAfterMs) return next
    return replace({ ...next, isOverdue: true }, { machine, kind: 'reboot-overdue', waitsFor: reason })
  }

  // A request for the next boot does not cancel this one.
  if (request === undefined || (request.bootId === slot.bootId && !isSlotOf(slot, request)))
    return replace(undefined, { machine, kind: 'reboot-cancelled', state })
  if (registered(machine) === undefined) {
    // A machine may never come back, and the jobs of other machines must not stay paused then.
    const isLost = context.round.cluster.machine(machine).status === 'lost'
    const quiesce = isLost ? slot.quiesce?.filter((each) => each.machine === machine) : slot.quiesce
    return waiting({ kind: state === 'cleared' ? 'boot' : 'machine-down' }, quiesce)
  }
  if (state !== 'settling' && hasRebooted(context, machine, slot)) {
    const next = { ...slot, state: 'settling', waitsFor: undefined, quiesce: undefined } as const
    return replace(next, { machine, kind: 'reboot-settling' })
  }
  if (state === 'cleared') {
    if (request.source === 'fleetlock') return waiting({ kind: 'fleetlock' }, slot.quiesce)
    // The agent does not reboot during a run that has begun after its acknowledgement.
    const { wait } = units.handshake(machine, request.isForced, slot.quiesce)
    return waiting(wait?.kind === 'job' && wait.machine === machine ? wait : { kind: 'shutdown' }, slot.quiesce)
  }
  if (state === 'settling') {
    const wait = units.settleWait(slot) ?? ownMemberWait(context, machine)
    if (wait !== undefined) return waiting(wait)
    const done = { machine, kind: 'rebooted', hadSlot: true } as const
    // The request goes first: without its slot, it would look like a reboot that nobody has coordinated.
    return isSlotOf(slot, request)
      ? [{ kind: 'delete-request', machine, before: request, events: [done] }, ...replace(undefined)]
      : replace(undefined, done)
  }
  const wait =
    units.drainWait(machine) ?? brakeWait(context) ?? objection(context, { machine, request }, others, () => true)
  if (wait !== undefined) return waiting(wait)
  const { wait: jobWait, quiesce } = units.handshake(machine, request.isForced, slot.quiesce)
  if (jobWait !== undefined) return waiting(jobWait, quiesce)
  const ready = units.readyUnits(machine)
  const event: RebootEvent = {
    machine,
    kind: 'reboot-cleared',
    units: ready.map(({ unit }) => unit),
    count: ready.length,
  }
  return replace({ ...slot, state: 'cleared', units: ready, waitsFor: undefined, quiesce }, event)
}

function ownMemberWait({ storeMembers, requests }: Context, machine: string): Wait | undefined {
  const members = storeMembers()
  if (members === undefined) return requests.get(machine)?.isForced ? undefined : { kind: 'store-unreadable' }
  const isBack = members.every(({ machines, isHealthy }) => isHealthy || !machines.includes(machine))
  return isBack ? undefined : { kind: 'own-store-member' }
}

const brakeWait = ({ isBrakeHeld }: Context): Wait | undefined => (isBrakeHeld ? { kind: 'brake' } : undefined)

/** Why no machine gets a slot now. */
const clusterWait = (context: Context): Wait | undefined =>
  brakeWait(context) ??
  (context.rollingApplication ? { kind: 'rollout', application: context.rollingApplication } : undefined)

/** Why the store or a budget does not allow this machine's reboot, beside the slots of other machines. */
function objection(
  context: Context,
  { machine, request }: Pick<Candidate, 'machine' | 'request'>,
  slots: readonly RebootSlot[],
  stays: Parameters<Context['units']['budgetObjection']>[0]['stays'],
): Wait | undefined {
  const { registered, storeMembers, units } = context
  const refusal = request.source === 'fleetlock' ? undefined : registered(machine)?.rebootRefusal
  if (refusal !== undefined) return { kind: 'refused', detail: refusal.slice(0, quoteLengthMax) }
  const question = { machine, isForced: request.isForced === true }
  return (
    storeObjection(storeMembers(), { ...question, holders: slots.map((slot) => slot.machine) }) ??
    // No budget can ever be kept on a single machine.
    (context.isOnlyMachine(machine) ? undefined : units.budgetObjection({ ...question, slots, stays }))
  )
}

/** Why a machine gets no slot. A running job is waited for in the queue, where it holds up no other machine. */
function objectionToSlot(context: Context, candidate: Candidate, slots: readonly RebootSlot[]) {
  const { machine, request } = candidate
  const wait = objection(context, candidate, slots, (instance) => !context.units.canLeave(instance))
  if (wait !== undefined) return { wait, quiesce: undefined }
  const stored = context.stored?.waits?.find((each) => each.machine === machine)?.quiesce
  const handshake = context.units.handshake(machine, request.isForced, stored)
  return handshake.wait?.kind === 'job' ? handshake : { wait: undefined, quiesce: stored }
}

/** Gives the free slot to the first candidate that may have it. A machine that is blocked holds up only the leader. */
function planFreeSlot(context: Context, base: RebootSlots, candidates: readonly Candidate[]): readonly RebootWrite[] {
  const { stored, leader, round } = context
  const waitsFor = candidates.length === 0 ? undefined : clusterWait(context)
  if (waitsFor !== undefined) return store(context, { ...base, waitsFor })
  const waits: QueuedWait[] = []
  const events: RebootEvent[] = []
  const storedWait = (machine: string) => stored?.waits?.find((wait) => wait.machine === machine)
  // The stored time may come from another machine's clock.
  const isYoung = (wait: QueuedWait | undefined, ageMs: number): boolean =>
    wait === undefined || Math.abs(round.wallMs - wait.sinceMs) < ageMs
  let isAnyLeftOut = false
  for (const candidate of candidates) {
    const { machine, request } = candidate
    const before = storedWait(machine)
    const isLast =
      machine === leader && (isYoung(before, leaderDelayMs) || waits.some((wait) => isYoung(wait, overtakeAfterMs)))
    const { wait: objected, quiesce } = objectionToSlot(context, candidate, base.slots)
    const reason: Wait | undefined = objected ?? (isLast ? { kind: 'leader-last' } : undefined)
    if (reason === undefined) {
      const { bootId, atMs: requestedAtMs, source } = request
      const slot = { machine, state: 'leaving', bootId, requestedAtMs, sinceMs: round.wallMs, quiesce } as const
      return store(context, { ...base, slots: [...base.slots, slot] }, [{ machine, kind: 'reboot-leaving', source }])
    }
    if (waits.length >= waitsMax && machine !== leader) {
      isAnyLeftOut = true
      continue
    }
    waits.push({ machine, waitsFor: reason, sinceMs: before?.sinceMs ?? round.wallMs, quiesce })
    if (objected !== undefined && factKey(before?.waitsFor) !== factKey(objected))
      events.push({ machine, kind: 'reboot-waits', waitsFor: objected })
  }
  return store(context, { ...base, waits, waitsFor: isAnyLeftOut ? { kind: 'budget-or-store' } : undefined }, events)
}

/** Only a machine that is up and not cleared ever gives its slot back. */
function planFullSlots(context: Context, base: RebootSlots, candidates: readonly Candidate[]): readonly RebootWrite[] {
  const { round, units, registered } = context
  const { slots, deferred = [] } = base
  const stalled = slots.find(
    ({ machine, state, sinceMs }) =>
      state === 'leaving' &&
      round.wallMs - sinceMs >= deferAfterMs &&
      registered(machine) !== undefined &&
      !units.isMovingOff(machine),
  )
  const others = slots.filter((slot) => slot !== stalled)
  const mayGo = (candidate: Candidate): boolean =>
    !deferred.includes(candidate.machine) && objectionToSlot(context, candidate, others).wait === undefined
  if (stalled !== undefined && clusterWait(context) === undefined && candidates.some(mayGo)) {
    const { machine, waitsFor } = stalled
    const after = { slots: others, deferred: [...new Set([...deferred, machine])] }
    return store(context, after, [{ machine, kind: 'reboot-deferred', waitsFor }])
  }
  const machines = slots.slice(0, 5).map(({ machine }) => machine)
  const waitsFor: Wait = { kind: 'slots-taken', machines, count: slots.length }
  return store(context, { ...base, waitsFor: candidates.length === 0 ? undefined : waitsFor })
}

/** The write that stores a value, unless it is stored already. An empty value is absent. */
function store(
  { stored: before }: Context,
  value: RebootSlots,
  events: readonly RebootEvent[] = [],
): readonly RebootWrite[] {
  const nonEmpty = <Item>(items: readonly Item[] | undefined) => (items?.length === 0 ? undefined : items)
  const more = {
    waitsFor: value.waitsFor,
    waits: nonEmpty(value.waits),
    deferred: nonEmpty(value.deferred),
  }
  const isEmpty = value.slots.length === 0 && Object.values(more).every((field) => field === undefined)
  const after = isEmpty ? undefined : { slots: value.slots, ...more }
  return factKey(before) === factKey(after) ? [] : [{ kind: 'slots', before, after, events }]
}
