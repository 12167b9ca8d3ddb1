/**
 * What the plan of a proposal does about `CreateHostPath=`: it asks the machines which of them have the paths, prefers
 * those, and says where the paths will be created.
 *
 * @see docs/decisions/055-host-paths.md
 */

import { type Application, type GroupPlan, groupOf, isEligibleMachine } from '@cluster/rollout'
import type { Planner } from '@cluster/scheduler'
import { findHostPaths } from '@cluster/unit-file/internal'
import { type PathState, pathStates } from '@cluster/unit-manager'
import { type ClusterView, type RegistryUnit, toSchedulerMachine } from '../registry/cluster-view.ts'
import { withCompanions } from '../registry/data-copies.ts'
import type { ProbeMachines } from '../streams/probe-paths.ts'

const machinesMax = 100

const pathsOf = (unit: RegistryUnit | undefined): readonly string[] =>
  unit?.text.includes('CreateHostPath') ? findHostPaths(unit.name, unit.options) : []

/** The units that are new and have paths, or whose paths change. */
export const findChangedHostPaths = (units: readonly string[], view: ClusterView, after: ClusterView) =>
  units.filter((unit) => pathsOf(view.units.get(unit)).join('\0') !== pathsOf(after.units.get(unit)).join('\0'))

/**
 * @param units all units of the application
 * @param after the cluster with these units
 */
export async function surveyHostPaths(
  application: string,
  units: readonly string[],
  after: ClusterView,
  probe: ProbeMachines | undefined,
) {
  const unitsOf = (names: readonly string[]) => names.flatMap((name) => after.units.get(name) ?? [])
  const ids = [...after.machines.keys()].sort()
  const paths = [...new Set(unitsOf(units).flatMap(pathsOf))]
  const answers = paths.length === 0 ? undefined : await probe?.({ machines: ids, paths })
  const positions = new Map(paths.map((path, at) => [path, at]))
  const stateOf = (id: string, path: string): PathState => answers?.get(id)?.[positions.get(path) ?? -1] ?? 'missing'
  const machines = [...after.machines.values()].map(toSchedulerMachine)
  const eligibleFor = (together: readonly RegistryUnit[]): readonly string[] =>
    machines.flatMap((machine) => (together.every((unit) => isEligibleMachine(unit, machine)) ? machine.id : [])).sort()

  /** The machines that have the most of the paths of a unit and its companions. */
  function bestFor(name: string): { readonly best: readonly string[]; readonly isPreference: boolean } {
    const together = unitsOf(withCompanions(after, name))
    const [eligible, wanted] = [eligibleFor(together), [...new Set(together.flatMap(pathsOf))]]
    const totals = eligible.map((id) => wanted.reduce((sum, path) => sum + pathStates.indexOf(stateOf(id, path)), 0))
    const most = Math.max(...totals)
    const best = eligible.filter((_, at) => totals[at] === most)
    return { best, isPreference: best.length < eligible.length }
  }

  const isLeader = ({ requirements }: RegistryUnit): boolean =>
    !requirements.global && requirements.machineOf.every((peer) => after.units.get(peer)?.requirements.global)
  const preferredMachines: Record<string, readonly string[]> = {}
  for (const { name } of unitsOf(units).filter(isLeader)) {
    const { best, isPreference } = bestFor(name)
    const known = preferredMachines[groupOf(name)] ?? []
    if (isPreference) preferredMachines[groupOf(name)] = [...new Set([...known, ...best])].slice(0, machinesMax)
  }
  const record: Application = {
    state: 'rolling',
    revisions: [],
    scale: {},
    ...after.records.application.get(application),
    preferredMachines,
  }
  const applications = new Map([...after.records.application, [application, record]])

  /** The machines that may get a unit. The engine breaks a tie by the load of its moment, so all that tie count. */
  function destinationsOf(unit: RegistryUnit, planner: Planner): readonly string[] {
    if (unit.requirements.global) return eligibleFor([unit])
    const [predicted, { best }] = [planner.placeOf(unit.name), bestFor(unit.name)]
    const isBound =
      unitsOf(withCompanions(after, unit.name)).some(({ machine }) => machine !== undefined) ||
      planner.unitByName(unit.name)?.constraints?.home !== undefined
    return predicted !== undefined && (isBound || !best.includes(predicted)) ? [predicted] : best
  }

  return {
    preferredMachines,
    /** The cluster with the preferences, as the commit stores them. */
    view: { ...after, records: { ...after.records, application: applications } },
    /** What becomes of the paths of these units. A path that every machine has is left out. */
    describe(names: readonly string[], planner: Planner): GroupPlan['hostPaths'] {
      const users = unitsOf(names).map((unit) => ({ paths: pathsOf(unit), on: destinationsOf(unit, planner) }))
      const plans = [...new Set(users.flatMap((user) => user.paths))].flatMap((path) => {
        const destinations = new Set(users.flatMap((user) => (user.paths.includes(path) ? user.on : [])))
        const list = (has: (id: string) => boolean): readonly string[] => ids.filter(has).slice(0, machinesMax)
        if (ids.every((id) => stateOf(id, path) !== 'missing')) return []
        return {
          path,
          foundOn: list((id) => stateOf(id, path) !== 'missing'),
          createdOn: list((id) => destinations.has(id) && stateOf(id, path) === 'missing'),
          unknownOn: list((id) => !answers?.has(id)),
        }
      })
      return plans.length === 0 ? undefined : plans
    },
  }
}
