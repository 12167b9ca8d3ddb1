/** The routes of large files, an extension of fleet's API, and what such files mean for plans, commits and membership. */

import type { ApplicationPlan, ApplicationStatus, RefusalFact } from '@cluster/fleet-api'
import { describeError, isClusterError, isMajority } from '@cluster/prelude'
import type { Revision } from '@cluster/rollout'
import { isLargeFile, type LargeFileEntry, revisionLimits, shownPath } from '@cluster/rollout'
import { forEachLimited } from '../for-each-limited.ts'
import { type ClusterView, machineNamer } from '../registry/cluster-view.ts'
import { chargedBytes, type LargeFileRecord, renewed, updateRecord } from '../registry/large-files.ts'
import type { ApiContext, RouteHandler } from './context.ts'
import { customReply, type ErrorReply, errorReply, noMembersReply, refusalReply } from './reply.ts'

function checkQuota(
  view: ClusterView,
  added: readonly { sizeBytes: number }[],
  quotaBytes: number,
): RefusalFact | undefined {
  const [usedBytes, addedBytes] = [chargedBytes(view.records.largeFile.values()), chargedBytes(added)]
  if (added.length === 0 || usedBytes + addedBytes <= quotaBytes) return undefined
  return { kind: 'large-file-quota', addedBytes, usedBytes, quotaBytes }
}

export const putLargeFile: RouteHandler<'putLargeFile'> = async (context, { name, input, request, user, signal }) => {
  const { largeFiles, largeFileQuotaBytes, readView } = context
  const { sizeBytes, offset } = input
  if (largeFiles === undefined || largeFileQuotaBytes === undefined) return noMembersReply()
  if (sizeBytes < 1 || sizeBytes > revisionLimits.largeFileBytesMax)
    return errorReply(413, `a large file has 1 to ${revisionLimits.largeFileBytesMax} bytes`)
  const admit = async (): Promise<ErrorReply | undefined> => {
    const excess = checkQuota(await readView(1, signal), [input], largeFileQuotaBytes)
    return excess === undefined ? undefined : refusalReply(excess)
  }
  const part = { sha256: name, sizeBytes, offset, user, body: request.body, admit }
  try {
    const outcome = await largeFiles.uploads.receive(part, signal)
    switch (outcome.kind) {
      case 'incomplete':
        return { receivedBytes: outcome.receivedBytes, isStored: false }
      case 'stored':
        return { receivedBytes: sizeBytes, isStored: true }
      case 'refused':
        return outcome.reply
      case 'wrong-content':
        return errorReply(422, `the content does not have the SHA-256 ${name} and ${sizeBytes} bytes`)
      case 'too-many':
        return refusalReply({ kind: 'too-many-uploads', user, count: outcome.uploadsMax }, { status: 429 })
      case 'no-majority': {
        const nameOf = machineNamer(await readView(1, signal))
        return refusalReply({ kind: 'no-majority', failures: outcome.failures }, { nameOf })
      }
    }
  } catch (error) {
    if (!isClusterError(error, 'fleet/no-space')) throw signal.aborted ? signal.reason : error
    const detail = describeError(error)
      .filter((line) => line !== error.hint)
      .join(': ')
    const hostName = context.describeServer?.().hostName
    // After a status of 500 or more, a client with several endpoints asks the next member.
    return refusalReply({ kind: 'no-space', hostName, detail, remedy: error.hint }, { status: 507 })
  }
}

export const getLargeFile: RouteHandler<'getLargeFile'> = async (context, { name, request, user, signal }) => {
  const { largeFiles, registry } = context
  if (largeFiles === undefined) return errorReply(409, 'only the members of a cluster have large files')
  if (!(await registry.api.keys.largeFile(name).get(signal))?.isStored) return errorReply(404, 'blob does not exist')
  const { status, headers = [], body = '' } = await largeFiles.respondToUser(user, name, request)
  if (typeof body !== 'string') return customReply(body, { status, headers })
  const others = headers.filter(([header]) => header !== 'Content-Type')
  return errorReply(status === 404 ? 503 : status, body.trim(), others)
}

