/** The engine's tasks and their reasons. Reasons that fleet has are worded exactly as it logs them (docs/rules/fleet.md §5.3, §5.4, §6.3). */

import { goQuote } from '@cluster/go-text'
import { type ArgumentRule, argumentRules } from '@cluster/prelude'
import { check } from '../input.ts'
import { reachedLimitText } from './max-per.ts'
import { shortageText } from './resources.ts'
import type { PlacementVerdict } from './verdict.ts'

/** One change of placement that the engine writes to the registry, with the reason that it logs. */
export type EngineTask = {
  readonly kind: 'schedule' | 'unschedule'
  readonly unit: string
  readonly machine: string
  readonly reason: TaskReason
}

/**
 * Why the engine schedules or unschedules a unit. `unable`: `unit` cannot stay on `machine`. `follows`: it moves with its
 * `MachineOf=` peer. `global` and `no-unit` delete placements that fleet leaves behind (docs/rules/fleet.md trap 58).
 */
export type TaskReason =
  | { readonly kind: 'unable'; readonly unit: string; readonly machine: string; readonly verdict: PlacementVerdict }
  | { readonly kind: 'pending'; readonly targetState: string }
  | { readonly kind: 'requested' | 'drained'; readonly machine: string }
  | { readonly kind: 'follows'; readonly peer: string }
  | { readonly kind: 'inactive' | 'global' | 'no-unit' }

export const unableToRunReason = (unit: string, machine: string, verdict: PlacementVerdict): TaskReason => ({
  kind: 'unable',
  unit,
  machine,
  verdict,
})
export const requestedMoveReason = (machine: string): TaskReason => ({ kind: 'requested', machine })
export const followMachineOfReason = (peer: string): TaskReason => ({ kind: 'follows', peer })

const launched: TaskReason = { kind: 'pending', targetState: 'launched' }

/** The common reason is a constant, because a million tasks may use it. */
export const scheduleReason = (targetState: string): TaskReason =>
  targetState === 'launched' ? launched : { kind: 'pending', targetState }

const hasKind = argumentRules.having('', 'kind')
const isTask = argumentRules.having('', 'reason')
const reasonRule: ArgumentRule = {
  expected: 'the reason of a task',
  test: (value) => hasKind.test(value) && !isTask.test(value),
}

/** The reason of a task as the engine logs it. */
export function describeTaskReason(reason: TaskReason): string {
  check.argument('reason', reason, reasonRule)
  switch (reason.kind) {
    case 'unable':
      return describeInability(reason.unit, reason.machine, reason.verdict)
    case 'pending':
      return `target state ${reason.targetState} and unit not scheduled`
    case 'requested':
      return `unit is moved off Machine(${reason.machine})`
    case 'drained':
      return `${reason.machine} is drained`
    case 'follows':
      return `unit follows Unit(${reason.peer}) to another machine`
    case 'inactive':
      return 'target state inactive'
    case 'global':
      return 'global unit needs no target'
    case 'no-unit':
      return 'target of a unit that does not exist'
  }
}

function describeInability(unit: string, machine: string, verdict: PlacementVerdict): string {
  const unable = (why: string): string => `target Machine(${machine}) unable to run unit: ${why}`
  switch (verdict.kind) {
    case 'fits':
      return ''
    case 'machine-gone':
      return `target Machine(${machine}) went away`
    // Not used for a task: a cordon never evicts a unit.
    case 'cordoned':
      return unable('the machine is cordoned')
    case 'avoided':
      return describeTaskReason(requestedMoveReason(machine))
    case 'home':
      return unable(`the data of Unit(${verdict.unit}) is on Machine(${verdict.machine})`)
    case 'port':
      return unable(`port ${verdict.port} is taken by locally-scheduled Unit(${verdict.unit})`)
    case 'resource':
      return unable(shortageText(verdict))
    case 'max-per':
      return unable(reachedLimitText(verdict))
    case 'filter':
      return unable(`${verdict.filter}: ${verdict.reason}`)
    case 'machine-id':
      return unable(`agent ID ${goQuote(machine)} does not match required ${goQuote(verdict.required)}`)
    case 'metadata':
      return unable('local Machine metadata insufficient')
    case 'label':
      return unable(`it needs the label ${verdict.missing.join(', ')}, set through the API`)
    case 'secret-only':
      return unable(`its secrets need the metadata ${verdict.missing.join(', ')}, set through the API`)
    case 'peer-missing':
      return unable(`required peer Unit(${verdict.peer}) is not scheduled locally`)
    case 'conflict': {
      // The original names the unit itself when the other one declares the conflict:
      // tools/vectors/sets/fleet-scheduler/conf.json, conf-018.
      const named = verdict.declaredBy === 'other-unit' ? unit : verdict.unit
      return unable(`found conflict with locally-scheduled Unit([${named}])`)
    }
    case 'replace':
      return unable(`found replace with locally-scheduled Unit(${verdict.unit})`)
    default:
      return verdict satisfies never
  }
}
