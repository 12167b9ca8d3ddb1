/** The Debian package from which the suite `upgrade` starts. It is built from the git history, and cached by its commit. */
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { runCommand, runOrThrow } from './command.ts'
import { LabError } from './errors.ts'
import type { LabEnvironment } from './names.ts'
import { repositoryFolder } from './repository.ts'
import { cacheFolder } from './root.ts'

/** The commit or tag of the oldest version that may run beside this one (docs/upgrading.md). */
const previousRelease = 'b834ab7fafe2d33cb2668bfeea560e0e67d78443'

/**
 * The path of the package of `previousRelease`. The first call builds it, which takes minutes.
 *
 * @throws LabError `lab/requirements` if the repository lacks that commit
 */
export async function ensurePreviousPackage(
  environment: LabEnvironment,
  repository = repositoryFolder,
): Promise<string> {
  const found = await runCommand('git', ['log', '-1', '--format=%H %ct', previousRelease, '--'], { cwd: repository })
  const [commit, time] = found.stdout.trim().split(' ')
  if (found.code !== 0 || commit === undefined || time === undefined) {
    throw new LabError('lab/requirements', `${repository} does not have the commit ${previousRelease}`, {
      hint: 'in a shallow clone, fetch the history: git fetch --unshallow --tags',
    })
  }
  const cache = join(cacheFolder(environment), 'releases')
  const folder = join(cache, commit)
  if (!existsSync(folder)) {
    ensureDirectory(cache)
    const partial = mkdtempSync(join(cache, '.partial-'))
    try {
      await buildPackage(repository, { commit, time }, partial)
      renameSync(join(partial, 'package'), folder)
    } catch (error) {
      // Another run may have finished the same package first.
      if (!existsSync(folder)) throw error
    } finally {
      rmSync(partial, { recursive: true, force: true })
    }
  }
  const name = readdirSync(folder).find((file) => file.endsWith('.deb'))
  if (name === undefined) throw new LabError('lab/damaged-state', `${folder} has no package`, { hint: 'delete it' })
  return join(folder, name)
}

/** Runs that commit's own `npm run package`, which installs its dependencies and builds only what it packs. */
async function buildPackage(
  repository: string,
  { commit, time }: { readonly commit: string; readonly time: string },
  folder: string,
): Promise<void> {
  const archive = join(folder, 'source.tar')
  await runOrThrow('git', ['archive', '--prefix=source/', `--output=${archive}`, commit], { cwd: repository })
  await runOrThrow('tar', ['--extract', '--file', archive], { cwd: folder })
  // The variables of the nx and the npm that have started this process would lead the build into this work tree.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(NX_|LERNA_|INIT_CWD$|npm_(package|lifecycle|config_(local_prefix|workspace)))/.test(name),
  )
  // The guides call the older package 0.1.0.
  const flags = ['--package-only', '--quick', '--version', '0.1.0', '--output', join(folder, 'package')]
  await runOrThrow('npm', ['run', 'package', '--', ...flags], {
    cwd: join(folder, 'source'),
    env: { ...Object.fromEntries(inherited), SOURCE_DATE_EPOCH: time },
  })
}
