/** Whether a job is running, and which jobs a change waits for: the leader's own rule, for previews and requests. Pure. */
import { SetMultimap } from '@cluster/prelude'
import { groupOf, type JobObservation, jobsStoppedWith, unitsNeededBy, unitsThatRestart } from '@cluster/rollout'
import { describeUnit, readRequirements, type UnitOption } from '@cluster/unit-file/internal'
import type { FleetUnitState } from './schema.ts'
import { isExecuting } from './unit-status.ts'

type Text = { readonly options: readonly UnitOption[] }
type State = Pick<FleetUnitState, 'activeState' | 'subState' | 'report'>

/** Whether a unit is a oneshot that is in a run. */
export const isJobRunning = (unit: Text | undefined, state: State): boolean =>
  unit !== undefined && isExecuting(state) && describeUnit(unit).isOneshot

/** A cluster, from the registry or from the API's lists. */
export type JobCluster = {
  readonly units: ReadonlyMap<string, Text & { readonly targetState?: string | undefined }>
  /** The machine that a unit is placed on. */
  readonly machineOf: (unit: string) => string | undefined
  /** The states of a unit on the machines that are up. */
  readonly statesOf: (unit: string) => readonly (State & { readonly machine: string })[]
  /** The name of the unit's application. */
  readonly ownerOf: (unit: string) => string | undefined
}

/** The run of a job. */
export type RunningJob = { readonly unit: string; readonly machine: string }

/** Indexes a cluster in one pass over its units. In the queries, `machine` limits a global unit to one machine. */
export function createJobQueries(cluster: JobCluster) {
  const { units, machineOf, statesOf, ownerOf } = cluster
  const [jobs, dependents] = [new SetMultimap<string, string>(), new SetMultimap<string, string>()]
  for (const [name, unit] of units) {
    for (const other of unitsThatRestart(name, unit.options)) dependents.add(other, name)
    if (describeUnit(unit).isOneshot) for (const other of unitsNeededBy(name, unit.options)) jobs.add(other, name)
  }
  const observation: JobObservation = {
    unit(name) {
      const { options, targetState = 'inactive' } = units.get(name) ?? {}
      if (options === undefined) return undefined
      const [requirements, settings] = [readRequirements(name, options), describeUnit({ options })]
      return { name, targetState, machine: machineOf(name), requirements, settings }
    },
    machinesOf: ({ name }) => statesOf(name).map(({ machine }) => machine),
    run(unit, machine) {
      const state = statesOf(unit).find((each) => each.machine === machine)
      return state && { isAlive: state.activeState !== 'inactive' && state.activeState !== 'failed' }
    },
    jobsNeeding: (unit) =>
      [...jobs.get(unit), ...jobs.get(groupOf(unit))].filter(
        (job) => ownerOf(job) !== undefined && ownerOf(job) === ownerOf(unit),
      ),
  }

  /** These units, and those that systemd stops with them. */
  function withDependents(stopped: readonly string[]): readonly string[] {
    const found = new Set(stopped)
    for (const name of found) {
      const shareMachine = (other: string): boolean =>
        [name, other].some((each) => machineOf(each) === undefined) || machineOf(other) === machineOf(name)
      for (const other of dependents.get(name)) if (shareMachine(other)) found.add(other)
    }
    return [...found]
  }

  return {
    withDependents,
    /** Whether a restart of the unit needs the handshake, because another job may be running then. */
    concernsOtherJobs: (unit: string, machine?: string): boolean =>
      jobsStoppedWith(observation, withDependents([unit]), machine).some((job) => job.unit !== unit),
    /** The runs that the leader would wait for before it stops these units. */
    runsStoppedWith(stopped: readonly string[], machine?: string): readonly RunningJob[] {
      const runs = jobsStoppedWith(observation, stopped, machine).flatMap(({ unit, machine = machineOf(unit) }) =>
        statesOf(unit)
          .filter((state) => state.machine === (machine ?? state.machine) && isJobRunning(units.get(unit), state))
          .map((state) => ({ unit, machine: state.machine })),
      )
      return [...new Map(runs.map((run) => [`${run.unit}/${run.machine}`, run])).values()]
    },
  }
}