/** The large files of a revision that the cluster lacks, each once. */
export function findMissingLargeFiles(view: ClusterView, revision: Revision | undefined): readonly LargeFileEntry[] {
  const missing = (revision?.sources ?? [])
    .filter(isLargeFile)
    .filter((file) => !isStoredAs(recordOf(view, file), file))
  return [...new Map(missing.map((file) => [file.sha256, { ...file, path: shownPath(file) }])).values()]
}

const recordOf = ({ records }: ClusterView, { sha256 }: LargeFileEntry) => records.largeFile.get(sha256)

const isStoredAs = (record: LargeFileRecord | undefined, { sizeBytes }: LargeFileEntry): record is LargeFileRecord =>
  record?.isStored === true && record.sizeBytes === sizeBytes

/** What an `apply` of this revision has to upload, and why it cannot. */
export function planUploads(
  { largeFileQuotaBytes }: ApiContext,
  view: ClusterView,
  revision: Revision,
): { readonly uploads: ApplicationPlan['uploads']; readonly refusals: readonly RefusalFact[] } {
  const missing = findMissingLargeFiles(view, revision)
  const [largest] = missing.toSorted((one, other) => other.sizeBytes - one.sizeBytes)
  if (largest === undefined) return { uploads: undefined, refusals: [] }
  const added = missing.filter((file) => recordOf(view, file) === undefined)
  const refusal: RefusalFact | undefined =
    largeFileQuotaBytes === undefined ? { kind: 'no-members' } : checkQuota(view, added, largeFileQuotaBytes)
  return {
    uploads: missing.map(({ path, sha256, sizeBytes }) => ({ path, sha256, sizeBytes })),
    refusals: refusal === undefined ? [] : [{ ...refusal, source: largest.path }],
  }
}

/** Refuses a rollback to a revision whose large files have been deleted. */
export const lostFileRefusals = (view: ClusterView, revision: Revision): readonly RefusalFact[] =>
  findMissingLargeFiles(view, revision)
    .slice(0, 1)
    .map(({ path }) => ({ kind: 'large-file-lost', path }))

/** Starts the grace period of a revision's large files again. Resolves to the hashes of those that the cluster lacks. */
export async function keepLargeFiles({ registry }: ApiContext, { sources }: Revision, signal: AbortSignal) {
  const missing: string[] = []
  await forEachLimited(sources.filter(isLargeFile), 8, async (file) => {
    const renew = (record: LargeFileRecord | undefined) => (isStoredAs(record, file) ? renewed(record) : undefined)
    if (!(await updateRecord(registry.api.keys.largeFile(file.sha256), renew, signal))) missing.push(file.sha256)
  })
  return missing
}

/** The large file of a revision that the fewest members have. */
export function findLeastCopied(view: ClusterView, revision: Revision | undefined): ApplicationStatus['leastCopied'] {
  const files = (revision?.sources ?? []).filter(isLargeFile).map((file) => {
    const { holders = [], failures = [] } = recordOf(view, file) ?? {}
    return { path: shownPath(file), copies: holders.length, failures }
  })
  return files.sort((one, other) => one.copies - other.copies)[0]
}

/**
 * Refuses to remove a member while a large file that it has is on no majority of the others. A member that is down can
 * give no copy, so waiting for it would gain nothing.
 */
export async function checkCopiesWithout(
  { largeFiles, readView }: ApiContext,
  leaving: string,
  signal: AbortSignal,
): Promise<ErrorReply | undefined> {
  if (largeFiles === undefined) return undefined
  const [view, members] = await Promise.all([readView(1, signal), largeFiles.listMembers()])
  const others = members.filter((id) => id !== leaving)
  const pending = [...view.records.largeFile.values()].filter(
    ({ isStored, holders }) =>
      isStored &&
      holders.includes(leaving) &&
      !isMajority(others.filter((id) => holders.includes(id)).length, others.length),
  )
  if (pending.length === 0 || !view.machines.has(leaving)) return undefined
  const failures = pending.find((record) => record.failures.length > 0)?.failures ?? []
  const refusal = { kind: 'copies-pending', machine: leaving, sizeBytes: chargedBytes(pending), failures } as const
  return refusalReply(refusal, { nameOf: machineNamer(view) })
}
