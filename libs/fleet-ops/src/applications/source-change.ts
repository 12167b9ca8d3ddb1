/** Reads both versions of a source file that differs between two revisions. */
import type { ApplicationPlan } from '@cluster/fleet-api/browser'
import type { OpsContext } from '../context.ts'
import { type RevisionContent, readBlob } from './commit-revision.ts'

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
  { path, before, after, isExecutable, sizeBytes }: ApplicationPlan['sources'][number],
  local?: RevisionContent['blobs'],
): Promise<SourceChangeContent> {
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

/** `undefined` for bytes that are not UTF-8 text. */
function decodeText(bytes: Uint8Array): string | undefined {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
  return /[\0\ufffd]/.test(text) ? undefined : text
}
