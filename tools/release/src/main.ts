/** `npm run release`, `npm run registry`, `npm run pack` and the check for advisories, for the checkout in the working directory. */
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { describeError } from '@cluster/prelude'
import { findAdvisories } from './advisories.ts'
import { filesIn } from './artifacts.ts'
import { ReleaseError } from './errors.ts'
import { openLoopbackRegistry } from './loopback-registry.ts'
import { packPackages } from './pack.ts'
import type { Destination } from './plan.ts'
import { readProject } from './project.ts'
import { publishTarballs } from './publish.ts'
import { release } from './release.ts'
import { run, terminatePrograms } from './run-program.ts'

const usage = `usage: npm run release -- [major | minor | patch | VERSION] [OPTION]...
       npm run registry -- [--port PORT]
       npm run pack -- [PACKAGE]...

release   Sets the version, builds, runs the gates, and writes all files to dist/release.
          Without --publish it is a dry run: it changes nothing in git and publishes nothing.
          The default version is the one in the newest heading of CHANGELOG.md.
  --dry-run       the default
  --publish       commit, tag and push; the tag starts the workflow that publishes with provenance.
                  After a failure, run the same command again
  --registry URL  with --publish: push nothing, and publish the npm packages from here to this registry
  --quick         a dry run without the gates, for this machine's architecture only

registry  Serves all packages from a registry on 127.0.0.1, until Ctrl-C.
  --port PORT     default: 4873; 0 takes any free port

pack      Writes the tarballs of these packages to dist/npm. Default: all.
`

const root = process.cwd()
const print = (line: string): void => void process.stdout.write(`${line}\n`)
const usageError = (message: string): ReleaseError =>
  new ReleaseError('release/usage', message, { hint: 'npm run release -- --help' })

// A signal fails the current step instead of ending the process, so that temporary folders are removed.
const interruption = new AbortController()
interruption.signal.addEventListener('abort', terminatePrograms)
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interruption.abort())

function report(line: string): void {
  interruption.signal.throwIfAborted()
  process.stderr.write(`${line}\n`)
}

async function runRelease(args: string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      publish: { type: 'boolean' },
      registry: { type: 'string' },
      quick: { type: 'boolean' },
      'dry-run': { type: 'boolean' },
    },
  })
  if (positionals.length > 1) throw usageError(`expected one version, found ${positionals.join(' ')}`)
  const destination = destinationOf(values)
  const output = resolve('dist/release')
  const { version, url } = await release(root, { destination, specifier: positionals[0], output, report })
  if (destination.kind === 'origin') return print(`Pushed v${version}. The workflow publishes it: ${url}/actions`)
  for (const file of filesIn(output)) print(`${file}  ${(statSync(file).size / 1e6).toFixed(1)} MB`)
  print(`${output}/npm  ${filesIn(join(output, 'npm')).length} packages\n${output}/apt`)
  if (destination.kind === 'workflow') return print(`Built ${version}. The next job signs and publishes it.`)
  if (destination.kind !== 'none') return print(`Published ${version}.`)
  print(`Dry run of ${version}: nothing was committed, tagged or published. To release it, use --publish.`)
}

function destinationOf(flags: {
  publish?: boolean
  registry?: string
  quick?: boolean
  'dry-run'?: boolean
}): Destination {
  const { publish = false, registry, quick = false } = flags
  if (!publish && registry !== undefined) throw usageError('--registry needs --publish')
  if (!publish) return { kind: 'none', isQuick: quick }
  if (quick) throw usageError('--quick is only for dry runs')
  const { GITHUB_ACTIONS, GITHUB_REF_NAME, GITHUB_SERVER_URL, GITHUB_REPOSITORY } = process.env
  if (flags['dry-run']) throw usageError('--publish contradicts --dry-run')
  if (registry !== undefined) {
    if (!/^https?:\/\/[^@]+$/.test(registry))
      throw usageError('--registry needs an http or https URL without a password')
    return { kind: 'registry', url: registry }
  }
  if (GITHUB_ACTIONS !== 'true') return { kind: 'origin' }
  return {
    kind: 'workflow',
    tag: GITHUB_REF_NAME ?? '',
    repositoryUrl: `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}`,
  }
}

async function build(): Promise<void> {
  report('Building')
  await run('npm', ['run', 'build'], { cwd: root })
}

async function runRegistry(args: string[]): Promise<void> {
  const { port } = parseArgs({ args, options: { port: { type: 'string', default: '4873' } } }).values
  if (!/^\d+$/.test(port) || Number(port) > 65535) throw usageError(`${port} is not a port`)
  const project = readProject(root)
  report('Starting Verdaccio')
  await using registry = await openLoopbackRegistry(Number(port))
  await build()
  const output = mkdtempSync(join(tmpdir(), 'cluster-tarballs-'))
  try {
    await publishTarballs(await packPackages(project, { output }), registry, report)
  } finally {
    rmSync(output, { recursive: true, force: true })
  }
  print(`
All packages are at ${registry.url} until you press Ctrl-C. In your project:

  npm config set ${project.scope}:registry ${registry.url} --location project
  npm install ${project.scope}/scheduler
`)
  if (!interruption.signal.aborted) await once(interruption.signal, 'abort')
}

async function runAdvisories(): Promise<void> {
  const found = await findAdvisories(root)
  if (found.length === 0) return print('No advisory concerns the package.')
  throw new ReleaseError('release/not-ready', `advisories concern the package:\n${found.join('\n')}`, {
    hint: 'update package-lock.json, or tools/package/src/node-versions.ts',
  })
}

async function runPack(args: string[]): Promise<void> {
  const only = parseArgs({ args, allowPositionals: true }).positionals.map((name) => name.replace(/^.*\//, ''))
  const project = readProject(root)
  await build()
  const tarballs = await packPackages(project, { output: resolve('dist/npm'), only })
  report('In your project:')
  print(`npm install ${tarballs.map(({ file }) => `'${file.replaceAll("'", "'\\''")}'`).join(' ')}`)
}

try {
  const [command, ...args] = process.argv.slice(2)
  if (args.includes('--help') || args.includes('-h')) process.stdout.write(usage)
  else if (command === 'advisories') await runAdvisories()
  else await (command === 'registry' ? runRegistry : command === 'pack' ? runPack : runRelease)(args)
} catch (error) {
  const code = error instanceof Error && 'code' in error ? String(error.code) : ''
  const isInterrupted = interruption.signal.aborted
  for (const line of isInterrupted ? ['Interrupted.'] : describeError(error)) process.stderr.write(`${line}\n`)
  process.exitCode = isInterrupted ? 130 : /^(release\/usage|ERR_PARSE_ARGS)/.test(code) ? 2 : 1
}
