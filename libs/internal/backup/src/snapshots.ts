/** How the snapshots of a backup set are named, found and expired. Pure. See docs/reference/backups.md. */
import type { BackupSet, Snapshot } from '@cluster/rollout'
import type { DataPlace } from '@cluster/unit-file/internal'
import * as v from 'valibot'

/** The output of `restic snapshots --json`. */
export const storedSnapshotsSchema = v.array(
  v.object({
    id: v.string(),
    /** RFC 3339, in the time zone of the machine that has made it. */
    time: v.string(),
    hostname: v.optional(v.string()),
    paths: v.nullish(v.array(v.string()), []),
    tags: v.nullish(v.array(v.string()), []),
    /** Since restic 0.17. */
    summary: v.optional(v.object({ total_bytes_processed: v.optional(v.number()) })),
  }),
)

export type StoredSnapshot = v.InferOutput<typeof storedSnapshotsSchema>[number]

/** `partial` only shortens a later pass. `stopped` and `running` are complete, and say what the units did meanwhile. */
export type PassKind = 'partial' | 'stopped' | 'running'

/** The directory in which restic sees the data directories, so that a snapshot does not depend on the machine. */
export const snapshotRoot = '/run/fleet-data'

/** The path of a data directory in every snapshot. */
export const snapshotPathOf = (place: DataPlace): string =>
  `${snapshotRoot}/${place.kind}${place.kind === 'path' ? place.path : `/${place.name}`}`

/**
 * restic cannot save nothing. So a set whose data directories do not exist yet saves an empty directory under this
 * path.
 */
export const absentPathOf = (place: DataPlace): string =>
  snapshotPathOf(place).replace(snapshotRoot, `${snapshotRoot}/absent`)

/** A pattern of `--include` or `--exclude` that matches exactly this path. */
export const literalPattern = (path: string): string => path.replace(/[\\[\]*?]/g, '\\$&')

const instanceTags = ({ instance }: BackupSet): readonly string[] => (instance ? [`instance=${instance}`] : [])

const confirmedTag = 'confirmed='

/** @param confirmedAtMs that of the instructions; absent in a transfer, whose tasks come from the cluster */
export const tagsOf = (set: BackupSet, kind: PassKind, confirmedAtMs?: number): readonly string[] => [
  ...{ partial: ['partial'], stopped: ['complete'], running: ['complete', 'live'] }[kind],
  ...instanceTags(set),
  ...(confirmedAtMs === undefined ? [] : [`${confirmedTag}${confirmedAtMs}`]),
]

export const isComplete = ({ tags }: StoredSnapshot): boolean => tags.includes('complete')

export const toSnapshot = ({ id, time, summary }: StoredSnapshot): Snapshot => ({
  id,
  atMs: Date.parse(time),
  bytes: summary?.total_bytes_processed,
})

/**
 * When the machine that has made a snapshot last knew that it was the home. At most the time of the snapshot, because a
 * forged tag would otherwise make all later snapshots stale.
 */
function confirmedAtMsOf({ tags, time }: StoredSnapshot): number {
  const claimedMs = Number(tags.find((tag) => tag.startsWith(confirmedTag))?.slice(confirmedTag.length))
  return Math.min(claimedMs || Number.POSITIVE_INFINITY, Date.parse(time))
}

/** Whether a former home has made the snapshot while it was cut off: an earlier one is from a later home. */
function isStale(snapshot: StoredSnapshot, all: readonly StoredSnapshot[]): boolean {
  const [atMs, confirmedAtMs] = [Date.parse(snapshot.time), confirmedAtMsOf(snapshot)]
  return all.some(
    (other) => isComplete(other) && Date.parse(other.time) < atMs && confirmedAtMsOf(other) > confirmedAtMs,
  )
}

/**
 * The snapshots of this application and instance that have at least one data directory of the set, newest first. The
 * stale ones come last, so that a restore takes one only by its ID, and none displaces another snapshot.
 */
export function snapshotsOfSet(set: BackupSet, all: readonly StoredSnapshot[]): readonly StoredSnapshot[] {
  const own = set.places.flatMap(({ place }) => [snapshotPathOf(place), absentPathOf(place)])
  const instanceOf = (tags: readonly string[]) => tags.find((tag) => tag.startsWith('instance='))
  const found = all
    .filter(({ hostname, tags }) => hostname === set.application && instanceOf(tags) === instanceOf(instanceTags(set)))
    .filter(({ paths }) => paths.some((path) => own.includes(path)))
    .sort((one, other) => Date.parse(other.time) - Date.parse(one.time))
  const stale = new Set(found.filter((each) => isStale(each, found)))
  return [...found.filter((each) => !stale.has(each)), ...stale]
}

/**
 * The snapshot from which a pass may take the files whose times have not changed. One that was made while the units ran
 * may have missed a write through mmap, so it never leads to a consistent snapshot without the step of `markChanged`.
 */
export const parentFor = (kind: PassKind, snapshots: readonly StoredSnapshot[]): StoredSnapshot | undefined =>
  snapshots.find((each) => isComplete(each) && (kind === 'running' || !each.tags.includes('live')))

const dayMs = 86_400_000

/** Whether a snapshot is forged, or a clock is wrong. The margin allows for a clock that is set to another time zone. */
export const isFromFuture = ({ time }: StoredSnapshot, nowMs: number): boolean => Date.parse(time) > nowMs + dayMs

/** The period that a time lies in, by the clock on the wall, as in `restic forget`. Weeks begin on Monday. */
const periodOf: Readonly<Record<keyof BackupSet['keep'], (time: string) => string>> = {
  hourly: (time) => time.slice(0, 13),
  daily: (time) => time.slice(0, 10),
  weekly: (time) => String(Math.floor((Date.parse(time.slice(0, 10)) / dayMs + 3) / 7)),
  monthly: (time) => time.slice(0, 7),
  yearly: (time) => time.slice(0, 4),
}

/**
 * The snapshots to forget. The newest complete one stays, and so does everything of the last 24 hours: a move may be
 * using a partial one, and a backup of damaged data must not displace the good one of the same morning.
 *
 * @param snapshots those of one set, newest first. If the first is stale, none expires: that is for the present home to say.
 */
export function expiredSnapshots(
  snapshots: readonly StoredSnapshot[],
  keep: BackupSet['keep'],
  nowMs: number,
): readonly StoredSnapshot[] {
  if (snapshots[0] !== undefined && isStale(snapshots[0], snapshots)) return []
  // A snapshot from the future must not take the place of a real one.
  const complete = snapshots.filter((each) => isComplete(each) && !isFromFuture(each, nowMs))
  const kept = new Set(complete.slice(0, 1))
  for (const period of ['hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const) {
    const keys = complete.map(({ time }) => periodOf[period](time))
    const newest = complete.filter((_, index) => keys[index] !== keys[index - 1])
    for (const snapshot of newest.slice(0, keep[period] ?? 0)) kept.add(snapshot)
  }
  const isOurs = (snapshot: StoredSnapshot): boolean => isComplete(snapshot) || snapshot.tags.includes('partial')
  return snapshots.filter((each) => isOurs(each) && !kept.has(each) && Date.parse(each.time) < nowMs - dayMs)
}
