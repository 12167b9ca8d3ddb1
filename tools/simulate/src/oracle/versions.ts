/** Compares the verdict of each `apply` with what the new processes have done. */
import { readSetting, stemOf } from '../operator/unit-files.ts'
import {
  type Command,
  commandsSince,
  hasFaultSince,
  isSkipped,
  type Observation,
  type Process,
  ranAlone,
  readyTimeoutMs,
} from './observation.ts'
import { type ApplicationReport, queryApplication, queryJson } from './outputs.ts'

export async function checkVersions(observation: Observation, command: Command): Promise<void> {
  const { name, argv, startMs } = command
  if (name !== 'apply') return
  const folder = argv.at(-1) ?? ''
  const own = observation.processes.filter(({ unit }) => observation.foldersOf(unit).includes(folder))
  const application = await queryApplication(observation, folder)
  if (application === undefined || application.newest.atMs < startMs || !ranAlone(observation, command)) return
  if (application.state === 'done') await checkAccepted(observation, command, application, own)
  else if (!failsForItsCondition(command, application)) checkRejected(observation, application, own)
}

/** A condition that no machine meets is a defect. A rollback has replaced that text, so only the files still show it. */
const failsForItsCondition = ({ files }: Command, { newest }: ApplicationReport): boolean =>
  [...files].some(
    ([path, file]) =>
      stemOf(path) === stemOf(newest.failure?.unit ?? '') && file['ConditionPathExists'] === '/etc/missing',
  )

/** When the update to a revision has ended. Infinite if no event says so yet. */
async function queryDoneMs(observation: Observation, application: string, revision: number): Promise<number> {
  const events = await queryJson(observation, 'events', `${application}/`)
  const done = events?.findLast(({ fact }) => fact.kind === 'done' && fact.revision === revision)
  return done === undefined ? Infinity : Date.parse(done.time)
}

async function checkAccepted(
  observation: Observation,
  { files }: Command,
  { name, newest, good }: ApplicationReport,
  processes: readonly Process[],
): Promise<void> {
  // A revision whose units are stopped during its update is done without them, but must not be the good one.
  const wasCutShort = commandsSince(observation, 0, 'stop', 'unload').some(({ startMs }) =>
    commandsSince(observation, startMs, 'apply', 'start').some((update) => update.startMs < startMs),
  )
  if (wasCutShort && good !== newest.number) return
  // The version of an interrupted update may also start for the first time after this commit.
  const isApplied = ({ unit, flags }: Process): boolean =>
    [...files].some(([path, file]) => stemOf(path) === stemOf(unit) && file['version'] === flags.version?.toString())
  const isNew = ({ flags }: Process): boolean =>
    processes.every((each) => each.flags.version !== flags.version || each.startMs >= newest.atMs)
  const all = processes.filter(
    (each) => each.flags.crash !== undefined && each.status === 4 && isApplied(each) && isNew(each),
  )
  if (all.length === 0) return
  // `apply` outlasts the update while its spare drains. A crash in that time belongs to the revision's probation.
  const doneMs = await queryDoneMs(observation, name, newest.number)
  const crashes = all.filter(({ endMs = 0 }) => endMs <= doneMs)
  const [first, second] = crashes
  if (first === undefined || second === undefined) return
  const { unit, text, readyMs = Infinity, endMs = 0 } = first
  const hasPassed = endMs - readyMs >= 1000 * Number(readSetting(text, 'MinReadySec') ?? 5)
  observation.report(
    'versions',
    hasPassed ? 'late-crash' : 'early-crash',
    `revision ${newest.number} is the good one, although the new ${unit} and its siblings have crashed ${crashes.length} times`,
  )
}

function checkRejected(observation: Observation, { newest }: ApplicationReport, processes: readonly Process[]): void {
  const { failure, atMs, number } = newest
  // Without a machine, the unit has fitted nowhere.
  if (failure?.machine === undefined || hasFaultSince(observation, atMs) || isSkipped(observation, failure.unit)) return
  const nowMs = observation.nowMs()
  const involved = processes.filter(({ endMs = Infinity }) => endMs >= atMs)
  const wasKilled = ({ endMs, stopMs, status }: Process): boolean =>
    endMs !== undefined && stopMs === undefined && status !== 0
  const last = processes.findLast(({ unit, startMs }) => unit === failure.unit && startMs < atMs)
  // An instance that has yet to become ready keeps its deadline from the revision before, and the run before may have used it up.
  const previous =
    last && (last.readyMs ?? Infinity) > atMs - 5000
      ? processes.filter(({ unit, startMs }) => unit === last.unit && startMs < last.startMs).slice(-1)
      : []
  if ([...involved, ...(last ? [last] : [])].some((each) => each.isFaulty || wasKilled(each))) return
  if (previous.some((each) => wasKilled(each) && !each.isFaulty)) return
  const isSlow = (each: Process, fromMs: number | undefined, toMs = nowMs): boolean =>
    fromMs !== undefined && toMs - fromMs >= readyTimeoutMs(each)
  const stopsSlowly = [...involved, ...previous].some((each) =>
    isSlow(each, each.stopMs, each.endMs && each.endMs + 1000 * (each.flags.start ?? 0)),
  )
  const worksLong = involved.some((each) => isSlow(each, each.startMs, each.readyMs ?? each.endMs))
  const cause = stopsSlowly ? 'slow-stop' : worksLong ? 'long-work' : 'rejected'
  observation.report(
    'versions',
    cause,
    `revision ${number} has no defect, but fails: ${failure.unit}: ${failure.reason.message}`,
  )
}
