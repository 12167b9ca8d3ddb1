/** Brings the files of units from the store to this machine, and removes them when no unit has needed them for a while. */
import type { Clock } from '@cluster/prelude'
import { createKeyedSerialQueue, excerpt } from '@cluster/prelude/internal'
import { revisionLimits, sha256Hex } from '@cluster/rollout/internal'
import { FleetError } from '../errors.ts'
import type { FleetEvents } from '../events.ts'
import { forEachLimited } from '../for-each-limited.ts'
import { decodeFileSet } from '../registry/application-codecs.ts'

/** A file, or a directory if it has no content. */
type Entry = {
  readonly path: string
  readonly content?: Uint8Array | undefined
  readonly isExecutable?: true | undefined
}

/** The machine's directories of `${FLEET_FILES}`, by the SHA-256 in `FileSet=`. They outlive a reboot. */
export type FileSetStorage = {
  /** All sets, also incomplete ones. */
  readonly list: () => Promise<readonly string[]>
  /** Whether all files of the set are there. */
  readonly has: (sha256: string) => Promise<boolean>
  /** Writes a set whole and durably. It overwrites no file. */
  readonly write: (sha256: string, entries: readonly Entry[]) => Promise<void>
  /** Removes a set, but not what an application has written into its directory. */
  readonly remove: (sha256: string) => Promise<void>
}

export type FileSetsOptions = {
  /** Absent: units with files cannot run on this machine. */
  readonly fileSetStorage?: FileSetStorage | undefined
  /** Resolves to `undefined` if the store lacks the blob. */
  readonly readBlob: (sha256: string, signal: AbortSignal) => Promise<Uint8Array | undefined>
  readonly events: Pick<FleetEvents, 'agentFailed'>
  readonly clock: Clock
}

export type FileSets = ReturnType<typeof createFileSets>

/** A rollback within this time finds its files on the machine. */
const keepUnusedMs = 600_000
const readsAtOnce = 4

export function createFileSets({ fileSetStorage: storage, readBlob, events, clock }: FileSetsOptions) {
  /** The sets on this machine, each with the time since which it is unused. */
  const unusedSinceMs = new Map<string, number | undefined>()
  let isListed = false
  const enqueue = createKeyedSerialQueue()

  async function readChecked(sha256: string, what: string, signal: AbortSignal): Promise<Uint8Array> {
    const bytes = await readBlob(sha256, signal)
    if (bytes !== undefined && sha256Hex(bytes) === sha256) return bytes
    throw invalidFiles(`${what} is ${bytes === undefined ? 'missing' : 'damaged'} in the store`)
  }

  async function download(sha256: string, signal: AbortSignal): Promise<readonly Entry[]> {
    const manifest = decodeFileSet(await readChecked(sha256, 'the list of its files', signal))
    if (!manifest.ok) throw invalidFiles(`the list of its files is invalid: ${manifest.error.message}`)
    const entries: Entry[] = []
    let sizeBytes = 0
    await forEachLimited(manifest.value.files, readsAtOnce, async ({ path, sha256: blob, isExecutable }) => {
      if (sizeBytes > revisionLimits.totalBytesMax) return
      const content = blob === undefined ? undefined : await readChecked(blob, `its file ${excerpt(path)}`, signal)
      sizeBytes += content?.length ?? 0
      if (sizeBytes > revisionLimits.totalBytesMax) throw invalidFiles('its files are larger than a revision may be')
      entries.push({ path, content, isExecutable })
    })
    return entries
  }

  return {
    /**
     * Resolves when the machine has all files of the set.
     *
     * @throws FleetError `fleet/unit-files`; the store's KvErrors
     */
    install: (sha256: string, signal: AbortSignal): Promise<void> =>
      enqueue(sha256, async () => {
        if (storage === undefined) throw new FleetError('fleet/unit-files', 'this fleetd has no directory for files')
        const onDisk = <T>(call: Promise<T>): Promise<T> => call.catch((cause) => Promise.reject(diskError(cause)))
        unusedSinceMs.set(sha256, undefined)
        if (!(await onDisk(storage.has(sha256)))) await onDisk(storage.write(sha256, await download(sha256, signal)))
      }),
    /** Removes the sets that have been unused for ten minutes, in the background. Call it in every round. */
    collect(findUsed: () => ReadonlySet<string>): void {
      if (storage === undefined) return
      if (!isListed) {
        isListed = true
        storage.list().then((found) => {
          for (const sha256 of found) unusedSinceMs.set(sha256, undefined)
        }, events.agentFailed)
      }
      if (unusedSinceMs.size === 0) return
      const [used, nowMs] = [findUsed(), clock.monotonicMs()]
      for (const [sha256, sinceMs = nowMs] of unusedSinceMs) {
        unusedSinceMs.set(sha256, used.has(sha256) ? undefined : sinceMs)
        if (used.has(sha256) || nowMs - sinceMs < keepUnusedMs) continue
        unusedSinceMs.delete(sha256)
        enqueue(sha256, () => storage.remove(sha256)).catch((error: unknown) => {
          unusedSinceMs.set(sha256, undefined)
          events.agentFailed(error)
        })
      }
    },
  }
}

const invalidFiles = (message: string): FleetError =>
  new FleetError('fleet/unit-files', message, { hint: 'apply the application again, with --retry' })

const diskError = (cause: unknown): FleetError =>
  new FleetError('fleet/unit-files', 'its files cannot be written on the machine', {
    hint: "check the free space and the permissions of fleetd's state directory there",
    cause,
  })
