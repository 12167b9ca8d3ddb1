/** The backups that each member makes by itself: one each night, of which it keeps the last few. */
import { type Clock, createSerialQueue, describeError, type Logger } from '@cluster/prelude'
import { TrustError } from './errors.ts'
import { createFailureLog } from './failure-log.ts'
import { createTrustTables, type MemberRecord, type TrustStore } from './records.ts'

/** A flat directory of backups. */
export type BackupDirectory = {
  /** The names of the files in the directory. */
  readonly list: () => Promise<readonly string[]>
  /** Writes a file atomically and durably, and returns its path. */
  readonly write: (name: string, content: AsyncIterable<Uint8Array>) => Promise<string>
  /** Deletes a file. */
  readonly remove: (name: string) => Promise<void>
}

export type BackupScheduleOptions = TrustStore & {
  readonly machine: string
  readonly directory: BackupDirectory
  /** Makes the content of a backup file. */
  readonly create: () => Promise<AsyncIterable<Uint8Array>>
  /** With a day, a backup is made at 03:00 local time. */
  readonly intervalMs: number
  /** How many files stay. 0 switches the schedule off. */
  readonly keep: number
  readonly clock: Clock
  readonly log: Logger
}

export type BackupSchedule = {
  /** Makes a backup now, as the schedule would. Returns its path. */
  readonly backUp: () => Promise<string>
  /** Makes each backup that is due, and reports the outcome to the store, until the signal fires. */
  readonly run: (signal: AbortSignal) => Promise<void>
}

type BackupFile = { readonly name: string; readonly sequence: number; readonly atMs: number }

/** Files are ordered by their sequence number, so that one start with a wrong clock cannot push out the newer ones. */
const nameOf = (sequence: number, atMs: number): string =>
  `cluster-${String(sequence).padStart(6, '0')}-${new Date(atMs).toISOString().replace(/:|\.\d+/g, '')}.backup`

function parseName(name: string): readonly BackupFile[] {
  const [, sequence, day, hours, minutes, seconds] =
    /^cluster-(\d+)-([\d-]{10})T(\d\d)(\d\d)(\d\d)Z\.backup$/.exec(name) ?? []
  const atMs = Date.parse(`${day}T${hours}:${minutes}:${seconds}Z`)
  return Number.isNaN(atMs) ? [] : [{ name, sequence: Number(sequence), atMs }]
}

/** For this long after a start, a failed backup is retried without a report. */
const startMs = 20_000

const nightMs = 3 * 3_600_000

/** The number of the interval that contains a time. Intervals are counted from 03:00 local time. */
const periodOf = (timeMs: number, intervalMs: number): number =>
  Math.floor((timeMs - new Date(timeMs).getTimezoneOffset() * 60_000 - nightMs) / intervalMs)

export function createBackupSchedule(options: BackupScheduleOptions): BackupSchedule {
  const { machine, directory, create, intervalMs, keep, clock, log } = options
  const startedMs = clock.monotonicMs()
  const { members } = createTrustTables(options)
  const list = async (): Promise<readonly BackupFile[]> =>
    (await directory.list()).flatMap(parseName).sort((one, other) => one.sequence - other.sequence)
  const report = (backup: MemberRecord['backup']) => members.update(machine, (old) => ({ ...old, backup }))

  const write = async (): Promise<string> => {
    const [files, atMs] = [await list(), clock.nowMs()]
    const path = await directory.write(nameOf((files.at(-1)?.sequence ?? 0) + 1, atMs), await create())
    // Old files go only after the new one is safe.
    for (const { name } of keep === 0 ? [] : files.toReversed().slice(keep - 1)) await directory.remove(name)
    log.info('a backup of the cluster was written', { path })
    if (keep > 0) await report({ intervalMs, atMs: atMs - (atMs % 1000) })
    return path
  }
  const oneAtATime = createSerialQueue()
  const backUp = (isAsked = false): Promise<string> => {
    return oneAtATime(write).catch(async (cause: unknown) => {
      const [error = ''] = describeError(cause)
      const atMs = (await list().catch(() => [])).at(-1)?.atMs
      // A new member gets the key of the CA, and its copy of the store, within seconds.
      if (keep > 0 && (isAsked || clock.monotonicMs() - startedMs >= startMs))
        await report({ intervalMs, atMs, error: error.slice(0, 300) })
      const hint =
        'check the folder of the backups and its free space (df -h /var/lib/fleet), then: fleetctl backup --nightly'
      throw new TrustError('trust/backup-failed', `the backup failed: ${error}`, { hint })
    })
  }
  const pass = async (): Promise<boolean> => {
    const atMs = (await list().catch(() => [])).at(-1)?.atMs
    const isCurrent = atMs !== undefined && periodOf(atMs, intervalMs) === periodOf(clock.nowMs(), intervalMs)
    if (keep === 0 || isCurrent) await report(keep === 0 ? 'off' : { intervalMs, atMs })
    else {
      await backUp()
      // The first listing after a change writes the directory's access time. Now it shares the flush of the backup's report.
      await list().catch(() => [])
    }
    return true
  }

  return {
    backUp: () => backUp(true),
    async run(signal) {
      const attempt = createFailureLog(log, 'the backup failed; trying again')
      while (!signal.aborted) {
        const isStarting = clock.monotonicMs() - startedMs < startMs
        const isDone = isStarting ? await pass().catch(() => false) : await attempt(pass)
        await clock.sleep(isDone === false ? 2000 : Math.min(60_000, intervalMs / 4), signal)
      }
    },
  }
}
