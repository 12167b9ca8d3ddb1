/**
 * The steps of a release. It is made in a temporary clone, so the checkout changes only after everything has been built
 * and checked, and never in a dry run. The tag is the only state: with it at HEAD, a run does what is still missing.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { writeChecksums, writePublishInputs, writeSystemPackages } from './artifacts.ts'
import { ReleaseError } from './errors.ts'
import { openLoopbackRegistry } from './loopback-registry.ts'
import { newestSection } from './markdown.ts'
import { packPackages, type Tarball } from './pack.ts'
import { type Checkout, type Destination, planRelease } from './plan.ts'
import { type Project, readProject } from './project.ts'
import { publishTarballs } from './publish.ts'
import { run, tryRun } from './run-program.ts'
import { renderSbom } from './sbom.ts'

export type ReleaseOptions = {
  readonly destination: Destination
  readonly specifier: string | undefined
  /** The folder for the release's files. It is emptied first. */
  readonly output: string
  /** Called as each step begins. It may throw to stop the release there. */
  readonly report: (line: string) => void
}

const git = (cwd: string, ...args: string[]): Promise<string> => run('git', args, { cwd })

/** The commit, and the files that differ from it. */
const describeTree = (root: string): Promise<string> =>
  git(root, '--no-optional-locks', 'status', '--porcelain=v2', '--branch', '--no-ahead-behind')

const runGate = (cwd: string, ...tier: string[]): Promise<string> =>
  run('npm', ['test', '--', ...tier], { cwd, isVerbose: true, hint: 'nothing was changed or published' })

/**
 * Releases the checkout at `root`, and returns the project as released.
 *
 * @throws ReleaseError
 */
