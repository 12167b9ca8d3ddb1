/**
 * Tracks the systemd files that earlier runs wrote, so that they can be removed when the document no longer has them.
 * Otherwise a deleted section would keep configuring its service. Files that were edited since are kept.
 */
import { createHash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type { ProvisioningStep } from '@cluster/cloud-config'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import { encodeText } from '@cluster/unit-file'
import * as v from 'valibot'

export type WrittenFilesLocation = { readonly root: string; readonly workspace: string }

/** Schema of the record of written files: user-data source → path → hash. A damaged part counts as empty. */
const writtenFiles = v.pipe(
  v.string(),
  v.parseJson(),
  v.record(v.string(), v.fallback(v.record(v.string(), v.string()), {})),
)

const isOurs = (path: string): boolean => /^\/(?:etc|run)\/systemd\/|^\/run\/flannel\//.test(path)

const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

/** The files that an earlier cloud-config from the same data source wrote and the current one does not. */
export function obsoleteFiles(
  { root, workspace }: WrittenFilesLocation,
  source: string,
  steps: readonly ProvisioningStep[],
): readonly string[] {
  const wanted = new Set(steps.flatMap((step) => (step.kind === 'write-file' ? [step.path] : [])))
  return Object.entries(readNotes(workspace)[source] ?? {})
    .filter(([path]) => isOurs(path) && !wanted.has(path))
    .filter(([path]) => statSync(`${root}${path}`, { throwIfNoEntry: false })?.isFile() === true)
    .filter(([path, hash]) => hashOf(readFileSync(`${root}${path}`)) === hash)
    .map(([path]) => path)
}

/** Records the files that the steps write. Only root can read the record, as the source URL may contain a password. */
export async function recordWrittenFiles(
  workspace: string,
  source: string,
  steps: readonly ProvisioningStep[],
): Promise<void> {
  const written = steps.flatMap((step) =>
    step.kind === 'write-file' && isOurs(step.path) ? [[step.path, hashOf(encodeText(step.text))] as const] : [],
  )
  const before = readNotes(workspace)
  const notes = { ...before, [source]: Object.fromEntries(written) }
  if (isDeepStrictEqual(notes, before)) return
  ensureDirectory(workspace)
  await writeFileAtomic(notesIn(workspace), `${JSON.stringify(notes, null, 2)}\n`, { mode: 0o600 })
}

const notesIn = (workspace: string): string => `${workspace}/written.json`

/** An unreadable record counts as empty, so nothing is removed. */
function readNotes(workspace: string): v.InferOutput<typeof writtenFiles> {
  try {
    return v.parse(writtenFiles, readFileSync(notesIn(workspace), 'utf8'))
  } catch {
    return {}
  }
}
