/** A oneshot runs to its end: whatever would stop it, or a unit that it needs, waits unless it is forced. */
import { match } from 'ts-pattern'
import type { StepWait } from '../facts/wait.ts'
import type { Instance } from './instances.ts'
import type { StoredUnit, UnitText } from './observation.ts'
import type { Round, UnitWrite, Write } from './round.ts'
import { requirementsOf } from './unit-text.ts'

export type JobWait = Extract<StepWait, { readonly kind: 'job' }>

/**
 * The wait for the oldest run among these units. The oldest comes first because the timers of an awaited job are paused,
 * and a frequent job should not be paused for the whole run of a long one.
 * @param on the machine to look at. Default: all machines of each unit.
 * @param isMove see `Observation.jobRunSinceMs`
 */
export function findRunningJob(
  { cluster }: Round,
  units: Iterable<string>,
  on?: string,
  isMove?: boolean,
): JobWait | undefined {
  const runs = [...units].flatMap((name) => {
    const unit = cluster.unit(name)
    if (unit?.settings?.isOneshot !== true) return []
    const machines = on ?? (unit.requirements.global ? cluster.machinesOf(unit) : (unit.machine ?? []))
    return [machines].flat().flatMap((machine) => {
      const sinceMs = cluster.jobRunSinceMs(name, machine, isMove)
      return sinceMs === undefined ? [] : { unit: name, machine, sinceMs }
    })
  })
  const [oldest] = runs.sort((one, other) => one.sinceMs - other.sinceMs)
  return oldest && { kind: 'job', unit: oldest.unit, machine: oldest.machine }
}

/** The wait for a job whose run is about to begin. A new text would reach its agent too late, and cut that run off. */
export function findStartingJob({ unit, machine, run, availability }: Instance): JobWait | undefined {
  const isStarting = availability === 'unknown' || run?.isStartQueued === true
  return unit.settings?.isOneshot && machine !== undefined && isStarting
    ? { kind: 'job', unit: unit.name, machine }
    : undefined
}

/** Whether a new text follows a unit on another machine. The engine then moves the unit and its followers at once. */
export const movesWithText = ({ cluster }: Round, unit: StoredUnit, text: UnitText): boolean =>
  requirementsOf(unit.name, text).machineOf.some(
    (other) => !unit.requirements.machineOf.includes(other) && cluster.unit(other)?.machine !== unit.machine,
  )

/** Divides writes that need no step into those that may be made now, and the wait of the first that would end a run. */
export function deferForJobs(round: Round, planned: readonly Write[], isForced: boolean | undefined) {
  const waits = planned.map((write) => (isForced ? undefined : findRunningJob(round, unitsStoppedBy(round, write))))
  return { writes: planned.filter((_, at) => waits[at] === undefined), wait: waits.find((wait) => wait !== undefined) }
}

/** The unit that a write stops, with those that systemd stops with it, and those that lose their machine with it. */
function unitsStoppedBy(round: Round, write: Write): Iterable<string> {
  if (!('unit' in write)) return []
  const { cluster } = round
  const unit = cluster.unit(write.unit)
  const moves = write.kind === 'text' && unit !== undefined && movesWithText(round, unit, write.after)
  if (!moves && !stopsUnit(round, write)) return []
  const losesMachine =
    moves || write.kind === 'destroy' || (write.kind === 'target-state' && write.after === 'inactive')
  const companions = losesMachine ? cluster.companionsOf(write.unit) : []
  const found = new Set([write.unit])
  for (const name of found) {
    for (const dependent of cluster.dependentsOf(name)) found.add(dependent)
    for (const other of companions) if (cluster.unit(other)?.requirements.machineOf.includes(name)) found.add(other)
  }
  return found
}

function stopsUnit({ cluster }: Round, write: UnitWrite): boolean {
  const unit = cluster.unit(write.unit)
  if (unit === undefined) return false
  return match(write)
    .with({ kind: 'destroy' }, () => true)
    .with({ kind: 'target-state', after: 'inactive' }, () => true)
    .with({ kind: 'target-state', before: 'launched', after: 'loaded' }, () => true)
    .with({ kind: 'text', skipsRun: true }, () => true)
    .with({ kind: 'text' }, ({ after }) => unit.requirements.global !== requirementsOf(unit.name, after).global)
    .otherwise(() => false)
}
