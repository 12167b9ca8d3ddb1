/** Reads both versions of a source file that differs between two revisions. */
import type { ApplicationPlan } from '@cluster/fleet-api'
import type { OpsContext } from '../context.ts'
import { formatBytes } from '../data/backups.ts'
import { type RevisionContent, readBlob } from './commit-revision.ts'

type SourceChange = ApplicationPlan['sources'][number]

export type SourceChangeContent = {
  /** The path, and what has happened to the file besides its content: `run.sh (now executable)`. */
  readonly heading: string
  /** Absent if the file is removed or binary, if only its mode differs, or if the cluster no longer has a version. */
  readonly texts?: readonly [before: string, after: string]
  /** The sizes of a binary file, as a line of text. */
  readonly binary?: string
}

/** Files that `local` lacks are downloaded. @throws FleetApiError */
export async function readSourceChange(
  context: OpsContext,
  source: SourceChange,
  local?: RevisionContent['blobs'],
): Promise<SourceChangeContent> {
  const { path, before, after, isExecutable, sizeBytes, imageBlobs } = source
  if (imageBlobs !== undefined) return { heading: await describeImageChange(context, source, local) }
  const read = async (sha256: string | undefined) =>
    sha256 === undefined ? new Uint8Array() : (local?.get(sha256) ?? (await readBlob(context, sha256)))
  const mode = isExecutable === undefined ? '' : ` (${isExecutable ? 'now' : 'no longer'} executable)`
  const heading = `${path}${before === undefined ? ' (new)' : after === undefined ? ' (removed)' : mode}`
  if (sizeBytes !== undefined) return { heading, binary: `large, not compared: ${sizeBytes} bytes` }
  const [old, now] = after === undefined || before === after ? [] : await Promise.all([read(before), read(after)])
  if (old === undefined || now === undefined) return { heading }
  const [oldText, newText] = [decodeText(old), decodeText(now)]
  return oldText === undefined || newText === undefined
    ? { heading, binary: `binary: ${old.length} -> ${now.length} bytes` }
    : { heading, texts: [oldText, newText] }
}

/** With `local` content, the revision has yet to be uploaded, and the line says how much of the image the cluster lacks. */
async function describeImageChange(
  { fleet, signal }: OpsContext,
  { path, before, after, imageBlobs = [] }: SourceChange,
  local: RevisionContent['blobs'] = new Map(),
): Promise<string> {
  const change = `${before === undefined ? 'new' : after === undefined ? 'removed' : 'changed'} image`
  if (after === undefined || !local.has(after)) return `${path} (${change})`
  const sizes = new Map(
    imageBlobs.map(({ sha256, sizeBytes }) => [sha256, local.get(sha256)?.length ?? sizeBytes ?? 0]),
  )
  const missing = await fleet.findMissingBlobs([...sizes.keys()], signal)
  return `${path} (${change}, ${formatBytes(missing.reduce((sum, sha256) => sum + (sizes.get(sha256) ?? 0), 0))} to upload)`
}

/** `undefined` for bytes that are not UTF-8 text. */
function decodeText(bytes: Uint8Array): string | undefined {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
  return /[\0\ufffd]/.test(text) ? undefined : text
}
