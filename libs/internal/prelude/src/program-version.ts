/** The Debian package and the tarballs define it at the top of each program's files. */
declare const PACKAGE_VERSION: string | undefined

/** The version that a program reports: that of the package that it has come in, or else that of its source. */
export const programVersion = (sourceVersion: string): string =>
  typeof PACKAGE_VERSION === 'string' ? PACKAGE_VERSION : sourceVersion
