/** Uploads tarballs to an npm registry. */
import { dirname } from 'node:path'
import { ReleaseError } from './errors.ts'
import type { Tarball } from './pack.ts'
import { run, tryRun } from './run-program.ts'

export type Registry = {
  readonly url: string
  /** Variables for npm. */
  readonly env?: Readonly<Record<string, string>>
}

/**
 * Publishes the tarballs in order. One that the registry already has from the same commit is skipped, so a second call
 * completes an interrupted one.
 *
 * @throws ReleaseError `release/version-taken` if the registry has that version from another commit
 */
export async function publishTarballs(
  tarballs: readonly Tarball[],
  { url, env = {} }: Registry,
  report: (line: string) => void,
): Promise<void> {
  for (const { name, version, commit, file } of tarballs) {
    const spec = `${name}@${version}`
    // A registry that an .npmrc sets for the scope would win over `--registry`.
    const where = [`--registry=${url}`, `--${name.split('/')[0]}:registry=${url}`]
    const options = { cwd: dirname(file), env, hint: 'correct this, and run the same command again' }
    const flags = ['--provenance=false', '--loglevel=error', ...where]
    try {
      await run('npm', ['publish', file, ...flags], options)
      report(`published ${spec}`)
    } catch (error) {
      const published = await tryRun('npm', ['view', spec, '--json', '--prefer-online', ...where], options)
      if (!published) throw error
      if (JSON.parse(published).gitHead !== commit) {
        throw new ReleaseError('release/version-taken', `the registry has ${spec} from another commit`, {
          hint: 'a published version cannot be replaced: release a higher one',
        })
      }
      report(`${spec} is already published`)
    }
  }
}
