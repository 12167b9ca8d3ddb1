/** Error messages for file operations, with the C library's errno texts. */

/** Describes a failed file operation as Go does: `open /x: no such file or directory`. */
export const describeFileError = (verb: string, path: string, error: unknown): string =>
  `${verb} ${path}: ${errnoText(error)}`

/** The C library's text for a system error, or else the error's message. */
export const errnoText = (error: unknown): string =>
  error instanceof Error ? (errnoTexts['code' in error ? String(error.code) : ''] ?? error.message) : String(error)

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
