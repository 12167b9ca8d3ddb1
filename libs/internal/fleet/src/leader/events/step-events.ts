/** Derives the events of steps: their begin, a long wait for one, and a move of a rebalance that got none. Pure. */
import { factKey, type GroupSteps, groupOf, rebalanceCause, type Step, type StepWait } from '@cluster/rollout'
import { setOrDelete } from '../../registry/snapshot-map.ts'
import { allKeys, type Moment, type Observation } from './observation.ts'

/** Every instance that starts keeps the next step waiting for a while. Only a longer wait is an event. */
const blockedMsMin = 15_000

const idOf = ({ kind, unit, machine, cause }: Step): string => factKey({ kind, unit, machine, cause })

export function createStepTracker() {
  const known = new Map<string, GroupSteps>()
  /** Groups whose next step waits, and that have no event about that yet. */
  const blocked = new Map<string, { readonly atMs: number; readonly waitsFor: StepWait }>()
  /** The destinations of the moves that a rebalance has requested, by unit. */
  const rebalanced = new Map<string, string>()

  const observeGroup = ({ view, atMs, isBaseline, emit }: Moment, group: string): void => {
    const before = known.get(group)
    const { steps = [], waitsFor } = view.records.steps.get(group) ?? {}
    const begun = new Set(before?.steps.map(idOf))
    for (const { kind: action, unit, machine, cause } of steps.filter((step) => !begun.has(idOf(step))))
      emit('unit', unit, { fact: { kind: 'step', action, cause }, machineId: machine ?? view.units.get(unit)?.machine })
    // A step that waits for another step is the normal course of an update.
    if (waitsFor === undefined || steps.length > 0 || isBaseline) blocked.delete(group)
    else if (factKey(waitsFor) !== factKey(before?.waitsFor) || begun.size > 0) blocked.set(group, { atMs, waitsFor })
    setOrDelete(known, group, view.records.steps.get(group))
  }

  /** A request of a rebalance that goes without having become a step was dropped by the leader, or withdrawn. */
  const observeRequest = ({ view: { records, units }, emit }: Moment, name: string): void => {
    const request = records.stepRequest.get(name)
    const to = rebalanced.get(name)
    const machineId = units.get(name)?.machine
    setOrDelete(rebalanced, name, request?.cause === rebalanceCause ? request.to : undefined)
    if (to === undefined || request !== undefined || machineId === undefined || machineId === to) return
    const { steps = [] } = records.steps.get(groupOf(name)) ?? {}
    if (!steps.some(({ unit, cause }) => unit === name && cause.kind === rebalanceCause))
      emit('unit', name, { fact: { kind: 'move-dropped', to }, machineId })
  }

  return {
    blocked,
    observe(now: Moment, { view: { records }, keys, resync }: Observation): void {
      const groups = keys.flatMap((key) => (key.kind === 'steps' ? key.group : []))
      const requests = keys.flatMap((key) => (key.kind === 'step-request' ? key.unit : []))
      for (const group of resync ? allKeys(known, records.steps) : groups) observeGroup(now, group)
      for (const name of resync ? allKeys(rebalanced, records.stepRequest) : requests) observeRequest(now, name)
    },
    /** Records the waits that have lasted. */
    tick(now: Moment): void {
      for (const [group, { atMs, waitsFor }] of blocked) {
        if (now.atMs - atMs < blockedMsMin) continue
        now.emit('unit', group, { atMs, fact: { kind: 'step-waits', waitsFor } })
        blocked.delete(group)
      }
    },
  }
}
