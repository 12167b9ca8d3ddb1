import { ClusterError, errnoOf } from '@cluster/prelude'

/** The error codes of the log and its snapshots. */
export type WalErrorCode =
  /** The disk is nearly full. Nothing was written; retry when there is space. */
  | 'wal/no-space'
  /** A write, fsync or rename failed, so the durable state is unknown. This is permanent; the process must exit. */
  | 'wal/broken'
  /** Data that had been flushed is damaged or missing. Nothing was changed. */
  | 'wal/corrupt'
  /** A file was written by a newer version. Nothing was changed. */
  | 'wal/newer-version'
  /** The directory contains files that are not a log. Nothing was changed. */
  | 'wal/not-a-log'
  /** The parent of the data directory does not exist. Nothing was created. */
  | 'wal/no-parent'
  /** Another process, or another part of this one, has the directory open. */
  | 'wal/in-use'
  /** An entry is larger than a segment can hold. Nothing was written. */
  | 'wal/too-large'
  /** A snapshot could not be written or read; the log is unharmed. */
  | 'wal/snapshot-failed'

/** A failure of the log or of its snapshots. Recognise it by its code. */
export class WalError extends ClusterError<WalErrorCode> {
  override readonly name = 'WalError'
}

/** Whether an error is ENOSPC (disk full) or EDQUOT (quota exceeded). */
export const isNoSpace = (error: unknown): boolean => ['ENOSPC', 'EDQUOT'].includes(errnoOf(error) ?? '')

/** Converts an errno error to `wal/no-space`, or else to `code` with `hint`. Other errors pass unchanged. */
export function toWalError(cause: unknown, what: string, code: WalErrorCode, hint: string): unknown {
  if (cause instanceof WalError || errnoOf(cause) === undefined) return cause
  if (!isNoSpace(cause)) return new WalError(code, what, { hint, cause })
  return new WalError('wal/no-space', `${what}: no space left`, { hint: 'free space on this file system', cause })
}

export const newerVersionError = (message: string): WalError =>
  new WalError('wal/newer-version', message, {
    hint: 'open it with the version of the program that wrote it, or a newer one',
  })

/** Runs every cleanup step after a failure. Their errors are ignored, so that they cannot mask the original one. */
export function cleanUpIgnoringErrors(...steps: readonly (() => void)[]): void {
  for (const step of steps) {
    try {
      step()
    } catch {
      // The caller needs the original error, not this one.
    }
  }
}
