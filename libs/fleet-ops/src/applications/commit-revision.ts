/** Uploads the files of a revision that the cluster lacks, and commits it. */
import type { ApplicationPlan } from '@cluster/fleet-api'
import type { ApplyOptions, LargeFile, Revision } from '@cluster/rollout'
import type { OpsContext } from '../context.ts'
import { FleetOpsError } from '../errors.ts'
import { encodeBase64, type SecretValues, stageSecrets } from './secret-values.ts'
import { type UploadProgress, uploadLargeFiles } from './upload-large-files.ts'
import { retryUpload } from './upload-retry.ts'

/** A revision and the bytes of its files by SHA-256, as `buildRevision` of `@cluster/rollout` returns them. */
export type RevisionContent = {
  readonly revision: Revision
  readonly blobs: ReadonlyMap<string, Uint8Array>
  readonly largeFiles?: ReadonlyMap<string, LargeFile> | undefined
}

/** The options of `commitRevision`, which are those of `fleetctl apply`. All flags default to false. */
export type CommitOptions = ApplyOptions & {
  /** Commit although an instance fits on no machine, and do not wait for running jobs, nor for instances that are unavailable already. */
  readonly isForced?: boolean | undefined
  /** The new units with `Backup=` start with the data of their newest snapshots. */
  readonly isRestore?: boolean | undefined
  /** Remove the units that the revision no longer has. */
  readonly mayPrune?: boolean | undefined
  /** New values of up to 64 secrets. They take effect with the revision, or not at all. */
  readonly secrets?: SecretValues | undefined
  /** Called after each part of a large file. */
  readonly onUpload?: ((progress: UploadProgress) => void) | undefined
}

const uploadsAtOnce = 4

/**
 * Commits the revision that `plan` was made for, with one write. The leader then updates the units.
 *
 * @returns the plan that was committed
 * @throws FleetApiError `fleet-api/refused`, also if the application has got another revision since the plan;
 * FleetOpsError `fleet-ops/upload-failed`
 */
export async function commitRevision(
  context: OpsContext,
  { application, basedOn, revision: next, uploads = [], images = [] }: ApplicationPlan,
  { revision, blobs, largeFiles = new Map() }: RevisionContent,
  { secrets: values = {}, onUpload, ...options }: CommitOptions,
): Promise<ApplicationPlan> {
  const { fleet, signal } = context
  const planned = new Set(uploads.map(({ sha256 }) => sha256))
  // First, because this may take longer than staged secrets and small files are kept.
  await uploadLargeFiles(
    context,
    [...largeFiles].filter(([sha256]) => planned.has(sha256)),
    onUpload,
  )
  const secrets = await stageSecrets(context, application, values)
  const moved = images.flatMap(({ image, before, digest }) => (digest && digest !== before ? { image, digest } : []))
  const digests = [...new Map(moved.map((each) => [each.image, each])).values()]
  // A commit can find that a manifest, and then that a file, has been collected or damaged since the check.
  for (let attempt = 0; attempt < 3; attempt++) {
    if (attempt > 0) await uploadLargeFiles(context, [...largeFiles], onUpload)
    if (attempt > 0 || next !== basedOn) await uploadMissingBlobs(context, blobs)
    const committed = await fleet.commitApplication(
      application,
      { ...options, revision, basedOn, secrets, digests },
      signal,
    )
    if (committed !== 'missing-blobs') return committed
  }
  const hint = 'give the bytes of every file that the revision names'
  throw new FleetOpsError('fleet-ops/refused', `the cluster lacks files of ${application}`, { hint })
}

async function uploadMissingBlobs(context: OpsContext, blobs: RevisionContent['blobs']): Promise<void> {
  const { fleet, signal } = context
  const missing = new Set(await retryUpload(context, () => fleet.findMissingBlobs([...blobs.keys()], signal)))
  const queue = [...blobs].filter(([sha256]) => missing.has(sha256)).values()
  const upload = async (): Promise<void> => {
    for (const [sha256, bytes] of queue)
      await retryUpload(context, () => fleet.putBlob(sha256, encodeBase64(bytes), signal))
  }
  await Promise.all(Array.from({ length: uploadsAtOnce }, upload))
}

/** Downloads a file of a revision; `undefined` if the cluster no longer has it. @throws FleetApiError */
export async function readBlob({ fleet, signal }: OpsContext, sha256: string): Promise<Uint8Array | undefined> {
  const base64 = await fleet.getBlob(sha256, signal)
  // The outcome cannot be mistaken for content: base64 has no dash.
  return base64 === 'no-such-blob' ? undefined : Uint8Array.from(atob(base64), (char) => char.charCodeAt(0))
}
