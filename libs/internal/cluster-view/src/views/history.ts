/** The revisions of an application, newest first, and the changed lines of one of them. */

import type { ApplicationHistoryEntry, ApplicationStatus } from '@cluster/fleet-api'
import { formatAge, joinTruncated, type OpsContext, readSourceChange, shellQuoted } from '@cluster/fleet-ops/internal'
import { historyLength, rollbackTarget } from '@cluster/rollout'
import type { Action } from '../actions.ts'
import type { Cluster } from '../cluster.ts'
import { describeCause } from '../rollout-progress.ts'
import type { Status } from '../status.ts'
import { capitalize } from '../text.ts'
import { diffTexts, type TextDiff } from '../text-diff.ts'
import { showFailure } from '../update-failure.ts'
import type { View } from '../view.ts'

type HistoryQuery = {
  readonly application: string
  /** The revision whose changes are wanted. Default: none. */
  readonly revision?: number | undefined
  /** The path of a file whose changes come first. */
  readonly source?: string | undefined
}

type FileChange = { readonly heading: string; readonly diff: TextDiff }

type HistoryValue = {
  /** Empty if the application does not exist. */
  readonly revisions: readonly ReturnType<typeof toRevisionRow>[]
  /** How many revisions the cluster keeps. */
  readonly retention: string
  /** The way back from the newest revision, if there is one now. */
  readonly rollback: { readonly title: string; readonly action: Action } | undefined
  /** The files in which `revision` differs from the one before. */
  readonly changes:
    | { readonly revision: number; readonly files: readonly FileChange[]; readonly omitted: number }
    | undefined
  readonly command: string
}

const filesMax = 20
/** For all files of a revision together. */
const linesMax = 400

const outcomes: ReadonlyMap<string | undefined, Status> = new Map([
  ['done', { tone: 'ok', word: 'Done' }],
  ['watched', { tone: 'ok', word: 'Watched' }],
  ['rolled-back', { tone: 'waiting', word: 'Rolled back' }],
  ['failed-later', { tone: 'failed', word: 'Failed later' }],
  ['halted', { tone: 'failed', word: 'Halted' }],
  ['superseded', { tone: 'idle', word: 'Superseded' }],
])

export const historyView: View<HistoryQuery, HistoryValue> = async function* (context, query) {
  const { application, revision, source } = query
  const { fleet, signal, clusters } = context
  let readAt: string | undefined
  let history: readonly ApplicationHistoryEntry[] = []
  let changes: HistoryValue['changes']
  for await (const cluster of clusters()) {
    const status = cluster.details.applications.find(({ name }) => name === application)
    const version = JSON.stringify([status?.newest, status?.state, status?.good])
    if (version !== readAt) {
      const answer = await fleet.applicationHistory(application, signal)
      history = answer === 'no-such-application' ? [] : answer
      const entry = history.find(({ number }) => number === revision)
      changes = entry && (await readChanges(context, entry, source))
      readAt = version
    }
    yield {
      revisions: history.map((entry) => toRevisionRow(entry, status?.wanted, cluster)).reverse(),
      retention: `The cluster keeps the last ${historyLength} revisions`,
      rollback: status && rollbackOf(status, history),
      changes,
      command: `fleetctl history ${shellQuoted(`${application}/`)}${changes === undefined ? '' : ` ${revision}`}`,
    }
  }
}

/** An unfinished update goes back to the last good revision, and a finished one to the one that was done before it. */
function rollbackOf(
  { name, state, good }: ApplicationStatus,
  history: readonly ApplicationHistoryEntry[],
): HistoryValue['rollback'] {
  const to = state === 'done' ? rollbackTarget(history, good) : good
  if (to === undefined || state === 'destroying' || state === 'rolling-back') return undefined
  return {
    title: `${state === 'rolled-back' ? 'Stay with' : 'Roll back to'} revision ${to}`,
    action: { kind: 'rollback', application: name, to },
  }
}

function toRevisionRow(entry: ApplicationHistoryEntry, wanted: number | undefined, cluster: Cluster) {
  const { number, atMs, outcome, isWatched, failure, sources } = entry
  const paths = sources.map(({ path }) => path)
  const status: Status = outcomes.get(
    outcome === 'done' && failure ? 'failed-later' : isWatched ? 'watched' : outcome,
  ) ?? {
    tone: 'progress',
    word: 'Under way',
  }
  return {
    number,
    status,
    age: formatAge(cluster.nowMs - atMs),
    summary: capitalize(describeCause(entry)),
    files: joinTruncated(paths, 3),
    failure: failure && showFailure(cluster, number, failure),
    /** The instances have it, or are to get it. */
    isWanted: number === wanted,
  }
}

async function readChanges(context: OpsContext, { number, sources }: ApplicationHistoryEntry, first?: string) {
  const files: FileChange[] = []
  let linesLeft = linesMax
  const ordered = sources.toSorted((one, other) => Number(other.path === first) - Number(one.path === first))
  for (const source of ordered.slice(0, filesMax)) {
    const { heading, texts, binary } = await readSourceChange(context, source)
    const diff = texts ? diffTexts(...texts, linesLeft) : { lines: [], added: 0, removed: 0, note: binary }
    linesLeft -= diff.lines.length
    files.push({ heading, diff })
  }
  return { revision: number, files, omitted: sources.length - files.length }
}
