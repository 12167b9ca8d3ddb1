/** Tells a reboot that is under way from one that is stuck. Pure. */
import type { FleetReboot } from '@cluster/fleet-api'
import { machinesById } from '../cluster/machine-label.ts'
import { findStoreMembers } from '../cluster/store-members.ts'
import { pluralize } from '../text.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { machineProblem } from './problem-text.ts'
import type { WorkInProgress } from './transitions.ts'
import type { UnitHealth } from './unit-health.ts'

/** What is wrong with a machine's reboot; `undefined` while it takes its normal course. */
export function rebootProblem(
  id: string,
  { state, isOverdue, waitsFor, problem }: Pick<FleetReboot, 'state' | 'isOverdue' | 'waitsFor' | 'problem'>,
): ClusterProblem | undefined {
  if (problem !== undefined) return machineProblem({ code: 'reboot-failed', about: id, detail: problem })
  return isOverdue ? machineProblem({ code: 'reboot-overdue', about: id, state, waitsFor }) : undefined
}

/** Reboots that are overdue, or that fleetd could not begin. */
export const rebootProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines.flatMap(({ id, reboot }) => (reboot && rebootProblem(id, reboot)) ?? [])

/** Separates what the reboots that are under way explain: a machine that is away, its store member, and its units. */
export function explainByReboots({ knownMachines, store, engine }: ClusterFacts) {
  const holders = knownMachines.flatMap(({ id, reboot }) =>
    reboot === undefined || reboot.state === 'wanted' || rebootProblem(id, reboot) ? [] : { id, ...reboot },
  )
  const away = holders.filter(({ state }) => state !== 'leaving')
  const members = away.flatMap(({ id }) => (store ? findStoreMembers(id, store, machinesById(knownMachines)) : []))
  const [ids, units] = [new Set(away.map(({ id }) => id)), new Set(away.flatMap(({ units = [] }) => units))]
  const waiting = knownMachines.flatMap(({ id, reboot }) => (reboot?.state === 'wanted' ? { id, ...reboot } : []))
  const [next] = waiting.toSorted((one, other) => one.requestedAtMs - other.requestedAtMs)
  const wait = next?.waitsFor?.message ?? 'for the leader'
  const toWork = ({ id, state, waitsFor }: (typeof holders)[number]): WorkInProgress => ({
    about: id,
    cause: {
      kind: 'reboot',
      machine: id,
      message: `reboot (${waitsFor?.kind === 'job' ? `${state}; ${waitsFor.message}` : state})`,
    },
  })
  return {
    inProgress: holders.map(toWork),
    notes: next === undefined ? [] : [`${pluralize(waiting.length, 'reboot')} queued; ${next.id} waits: ${wait}`],
    /** A unit that has failed is a problem in any case. */
    explainsUnit: ({ name, machineId, kind }: UnitHealth): boolean =>
      !['unreadable', 'failed', 'restarting'].includes(kind) &&
      (machineId === undefined ? units.has(name) : ids.has(machineId)),
    explainsProblem({ kind, about = '' }: ClusterProblem): boolean {
      if (kind === 'store-tolerance') return members.length > 0
      if (kind === 'store') return members.some(({ id }) => id === about)
      if (kind === 'engine') return ids.has(engine?.machineId ?? '')
      return kind === 'waiting' ? units.has(about) : (kind === 'away' || kind === 'not-serving') && ids.has(about)
    },
  }
}