export async function release(root: string, options: ReleaseOptions): Promise<Project> {
  const { destination, output, report } = options
  const plan = planRelease(await readCheckout(root), destination, options.specifier)
  if (plan.kind === 'resume') report('HEAD is a tagged release: continuing it')
  if (destination.kind === 'origin') {
    if (plan.kind === 'resume') return await push(readProject(root), report)
    const hint = 'release from a branch that is up to date with origin, and that you may push to'
    await run('git', ['push', '--dry-run', 'origin', 'HEAD'], { cwd: root, hint })
  }

  const work = mkdtempSync(join(tmpdir(), 'cluster-release-'))
  try {
    const clone = join(work, 'cluster')
    const clonedTree = await describeTree(root)
    await cloneCheckout(root, clone, destination)
    if (plan.kind === 'new') {
      report('Setting the version and the changelog (nx release version)')
      await commitVersion(clone, plan.specifier)
    }
    const hasGates = plan.kind === 'new' && !(destination.kind === 'none' && destination.isQuick)
    if (hasGates) {
      // In the checkout, the suites that are already green on these inputs do not run again.
      report('Running all tests (npm test -- all)')
      await runGate(root, 'all')
      if ((await describeTree(root)) !== clonedTree) {
        throw new ReleaseError('release/not-ready', 'the checkout changed while it was tested', {
          hint: 'nothing was changed or published; run the same command again',
        })
      }
    }
    const project = readProject(clone)
    report('Installing packages in a temporary clone (npm ci)')
    await run('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: clone })
    report(`Building ${project.version}`)
    await run('npm', ['run', 'build'], { cwd: clone })
    if (hasGates) {
      report('Testing the npm packages with their new version')
      await runGate(clone, 'system', 'packages')
    }
    const tarballs = await writeFiles(project, work, options)
    if (plan.kind === 'new') {
      report('Publishing to a temporary registry on loopback')
      await using registry = await openLoopbackRegistry()
      await publishTarballs(tarballs, registry, () => {})
    }
    if (destination.kind === 'workflow') writePublishInputs(project, tarballs, output)
    if (destination.kind === 'none' || destination.kind === 'workflow') return project

    if (plan.kind === 'new') {
      report(`Tagging v${project.version}`)
      await takeRelease(root, project)
    }
    if (destination.kind === 'origin') return await push({ ...project, root }, report)
    report('Publishing to npm')
    await publishTarballs(tarballs, { url: destination.url }, report)
    return project
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

async function readCheckout(root: string): Promise<Checkout> {
  const { version, url } = readProject(root)
  return {
    version,
    url,
    changelog: newestSection(readFileSync(join(root, 'CHANGELOG.md'), 'utf8')),
    isClean: (await git(root, '--no-optional-locks', 'status', '--porcelain')) === '',
    isTagged: (await git(root, 'tag', '--points-at', 'HEAD', `v${version}`)) !== '',
  }
}

/** The clone commits as the checkout's user. A dry run needs no user, and includes uncommitted changes. */
async function cloneCheckout(root: string, clone: string, destination: Destination): Promise<void> {
  await git(root, 'clone', '--quiet', '.', clone)
  const isDryRun = destination.kind === 'none'
  for (const key of ['user.name', 'user.email']) {
    const value = (await tryRun('git', ['config', key], { cwd: root })) ?? (isDryRun ? 'dry-run' : undefined)
    if (value !== undefined) await git(clone, 'config', key, value)
  }
  if (!isDryRun) return
  await git(clone, `--work-tree=${root}`, 'add', '--all')
  if ((await git(clone, 'diff', '--cached', '--name-only')) === '') return
  await git(clone, 'commit', '--no-gpg-sign', '--message', 'uncommitted changes')
  await git(clone, 'reset', '--hard')
  await git(clone, 'clean', '--force', '-d')
}

/** nx, and what the plugin in tools/config/nx-targets.mjs loads. */
const borrowedPackages = ['nx', 'fast-glob']

/**
 * Has nx write the version, commit and tag, as `release` in nx.json says. The clone has no packages yet, so it borrows
 * this program's.
 */
export async function commitVersion(clone: string, specifier: string): Promise<void> {
  if ((await git(clone, 'tag', '--list', `v${specifier}`)) !== '') {
    throw new ReleaseError('release/bad-version', `the tag v${specifier} exists`, {
      hint: 'name a higher version: npm run release -- minor',
    })
  }
  const { resolve } = createRequire(import.meta.url)
  const modules = join(clone, 'node_modules')
  mkdirSync(modules)
  for (const name of borrowedPackages) symlinkSync(dirname(resolve(`${name}/package.json`)), join(modules, name))
  // Without --verbose, nx does not say why a plugin has failed.
  const args = [resolve('nx/bin/nx'), 'release', 'version', specifier, '--git-commit', '--git-tag', '--verbose']
  await run(process.execPath, args, { cwd: clone, env: { NX_WORKSPACE_ROOT_PATH: clone } })
  rmSync(modules, { recursive: true })
}

async function writeFiles(project: Project, work: string, options: ReleaseOptions): Promise<readonly Tarball[]> {
  const { destination, output, report } = options
  rmSync(output, { recursive: true, force: true })
  report('Packing the npm packages')
  const tarballs = await packPackages(project, { output: join(output, 'npm'), ref: `v${project.version}` })
  report('Making the Debian packages, the tarballs and the apt repository')
  // `npm run package` generates a missing key below XDG_CONFIG_HOME. A temporary key is enough for files that stay
  // unpublished, and for the workflow, whose next job signs them again.
  const env = destination.kind === 'registry' ? {} : { XDG_CONFIG_HOME: work }
  const isQuick = destination.kind === 'none' && destination.isQuick
  const nodes = await writeSystemPackages(project, { output, isQuick, env })
  report('Writing the SBOM and the checksums')
  writeFileSync(join(output, `cluster-${project.version}.cdx.json`), await renderSbom(project, nodes))
  writeChecksums(output)
  return tarballs
}

/** Fast-forwards the checkout to the clone's release commit, with its tag: both or neither. */
async function takeRelease(root: string, { root: clone, version }: Project): Promise<void> {
  const tag = `v${version}`
  await git(root, 'fetch', '--no-tags', clone, 'tag', tag)
  try {
    const hint = 'the checkout changed during the release, and nothing was published; run the same command again'
    await run('git', ['merge', '--ff-only', tag], { cwd: root, hint })
  } catch (error) {
    await git(root, 'tag', '--delete', tag)
    throw error
  }
}

async function push(project: Project, report: ReleaseOptions['report']): Promise<Project> {
  const tag = `v${project.version}`
  report(`Pushing ${tag}`)
  const hint = `run the same command again; if origin has new commits, first: git tag -d ${tag} && git reset --keep HEAD~ && git pull`
  await run('git', ['push', '--atomic', 'origin', 'HEAD', tag], { cwd: project.root, hint })
  return project
}
