/** The leader's part of coordinated reboots. It runs in the rollout controller's loop, so steps and reboots share one view of each budget. */
import type { FleetStoreMember } from '@cluster/fleet-api'
import { SetMultimap } from '@cluster/prelude'
import { planReboots, type RebootObservation, type RebootWrite, type Round } from '@cluster/rollout'
import { listProbedMembers } from '../../disk-probe.ts'
import { activeRescheduleBrake, type ClusterView } from '../../registry/cluster-view.ts'
import type { LeaderContext } from '../context.ts'
import { locateStoreMembers, observeGateways } from './store-members.ts'

/** Timers and the health of the store change without an event, so a reboot that is under way is planned this often. */
const replanMs = 1000
/** How long an answer about the store's members is used. */
const membersMaxAgeMs = 1500
const never = Number.POSITIVE_INFINITY

/** `members` is `undefined` if the request failed. */
type Answer = {
  readonly members: readonly FleetStoreMember[] | undefined
  readonly atMs: number
  readonly isProbed: boolean
}

const advancesReboot = ({ events }: RebootWrite): boolean =>
  events.some(({ kind }) => kind === 'reboot-leaving' || kind === 'reboot-cleared')

/** The returned function plans and writes, and resolves to the time until the next call is due. */
export function createRebootCoordinator(leader: LeaderContext) {
  const { config, registry, eventWriter, events, clock, storeMembers: store, signal } = leader
  let answer: Answer | undefined
  let asking: object | undefined
  let notBeforeMs = 0

  const askForMembers = (list: () => Promise<readonly FleetStoreMember[]>, { isProbed = false } = {}): void => {
    if (asking !== undefined) return
    const request = {}
    asking = request
    void list()
      .catch(() => undefined)
      .then((members) => {
        if (asking === request) [answer, asking] = [{ members, atMs: clock.monotonicMs(), isProbed }, undefined]
        leader.wake()
      })
  }

  /** `undefined` if the plan needs the members of the store, which are being read. */
  const plan = (view: ClusterView, round: Round): readonly RebootWrite[] | undefined => {
    let isComplete = true
    let located: ReturnType<RebootObservation['storeMembers']>
    const storeMembers = (): typeof located => {
      if (store === undefined) return []
      if (answer !== undefined && round.nowMs - answer.atMs <= membersMaxAgeMs) {
        located ??= answer.members && [
          ...locateStoreMembers(view, answer.members),
          ...observeGateways(view, store.gateways?.() ?? []),
        ]
        return located
      }
      isComplete = false
      askForMembers(store.list)
      return undefined
    }
    const writes = planReboots(round, { ...observeReboots(view), slotsMax: config.rebootSlots, storeMembers })
    if (!isComplete) return undefined
    // A probe is a write, so a reboot that waits for days makes none.
    if (store?.probeDisks === undefined || answer?.isProbed || !writes.some(advancesReboot)) return writes
    askForMembers(() => listProbedMembers(store, clock), { isProbed: true })
    return undefined
  }

  return async (view: ClusterView, roundOf: () => Round): Promise<number> => {
    const { rebootRequest, rebootSlots } = view.records
    const startMs = clock.monotonicMs()
    if (rebootRequest.size + rebootSlots.size === 0) return never
    if (startMs < notBeforeMs) return notBeforeMs - startMs
    const writes = plan(view, roundOf())
    // In a large, busy cluster the plans take at most a fifth of the time.
    notBeforeMs = startMs + 5 * (clock.monotonicMs() - startMs)
    for (const write of writes ?? []) {
      // The leader reads the store's health again after a machine's change of state, before it decides the next one.
      if (write.events.some(({ kind }) => kind !== 'reboot-waits')) [answer, asking] = [undefined, undefined]
      if ((await registry.reboots.execute(write, signal)) === undefined) break
      for (const { machine, ...fact } of write.events) {
        events.rebootChanged({ machine, ...fact })
        eventWriter.record({ subjectKind: 'machine', subject: machine }, { atMs: clock.nowMs(), fact })
      }
    }
    return rebootSlots.size > 0 || writes?.length !== 0 ? replanMs : never
  }
}

function observeReboots(view: ClusterView): Omit<RebootObservation, 'slotsMax' | 'storeMembers'> {
  const { machines, records } = view
  let index: ReturnType<typeof indexUnits> | undefined
  const lookUp = (kind: 'on' | 'from') => (machine: string) => {
    index ??= indexUnits(view)
    return [...index[kind].get(machine)].sort()
  }
  return {
    requests: records.rebootRequest,
    stored: records.rebootSlots.get(''),
    leader: view.lease?.machine,
    registered: (id) => machines.get(id),
    isOnlyMachine: (id) => machines.size === 1 && [...records.machineRecord.keys()].every((other) => other === id),
    isBrakeHeld: activeRescheduleBrake(view) !== undefined,
    rollingApplication: [...records.application].find(
      ([, { state }]) => state === 'rolling' || state === 'rolling-back' || state === 'destroying',
    )?.[0],
    unitsOn: lookUp('on'),
    unitsFrom: lookUp('from'),
  }
}

function indexUnits({ units, states }: ClusterView) {
  const [on, from] = [new SetMultimap<string, string>(), new SetMultimap<string, string>()]
  for (const { name, machine, cameFrom } of units.values()) {
    if (machine !== undefined) on.add(machine, name)
    if (cameFrom !== undefined) from.add(cameFrom, name)
    for (const id of states.get(name)?.keys() ?? []) on.add(id, name)
  }
  return { on, from }
}
