/**
 * The handshake before anything is stopped. The leader stores a request for each job that the stop would cut off. The job's
 * agent stops its triggers, waits for the end of its run, and acknowledges the request. Only then does the leader act.
 */
import { listedUnits, readFleetSettings, type UnitOption } from '@cluster/unit-file/internal'
import { match } from 'ts-pattern'
import type { StepWait } from '../facts/wait.ts'
import { groupOf, type QuiesceRequest } from '../steps.ts'
import type { Observation, Run, StoredUnit, UnitText } from './observation.ts'
import type { Round, UnitWrite, Write } from './round.ts'
import { isTemplate, requirementsOf } from './unit-text.ts'

/** A job on one machine or, without `machine`, wherever it is. */
export type Job = Pick<QuiesceRequest, 'unit' | 'machine'>

/** The requests to store, and what the action still waits for. Without `wait`, the leader may act. */
export type Handshake = { readonly requests: readonly QuiesceRequest[]; readonly wait?: StepWait | undefined }

export const keyOfJob = ({ unit, machine }: Job): string => `${unit}/${machine}`

/** What the choice of jobs reads of a unit. */
export type JobUnit = Pick<StoredUnit, 'name' | 'machine'> & {
  readonly targetState?: string | undefined
  readonly requirements: { readonly global: boolean }
  readonly settings?: { readonly isOneshot?: boolean | undefined } | undefined
}

/** The part of `Observation` that decides which jobs a stop concerns. Previews make their own from the API's lists. */
export type JobObservation = Pick<Observation, 'jobsNeeding'> & {
  readonly unit: (name: string) => JobUnit | undefined
  /** It is called only with a result of `unit`. */
  machinesOf(unit: JobUnit): readonly string[]
  readonly run: (unit: string, machine: string) => Pick<Run, 'isAlive'> | undefined
}

const isLoadedJob = (unit: JobUnit | undefined) => unit?.settings?.isOneshot && unit.targetState !== 'inactive'

const machinesOf = (cluster: JobObservation, { unit: name, machine }: Job): readonly string[] => {
  const unit = cluster.unit(name)
  return [machine ?? (unit?.requirements.global ? cluster.machinesOf(unit) : unit?.machine) ?? []].flat()
}

/** The jobs among these units. @param machine default: wherever each unit is */
export const jobsAmong = (cluster: JobObservation, units: readonly string[], machine?: string): readonly Job[] =>
  units
    .filter((unit) => isLoadedJob(cluster.unit(unit)))
    .filter((unit) => machine === undefined || machinesOf(cluster, { unit }).includes(machine))
    .map((unit) => ({ unit, machine }))

/** The units and templates that a job depends on. The stop of a trigger ends no run on another machine, and a template is no job. */
export function unitsNeededBy(job: string, options: readonly UnitOption[]): readonly string[] {
  if (isTemplate(job)) return []
  const listed = listedUnits(job, options, 'Unit', ['After', 'Requires', 'Requisite', 'BindsTo', 'PartOf'])
  return [...readFleetSettings(job, options).startAfter, ...listed].filter(
    (name) => !/\.(?:timer|path|target)$/.test(name),
  )
}

/** The other jobs that depend on these units, on any machine. Two global units depend on each other machine by machine. */
export const jobsNeeding = (cluster: JobObservation, units: readonly string[], machine?: string): readonly Job[] =>
  units.flatMap((unit) =>
    [...cluster.jobsNeeding(unit)]
      .filter((job) => !units.includes(job))
      .flatMap((job) => {
        const isLocal = [unit, job].every((name) => cluster.unit(name)?.requirements.global)
        return jobsAmong(cluster, [job], isLocal ? machine : undefined)
      }),
  )

/**
 * The jobs that a stop of these units would cut off. A unit without a process serves no job, and a job may be waiting for
 * its repair, so the jobs that depend on it do not count.
 */
export function jobsStoppedWith(cluster: JobObservation, units: readonly string[], machine?: string): readonly Job[] {
  const isAlive = (unit: string) => machinesOf(cluster, { unit, machine }).some((id) => cluster.run(unit, id)?.isAlive)
  const dependent = jobsNeeding(cluster, units.filter(isAlive), machine).filter(({ unit }) => !units.includes(unit))
  return [...jobsAmong(cluster, units, machine), ...dependent]
}

/**
 * Asks for these jobs to be quiesced. While jobs are running, only the oldest run is added to the requests, so that a
 * frequent job is not paused for the whole run of a long one. A lost machine runs nothing, and need not answer.
 * @param stored the requests that the caller has stored before. They keep their IDs.
 */
