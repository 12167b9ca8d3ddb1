/** How the snapshots of a backup set are named, found and expired. Pure. See docs/backups.md. */
import type { BackupSet, Snapshot } from '@cluster/rollout/internal'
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

/** The directory in which restic sees the places, so that a snapshot does not depend on the machine. */
export const snapshotRoot = '/run/fleet-data'

/** The path of a place in every snapshot. */
export const snapshotPathOf = (place: DataPlace): string =>
  `${snapshotRoot}/${place.kind}${place.kind === 'path' ? place.path : `/${place.name}`}`

/** restic cannot save nothing. So a set whose places do not exist yet saves an empty directory under this path. */
export const absentPathOf = (place: DataPlace): string =>
  snapshotPathOf(place).replace(snapshotRoot, `${snapshotRoot}/absent`)

/** A pattern of `--include` or `--exclude` that matches exactly this path. */
export const literalPattern = (path: string): string => path.replace(/[\\[\]*?]/g, '\\$&')

const instanceTags = ({ instance }: BackupSet): readonly string[] => (instance ? [`instance=${instance}`] : [])

export const tagsOf = (set: BackupSet, kind: PassKind): readonly string[] => [
  ...{ partial: ['partial'], stopped: ['complete'], running: ['complete', 'live'] }[kind],
  ...instanceTags(set),
]

export const isComplete = ({ tags }: StoredSnapshot): boolean => tags.includes('complete')

export const toSnapshot = ({ id, time, summary }: StoredSnapshot): Snapshot => ({
  id,
  atMs: Date.parse(time),
  bytes: summary?.total_bytes_processed,
})

/** The snapshots of this application and instance that have at least one place of the set, newest first. */
export function snapshotsOfSet(set: BackupSet, all: readonly StoredSnapshot[]): readonly StoredSnapshot[] {
  const own = set.places.flatMap(({ place }) => [snapshotPathOf(place), absentPathOf(place)])
  const instanceOf = (tags: readonly string[]) => tags.find((tag) => tag.startsWith('instance='))
  return all
    .filter(({ hostname, tags }) => hostname === set.application && instanceOf(tags) === instanceOf(instanceTags(set)))
    .filter(({ paths }) => paths.some((path) => own.includes(path)))
    .sort((one, other) => Date.parse(other.time) - Date.parse(one.time))
}

/**
 * The snapshot from which a pass may take the files whose times have not changed. One that was made while the units ran
 * may have missed a write through mmap, so it never leads to a consistent snapshot without the step of `markChanged`.
 */
export const parentFor = (kind: PassKind, snapshots: readonly StoredSnapshot[]): StoredSnapshot | undefined =>
  snapshots.find((each) => isComplete(each) && (kind === 'running' || !each.tags.includes('live')))

const dayMs = 86_400_000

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
 * @param snapshots those of one set, newest first
 */
export function expiredSnapshots(
  snapshots: readonly StoredSnapshot[],
  keep: BackupSet['keep'],
  nowMs: number,
): readonly StoredSnapshot[] {
  const complete = snapshots.filter(isComplete)
  const kept = new Set(complete.slice(0, 1))
  for (const period of ['hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const) {
    const keys = complete.map(({ time }) => periodOf[period](time))
    const newest = complete.filter((_, index) => keys[index] !== keys[index - 1])
    for (const snapshot of newest.slice(0, keep[period] ?? 0)) kept.add(snapshot)
  }
  const isOurs = (snapshot: StoredSnapshot): boolean => isComplete(snapshot) || snapshot.tags.includes('partial')
  return snapshots.filter((each) => isOurs(each) && !kept.has(each) && Date.parse(each.time) < nowMs - dayMs)
}
