import type { FileReadResult } from '../files/unit-argument.ts'

/** Maps a file system error to `absent` or `unreadable`. Never throws. */
export function classifyFileError(error: unknown): Exclude<FileReadResult, { readonly kind: 'text' }> {
  const code = error instanceof Error && 'code' in error ? error.code : undefined
  switch (code) {
    case 'ENOENT':
    case 'ENOTDIR':
    case 'ENAMETOOLONG':
      return { kind: 'absent' }
    case 'EACCES':
    case 'EPERM':
      return unreadable('permission denied', 'make it readable (chmod u+r), or run as a user who can read it')
    case 'ELOOP':
      return unreadable('its symbolic links form a loop', 'let the link point to a file')
    default:
      return unreadable(error instanceof Error ? error.message : String(error), 'check the file and its disk')
  }
}

export const unreadable = (why: string, remedy: string) => ({ kind: 'unreadable', why, remedy }) as const
