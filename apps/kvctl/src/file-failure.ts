/** Error messages for file operations, with the C library's errno texts. */

/** Describes a failed file operation as Go does: `open /x: no such file or directory`. */
export function fileFailure(verb: string, path: string, error: unknown): string {
  const errno = error instanceof Error && 'code' in error ? String(error.code) : ''
  const said = errnoTexts[errno] ?? (error instanceof Error ? error.message : String(error))
  return `${verb} ${path}: ${said}`
}

/** The C library's text for each errno name. */
export const errnoTexts: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EPERM: 'operation not permitted',
  EISDIR: 'is a directory',
  ENOTDIR: 'not a directory',
  EEXIST: 'file exists',
  ENOTEMPTY: 'directory not empty',
  ENOSPC: 'no space left on device',
  E2BIG: 'argument list too long',
  EMFILE: 'too many open files',
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset by peer',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  EADDRNOTAVAIL: 'cannot assign requested address',
  ETIMEDOUT: 'connection timed out',
  EPIPE: 'broken pipe',
}
