/**
 * The log of a unit without journald: one JSON line per entry in `journal/UNIT/current`, and in `journal/UNIT/previous`
 * from before the last rotation. The supervisor writes; any number of programs can read.
 */

import { closeSync, fstatSync, openSync, readdirSync, renameSync, rmSync, statSync, watch, writeSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { type JournalEntry, requireManageableName, SystemdError } from '@cluster/unit-manager'
import * as v from 'valibot'
import { tryParseJson } from './best-effort.ts'

/** The size at which a unit's log file is rotated. A unit keeps at least this much log and at most twice as much. */
export const journalBytesMax = 1024 * 1024

/** Longest message of one entry, as journald's LineMax=; longer lines become several. */
export const lineBytesMax = 48 * 1024

/** The `program` field of entries that the supervisor writes about a unit. */
export const supervisorLogIdentifier = 'supervisor'

/** The directory that holds a unit's log files. */
export const journalDirectory = (directory: string, unit: string): string => join(directory, 'journal', unit)

export type JournalWriter = { readonly write: (entry: JournalEntry) => void; readonly close: () => void }

/** Opens a unit's log file for appending. Only one writer may have it open. */
export function openJournalWriter(directory: string, unit: string, sizeBytesMax = journalBytesMax): JournalWriter {
  const folder = journalDirectory(directory, unit)
  const current = join(folder, 'current')
  ensureDirectory(folder, 0o700)
  let descriptor = openSync(current, 'a', 0o600)
  let size = fstatSync(descriptor).size
  return {
    write: (entry) => {
      const line = Buffer.from(`${JSON.stringify(entry)}\n`)
      if (size > 0 && size + line.length > sizeBytesMax) {
        // Close the old descriptor last: if the rotation fails, later writes must not go to a closed or reused one.
        const full = descriptor
        renameSync(current, join(folder, 'previous'))
        descriptor = openSync(current, 'a', 0o600)
        closeSync(full)
        size = 0
      }
      writeSync(descriptor, line)
      size += line.length
    },
    close: () => closeSync(descriptor),
  }
}

/** How many logs of unloaded units are kept, newest first. */
const strayJournalsMax = 64

/**
 * Deletes the oldest logs of unloaded units.
 *
 * @throws any file system error
 */
export function pruneJournals(directory: string, isLoaded: (unit: string) => boolean): void {
  const folder = join(directory, 'journal')
  const strays = readdirSync(folder)
    .filter((name) => !isLoaded(name))
    .map((name) => ({ name, changedMs: statSync(join(folder, name)).mtimeMs }))
    .sort((one, other) => other.changedMs - one.changedMs)
  for (const { name } of strays.slice(strayJournalsMax)) {
    rmSync(journalDirectory(directory, name), { recursive: true, force: true })
  }
}

/** Which log entries `readProcessJournal` yields. */
export type ProcessJournalQuery = {
  /** The supervisor's state directory, which holds the units' logs. */
  readonly directory: string
  readonly unit: string
  /** Limits the result to the entries of this invocation. */
  readonly invocationId?: string | undefined
  /** The number of most recent entries to return. Default: all. */
  readonly lines?: number | undefined
  /** Keeps yielding new entries until the signal aborts. Default false. */
  readonly follow?: boolean | undefined
  readonly signal?: AbortSignal | undefined
  /** Skips entries before this Unix time in milliseconds. */
  readonly sinceMs?: number | undefined
}

/**
 * Reads the log of a unit that runs under the supervisor, oldest entry first. Also works while no supervisor runs.
 *
 * @throws SystemdError `systemd/journal` if the log cannot be read, `systemd/invalid-name`
 */
export async function* readProcessJournal(query: ProcessJournalQuery): AsyncGenerator<JournalEntry> {
  const { directory, unit, invocationId, lines, follow = false, signal, sinceMs } = query
  requireManageableName(unit)
  const folder = journalDirectory(directory, unit)
  const isNew = (entry: JournalEntry): boolean =>
    entry.timeMs >= (sinceMs ?? 0) && (invocationId === undefined || entry.invocationId === invocationId)
  const changes = follow ? watchFolder(folder, signal) : undefined
  try {
    const reader = createReader(folder)
    const past = (await reader.readNew()).filter(isNew)
    let entries = lines === undefined ? past : lines === 0 ? [] : past.slice(-lines)
    for (let isFirst = true; ; isFirst = false) {
      for (const entry of entries) {
        if (signal?.aborted === true) return
        yield entry
      }
      if (changes === undefined || signal?.aborted === true) return
      if (!isFirst) await changes.next()
      entries = (await reader.readNew()).filter(isNew)
    }
  } catch (cause) {
    throw new SystemdError('systemd/journal', `log of ${unit} in ${folder} cannot be read`, {
      hint: 'it belongs to the user that the agent runs as',
      cause,
    })
  } finally {
    changes?.close()
  }
}

/** Watches a log directory. The returned `next` resolves once it has changed since the last call, or on abort. */
function watchFolder(folder: string, signal: AbortSignal | undefined) {
  ensureDirectory(folder, 0o700)
  let hasChanged = false
  let wake = (): void => undefined
  const notify = (): void => {
    hasChanged = true
    wake()
  }
  const watcher = watch(folder, notify)
  watcher.on('error', notify)
  signal?.addEventListener('abort', notify, { once: true })
  return {
    next: async (): Promise<void> => {
      if (!hasChanged) {
        await new Promise<void>((resolve) => {
          wake = resolve
        })
      }
      hasChanged = false
    },
    close: (): void => {
      signal?.removeEventListener('abort', notify)
      watcher.close()
    },
  }
}

/**
 * Reads a unit's log incrementally. It tracks the file by inode, because rotation renames `current` to `previous`.
 */
function createReader(folder: string) {
  const current = join(folder, 'current')
  const previous = join(folder, 'previous')
  let at: { readonly inode: bigint; readonly offset: number } | undefined

  /** Reads a file's complete lines from the offset that `offsetIn` returns; undefined if the file does not exist. */
  async function readFrom(path: string, offsetIn: (inode: bigint) => number): Promise<Reading | undefined> {
    const handle = await open(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
    })
    if (handle === undefined) return undefined
    try {
      const { size, ino } = await handle.stat({ bigint: true })
      const offset = offsetIn(ino)
      const bytes = Buffer.alloc(Math.max(0, Number(size) - offset))
      const { bytesRead } = await handle.read(bytes, 0, bytes.length, offset)
      // A partially written last line is left for the next read.
      const complete = bytes.subarray(0, bytesRead === 0 ? 0 : bytes.lastIndexOf(10, bytesRead - 1) + 1)
      const lines = complete.toString().split('\n')
      // A full disk or a killed writer can leave a truncated line, which is skipped.
      const entries = lines.flatMap((line) => tryParseJson(entrySchema, line) ?? [])
      return { inode: ino, entries, end: offset + complete.length }
    } finally {
      await handle.close()
    }
  }

  return {
    readNew: async (): Promise<readonly JournalEntry[]> => {
      const last = at
      const offsetIn = (inode: bigint): number => (last?.inode === inode ? last.offset : 0)
      const now = await readFrom(current, offsetIn)
      if (now === undefined) return []
      at = { inode: now.inode, offset: now.end }
      if (last?.inode === now.inode) return now.entries
      const before = await readFrom(previous, offsetIn)
      return [...(before?.entries ?? []), ...now.entries]
    },
  }
}

type Reading = { readonly inode: bigint; readonly entries: readonly JournalEntry[]; readonly end: number }

const entrySchema = v.object({
  timeMs: v.number(),
  message: v.string(),
  unit: v.string(),
  pid: v.optional(v.number()),
  priority: v.optional(v.number()),
  program: v.optional(v.string()),
  invocationId: v.optional(v.string()),
})
