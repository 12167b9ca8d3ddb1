/**
 * Tracks the systemd files that earlier runs wrote, so that they can be removed when the document no longer has them.
 * Otherwise a deleted section would keep configuring its service. Files that were edited since are kept.
 */
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { ProvisioningStep } from '@cluster/cloud-config'
import { writeFileAtomic } from '@cluster/fs'
import { encodeText } from '@cluster/unit-file/internal'
import * as v from 'valibot'
import { inspectFile, withCreatedParent } from './safe-path.ts'

export type WrittenFilesLocation = { readonly root: string; readonly workspace: string }

/** Schema of the record of written files: user-data source → path → hash. A damaged part counts as empty. */
const writtenFiles = v.pipe(
  v.string(),
  v.parseJson(),
  v.record(v.string(), v.fallback(v.record(v.string(), v.string()), {})),
)

const isOurs = (path: string): boolean => /^\/(?:etc|run)\/systemd\/|^\/run\/(?:flannel|coreos-cloudinit)\//.test(path)

const sizeBytesMax = 64 * 1024 * 1024

const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

/** The files that an earlier cloud-config from the same data source wrote and the current one does not. */
export async function obsoleteFiles(
  location: WrittenFilesLocation,
  source: string,
  steps: readonly ProvisioningStep[],
): Promise<readonly string[]> {
  const wanted = new Set(steps.flatMap((step) => (step.kind === 'write-file' ? [step.path] : [])))
  const obsolete: string[] = []
  for (const [path, hash] of Object.entries((await readNotes(location))[source] ?? {})) {
    if (!isOurs(path) || wanted.has(path)) continue
    // A file that can no longer be reached safely is not the one that was written.
    const bytes = (await inspectFile(location.root, path, sizeBytesMax).catch(() => undefined))?.bytes
    if (bytes !== undefined && hashOf(bytes) === hash) obsolete.push(path)
  }
  return obsolete
}

/** Records the files that the steps write. Only root can read the record, as the source URL may contain a password. */
export async function recordWrittenFiles(
  location: WrittenFilesLocation,
  source: string,
  steps: readonly ProvisioningStep[],
): Promise<void> {
  const written = steps.flatMap((step) =>
    step.kind === 'write-file' && isOurs(step.path) ? [[step.path, hashOf(encodeText(step.text))] as const] : [],
  )
  const before = await readNotes(location)
  const notes = { ...before, [source]: Object.fromEntries(written) }
  if (isDeepStrictEqual(notes, before)) return
  await withCreatedParent(location.root, notesIn(location), (file) =>
    writeFileAtomic(file, `${JSON.stringify(notes, null, 2)}\n`, { mode: 0o600 }),
  )
}

const notesIn = ({ workspace }: WrittenFilesLocation): string => `${workspace}/written.json`

/** An unreadable record counts as empty, so nothing is removed. So does one that another user has put there. */
async function readNotes(location: WrittenFilesLocation): Promise<v.InferOutput<typeof writtenFiles>> {
  const found = await inspectFile(location.root, notesIn(location), sizeBytesMax).catch(() => undefined)
  const parsed = v.safeParse(writtenFiles, found?.bytes?.toString('utf8'))
  return parsed.success && found?.status.uid === process.geteuid?.() ? parsed.output : {}
}
