/** The reason texts of tasks, worded exactly as fleet logs them (docs/rules/fleet.md §5.3, §5.4, §6.3). */
import { goQuote } from '@cluster/go-text'
import { shortageText } from './resources.ts'
import type { PlacementVerdict } from './verdict.ts'

/** Why a unit cannot stay on its machine. `''` for the verdict that it fits. */
export function unableToRunReason(unit: string, machine: string, verdict: PlacementVerdict): string {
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
      return requestedMoveReason(machine)
    case 'home':
      return unable(`the data of Unit(${verdict.unit}) is on Machine(${verdict.machine})`)
    case 'port':
      return unable(`port ${verdict.port} is taken by locally-scheduled Unit(${verdict.unit})`)
    case 'unsupported':
      return unable(`its fleetd does not implement ${verdict.keys.join(', ')}`)
    case 'resource':
      return unable(shortageText(verdict))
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

/** The logged reason for a move that `UnitConstraints.move` asks for. fleet never does that. */
export const requestedMoveReason = (from: string): string => `unit is moved off Machine(${from})`

export const unscheduleInactiveReason = 'target state inactive'

const launchedReason = 'target state launched and unit not scheduled'

/** The reason for scheduling a pending unit. The common text is a constant, because a million tasks may use it. */
export const scheduleReason = (targetState: string): string =>
  targetState === 'launched' ? launchedReason : `target state ${targetState} and unit not scheduled`

/** The logged reason for moving a unit together with its `MachineOf=` peer. fleet never does that. */
export const followMachineOfReason = (leader: string): string => `unit follows Unit(${leader}) to another machine`

/** The logged reason for deleting a global unit's placement. fleet never does that (docs/rules/fleet.md trap 58). */
export const unscheduleGlobalReason = 'global unit needs no target'

/** The logged reason for deleting a missing unit's placement. fleet never does that (docs/rules/fleet.md trap 58). */
export const unscheduleMissingUnitReason = 'target of a unit that does not exist'
