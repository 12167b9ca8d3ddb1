/** Packages of npm that `npm ci` does not install: too large, or for another kind of machine. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PackageError } from './errors.ts'

/** A package as in a lock file. `integrity` is `sha512-` and the hash of the tarball. */
export type NpmPackage = { readonly name: string; readonly version: string; readonly integrity: string }

/**
 * Unpacks a package into a folder for as long as `read` needs it. Nothing in it is run.
 *
 * @throws PackageError `package/not-fetched`
 */
export function readNpmPackage<T>({ name, version, integrity }: NpmPackage, read: (folder: string) => T): T {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-npm-'))
  const run = (program: string, args: readonly string[]): string =>
    execFileSync(program, args, { cwd: folder, encoding: 'utf8', stdio: 'pipe' }).trim()
  try {
    const tarball = run('npm', ['pack', '--loglevel=error', '--ignore-scripts', `${name}@${version}`])
    const hash = createHash('sha512').update(readFileSync(join(folder, tarball)))
    const found = `sha512-${hash.digest('base64')}`
    if (found !== integrity) throw new Error(`its hash is ${found}, and should be ${integrity}`)
    run('tar', ['-xzf', tarball])
    return read(join(folder, 'package'))
  } catch (cause) {
    const hint = 'check that npm reaches its registry'
    throw new PackageError('package/not-fetched', `cannot get ${name} ${version} from npm`, { hint, cause })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
