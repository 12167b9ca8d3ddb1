/**
 * What the agent asks of the program `fleet-data`, which runs restic outside fleetd's sandbox, and what it answers.
 * See docs/decisions/043-backups.md.
 */
import { escapeControlCharacters } from '@cluster/prelude'
import * as v from 'valibot'
import type { Stored } from '../facts/fact.ts'
import type { BackupSet } from './backup-set.ts'

const textLengthMax = 2000

/** An agent's text is printed on the operator's terminal, so it is read as one line without control characters. */
const text = v.pipe(
  v.string(),
  v.maxLength(textLengthMax),
  v.transform((given) => escapeControlCharacters(given.replace(/\r?\n/g, ' ')).slice(0, textLengthMax)),
)
const amount = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const texts = v.pipe(v.array(text), v.maxLength(100))

export const snapshotSchema = v.object({
  /** restic's ID. */
  id: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)),
  /** When its pass began, in milliseconds since the Unix epoch. */
  atMs: v.pipe(amount, v.maxValue(8.64e15)),
  /** The size of its files, before compression. */
  bytes: v.optional(amount),
  /** The names of the data directories that its set had. Only the pass that has made the snapshot reports them. */
  data: v.optional(v.pipe(v.array(text), v.maxLength(1000))),
})

/** A snapshot in an application's repository. */
export type Snapshot = Stored<typeof snapshotSchema>

const failureKinds = [
  'restic-missing',
  /** `restic.env` lacks the repository or its password. */
  'not-configured',
  'wrong-password',
  'no-repository',
  'unreachable',
  /** restic has made no progress for minutes: the repository accepts connections, and does not answer. */
  'stalled',
  /** `restic check` has found errors, or a snapshot cannot be restored. */
  'damaged',
  /** Only the home can open the repository. */
  'local-repository',
  'repository-full',
  'locked',
  'no-snapshot',
  /** A new unit would start without the files that the newest snapshot has. */
  'has-snapshots',
  'place-missing',
  /** A data directory has had files, at the last backup or on this machine, and has none now. */
  'place-empty',
  /** A data directory is of a kind that cannot be read or replaced, such as a volume on a block device. */
  'place-unsupported',
  'unreadable-files',
  /** A symbolic link in a data directory leads to data that no data directory covers. */
  'link-out',
  'no-space',
  'pause-limit',
  /** A unit with data has not been ready for an hour, so it is not stopped. */
  'not-ready',
  /** The machine lacks a user, a group, a program or an image of the units, or has another ID for an owner of their files. */
  'cannot-run',
  // The leader ends a transfer for these reasons.
  /** A unit has failed on the new machine before it changed any data, so the set has gone back. */
  'does-not-run',
  'canceled',
  'machine-lost',
  /** The home became silent during a restore on another machine, before it had stopped the units. */
  'home-silent',
  'units-changed',
  'no-longer-fits',
  /** Also stands for a code of a newer version. */
  'failed',
] as const

export const dataFailureSchema = v.object({
  kind: v.fallback(v.picklist(failureKinds), 'failed'),
  text,
  hint: v.optional(text),
})

/**
 * Why a backup, a restore or a move has failed. `text` names the data directory or the repository, and `hint` the
 * remedy.
 */
export type DataFailure = Stored<typeof dataFailureSchema>

/** The failure of a backup or a move whose own stop has ended with systemd's `Result=timeout`. */
export const killedWriterFailure = (unit: string): DataFailure => ({
  kind: 'failed',
  text: `${unit} did not stop within TimeoutStopSec= and was killed, so it may have lost writes`,
  hint: 'if the program needs more time, raise TimeoutStopSec= and BackupPauseSec=; if it ignores SIGTERM, set KillSignal= to a signal that ends it; then apply again',
})

/** How long a backup or a transfer waits for running jobs and for budgets. It then fails, and stops nothing. */
export const pauseWaitMsMax = 24 * 3_600_000

/** How many of the snapshots in a repository are reported, newest first. */
export const listedSnapshotsMax = 40

export const backupResultSchema = v.object({
  /** When the run ended, in milliseconds since the Unix epoch. */
  endedAtMs: amount,
  /** At least one of `snapshot` and `failure` is present. A run whose stop has killed a writer has both. */
  snapshot: v.optional(snapshotSchema),
  failure: v.optional(dataFailureSchema),
  /** The complete snapshots of the set that the repository has, newest first. */
  snapshots: v.optional(v.pipe(v.array(snapshotSchema), v.maxLength(listedSnapshotsMax))),
  /** The names of the data directories that were left out because they are on a network file system or in memory. */
  skipped: v.optional(texts),
  /** After a good backup: whether the repository is on the machine that has made it, and else the addresses of its host. */
  repository: v.optional(v.object({ isLocal: v.boolean(), addresses: texts })),
})

