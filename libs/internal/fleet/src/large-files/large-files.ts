/**
 * The files above 1 MiB on this machine: connects uploads, downloads and the loops that keep the copies.
 *
 * @see docs/decisions/053-large-files.md
 */

import { createTrigger } from '@cluster/prelude'
import { imageDirectoryOf, type LargeFileEntry } from '@cluster/rollout'
import type { Controller } from '../controller.ts'
import { runReconcileLoop } from '../reconcile-loop.ts'
import { createCopyCollector } from './copy-collector.ts'
import { createDownloader } from './download.ts'
import { requireSpace } from './partial-copy.ts'
import type { LargeFileContext, LargeFileId, MemberContext } from './ports.ts'
import { createReplicationRound, refetchAfterMs } from './replication.ts'
import { createLargeFileServer } from './serve.ts'
import { createUploads } from './uploads.ts'

/** An estimate, because a manifest has only the compressed sizes. */
const unpackedLayerRatio = 3

const bytesOf = (files: readonly LargeFileId[]): number => files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)

export type LargeFiles = ReturnType<typeof createLargeFiles>

const collectEveryMs = 60_000

export function createLargeFiles(context: LargeFileContext, listFileSets: () => Promise<readonly string[]>) {
  const { storage, events, clock, random } = context
  const download = createDownloader(context)
  const collector = createCopyCollector(context, listFileSets)
  const member = context.member && createMemberRole({ ...context, member: context.member }, download)
  const collect = async (signal: AbortSignal): Promise<number> => {
    await member?.uploads.expire()
    await collector.collect(signal).catch((error: unknown) => signal.aborted || events.largeFilesFailed(error))
    return collectEveryMs
  }
  const collecting: Controller = {
    run: (signal) =>
      runReconcileLoop(
        { trigger: createTrigger(clock), round: collect, onFailure: events.largeFilesFailed, random },
        signal,
      ),
    close: async () => await member?.uploads.expire(0),
  }
  return {
    /** Absent on an agent. */
    member,
    controllers: [collecting, ...(member === undefined ? [] : [{ run: member.replicate }])],
    read: storage.read,
    /**
     * Runs `install` while this machine has intact copies of the files, and the space to copy them once more. A member
     * also needs the space to load the images among them, because the engine knows nothing of its reserve.
     *
     * @throws FleetError `fleet/unit-files`, `fleet/no-space`
     */
    withCopies: (files: readonly LargeFileEntry[], signal: AbortSignal, install: () => Promise<void>): Promise<void> =>
      collector.whilePinned(
        files.map(({ sha256 }) => sha256),
        async () => {
          for (const file of files) await download(file, signal)
          const layers = member === undefined ? [] : files.filter(({ path }) => imageDirectoryOf(path) !== undefined)
          await requireSpace(context, bytesOf(files) + unpackedLayerRatio * bytesOf(layers))
          await install()
        },
      ),
  }
}

function createMemberRole(context: MemberContext, download: ReturnType<typeof createDownloader>) {
  const { member, observed, events, clock, random } = context
  const trigger = createTrigger(clock)
  const replicateOnce = createReplicationRound(context, download)
  const round = async (signal: AbortSignal) => ((await replicateOnce(signal)) ? 0 : refetchAfterMs)
  return {
    ...createLargeFileServer(context, trigger.notify),
    listMembers: member.listMembers,
    uploads: createUploads(context),
    async replicate(signal: AbortSignal): Promise<void> {
      // A member that joins or leaves also changes its machine's key.
      observed.onChange(({ keys, resync }, { records }) => {
        const isRelevant = (kind: string) => kind === 'large-file' || (kind === 'machine' && records.largeFile.size > 0)
        if (resync || keys.some(({ kind }) => isRelevant(kind))) trigger.notify()
      }, signal)
      await runReconcileLoop({ trigger, round, onFailure: events.largeFilesFailed, random }, signal)
    },
  }
}