export function askToQuiesce(
  { cluster, wallMs }: Round,
  jobs: readonly Job[],
  stored: readonly QuiesceRequest[] = [],
): Handshake {
  const requestFor = (job: Job) => stored.find((request) => keyOfJob(request) === keyOfJob(job) && !request.mayStart)
  const requests = jobs.map((job) => requestFor(job) ?? { ...job, id: wallMs })
  const addressed = requests.flatMap((request) =>
    machinesOf(cluster, request)
      .filter((machine) => cluster.machine(machine).status !== 'lost')
      .map((machine) => ({ request, machine, sinceMs: cluster.jobRunSinceMs(request.unit, machine) })),
  )
  const [oldest] = addressed
    .filter(({ sinceMs }) => sinceMs !== undefined)
    .sort((one, other) => Number(one.sinceMs) - Number(other.sinceMs))
  if (oldest !== undefined) {
    const { request, machine } = oldest
    const asked = [request, ...requests.filter((each) => stored.includes(each))]
    return { requests: asked, wait: { kind: 'job', unit: request.unit, machine } }
  }
  const open = addressed.find(({ request, machine }) => !cluster.isAcknowledged(request, machine))
  return { requests, wait: open && { kind: 'acknowledgement', unit: open.request.unit, machine: open.machine } }
}

/** One request for each job, in a fixed order. Of several for one job, the first counts. */
export const distinctRequests = (requests: readonly QuiesceRequest[]): readonly QuiesceRequest[] =>
  [...new Map(requests.toReversed().map((request) => [keyOfJob(request), request]))]
    .sort(([one], [other]) => Number(one > other) - Number(one < other))
    .map(([, request]) => request)

/** Whether a new text follows a unit on another machine. The engine then moves the unit and its followers at once. */
export const movesWithText = ({ cluster }: Round, unit: StoredUnit, text: UnitText): boolean =>
  requirementsOf(unit.name, text).machineOf.some(
    (other) => !unit.requirements.machineOf.includes(other) && cluster.unit(other)?.machine !== unit.machine,
  )

/**
 * Divides writes that need no step into those that may be made now, and the handshake of the others.
 * @param group the group that stores the requests. Default: that of each write's unit.
 */
export function deferForJobs(round: Round, planned: readonly Write[], isForced: boolean | undefined, group?: string) {
  const handshakes = planned.map((write): Handshake => {
    if (isForced || !('unit' in write)) return { requests: [] }
    const jobs = jobsStoppedWith(round.cluster, unitsStoppedBy(round, write))
    return askToQuiesce(round, jobs, round.cluster.steps(group ?? groupOf(write.unit))?.quiesce)
  })
  return {
    writes: planned.filter((_, at) => handshakes[at]?.wait === undefined),
    requests: handshakes.flatMap(({ requests }) => requests),
    wait: handshakes.find(({ wait }) => wait !== undefined)?.wait,
  }
}

/** The unit that a write stops, with those that systemd stops with it, and those that lose their machine with it. */
function unitsStoppedBy(round: Round, write: UnitWrite): readonly string[] {
  const { cluster } = round
  const effect = effectOf(round, write)
  if (effect === 'none') return []
  const companions = effect === 'leaves' ? cluster.companionsOf(write.unit) : []
  const found = new Set([write.unit])
  for (const name of found) {
    const followers = companions.filter((other) => cluster.unit(other)?.requirements.machineOf.includes(name))
    for (const other of [...cluster.dependentsOf(name), ...followers]) found.add(other)
  }
  return [...found]
}

/** Whether a write stops its unit in place, or also takes it off its machine. */
function effectOf(round: Round, write: UnitWrite): 'none' | 'stops' | 'leaves' {
  const unit = round.cluster.unit(write.unit)
  if (unit === undefined || unit.targetState === 'inactive') return 'none'
  const changesScope = (text: UnitText) => unit.requirements.global !== requirementsOf(unit.name, text).global
  return match(write)
    .returnType<'none' | 'stops' | 'leaves'>()
    .with({ kind: 'destroy' }, { kind: 'target-state', after: 'inactive' }, () => 'leaves')
    .with(
      { kind: 'text' },
      ({ after }) => movesWithText(round, unit, after),
      () => 'leaves',
    )
    .with(
      { kind: 'target-state', before: 'launched', after: 'loaded' },
      { kind: 'text', skipsRun: true },
      () => 'stops',
    )
    .with(
      { kind: 'text' },
      ({ after }) => changesScope(after),
      () => 'stops',
    )
    .otherwise(() => 'none')
}