/** The result of one run of a backup's service. */
export type BackupResult = Stored<typeof backupResultSchema>

/** What the service of a backup has to know of the cluster. The agent keeps it up to date on the unit's machine. */
export type BackupOrders = {
  readonly set: BackupSet
  /** The application has never had a good backup, so a repository that does not exist is new, and not lost. */
  readonly mayCreateRepository: boolean
  /** The wait before it does so. The sets of an application take turns, because two `restic init` at once corrupt it. */
  readonly createAfterMs?: number | undefined
  /** The writers that run, and do not pass their health check. They may be replaying a log. */
  readonly starting: readonly string[]
  /** The names of the data directories that have had files on this machine. A backup fails if one of them has none. */
  readonly filled?: readonly string[] | undefined
  /** The commands of `fleetctl run` for the writers: a unit that has one now, and how many have begun so far. */
  readonly oneOffTasks?: { readonly runningFor?: string | undefined; readonly startCount: number } | undefined
  /** The run must not stop the units yet: it asks for a step, and waits until this field is gone. */
  readonly awaitsStep?: true | undefined
  /** When the agent last knew that this machine is the set's home, in milliseconds since the Unix epoch. */
  readonly confirmedAtMs?: number | undefined
}

export const machineNeedSchema = v.object({
  unit: v.string(),
  kind: v.picklist(['user', 'group', 'program', 'image']),
  name: v.string(),
  /** The program that runs an image. */
  client: v.optional(v.string()),
  /** The unit writes to a path as this user or group, and nothing corrects the owners of that path at its start. */
  ownsPaths: v.optional(v.literal(true)),
})

/** Something without which a unit cannot start on a machine. */
export type MachineNeed = Stored<typeof machineNeedSchema>

/** A verification, or one part of a transfer, on one machine. A task may be stopped at any moment, and may be run again. */
export type DataTask = {
  /** The ID of the transfer or of the verification. */
  readonly id: string
  readonly set: BackupSet
  /** The path of the secret `restic.env` on this machine. */
  readonly environmentFile: string
  /** `check` and `stage` fail with `cannot-run` if the machine lacks one of these. */
  readonly needs?: readonly MachineNeed[] | undefined
  /**
   * `live` and `final` fail with `place-empty` if one of these data directories has no files. See
   * `BackupOrders.filled`.
   */
  readonly filled?: readonly string[] | undefined
} & (
  | /** Takes a snapshot while the units run. It is not consistent, and only shortens the final pass. */
  { readonly action: 'live' }
  /** Opens the repository, and fails with `no-snapshot` if it lacks `snapshot`. It changes nothing, and belongs to no transfer. */
  | { readonly action: 'open'; readonly snapshot?: Snapshot | undefined }
  /** Fails with `has-snapshots` if the newest snapshot has files of a data directory. It changes nothing. */
  | { readonly action: 'survey' }
  /** Finds out whether this machine could restore the snapshot. It changes no data. */
  | { readonly action: 'check'; readonly snapshot: Snapshot }
  /** Takes a complete snapshot while the units are stopped. `snapshot` is that of the live pass. */
  | { readonly action: 'final'; readonly snapshot: Snapshot }
  /**
   * Restores beside each data directory. `wanted` is an ID or its beginning; absent for the set's newest complete
   * snapshot.
   */
  | { readonly action: 'stage'; readonly wanted?: string | undefined }
  /** Stages the snapshot unless that is done, and puts it in each data directory while the units are stopped. */
  | { readonly action: 'install'; readonly snapshot: Snapshot }
  /**
   * Succeeds only if the data directories are known to be as `install` has left them. After a boot, that is not known.
   */
  | { readonly action: 'compare'; readonly snapshot: Snapshot }
  /**
   * Checks the repository, and restores the snapshot into a scratch directory. It takes no lock, and touches no data
   * directory.
   */
  | { readonly action: 'verify'; readonly snapshot: Snapshot }
)

export const taskResultSchema = v.object({
  /** The snapshot that the task has made or used; absent after a failure. */
  snapshot: v.optional(snapshotSchema),
  failure: v.optional(dataFailureSchema),
  /** `install`: where the data is that was in the data directories before. */
  setAside: v.optional(texts),
  /** `install`: the devices, named pipes and setuid bits that were not restored, in words. */
  stripped: v.optional(texts),
  /** `live`, `final`: as in a backup. `stage`, `install`: the names of the data directories that the snapshot lacks. */
  skipped: v.optional(texts),
})

/** The result of a `DataTask`. */
export type DataTaskResult = Stored<typeof taskResultSchema>
