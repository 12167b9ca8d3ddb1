/** The port `Repository`, through restic 0.14 or newer. */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { getOrCreate, tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import { parseResticEnvironment } from '../environment-file.ts'
import {
  classifyResticError,
  DataFailureError,
  damaged,
  noSpace,
  type RepositoryAccess,
  saysFull,
  setSecretCommand,
  stalled,
} from '../failure.ts'
import type { PauseLimit, PlaceSize, Repository, RepositoryCall, SaveRequest } from '../ports.ts'
import { literalPattern, type StoredSnapshot, snapshotRoot, storedSnapshotsSchema } from '../snapshots.ts'
import { type CommandResult, runCommand, stallLimitMs, systemPath } from './command.ts'

export const resticRepository: Repository = {
  create: async (call) => void (await restic(call, ['init'])),
  list,
  save,
  measure,
  restore,
  check,
  async listMetadata(call) {
    const listed = [
      await restic(call, ['list', '--no-lock', 'snapshots']),
      await restic(call, ['list', '--no-lock', 'index']),
    ]
    return listed.join('\n').match(/^[\da-f]{64}$/gm) ?? []
  },
  address(call) {
    const { RESTIC_REPOSITORY: address, RESTIC_REPOSITORY_FILE: file = '' } = readResticEnvironment(call)
    return address || readFileSync(file, 'utf8').trim()
  },
  async forget(call, ids, { prune, waitMs }) {
    const result = await runLocking(call, ['forget', '--quiet', ...(prune ? ['--prune'] : []), ...ids], waitMs)
    if (result.code !== 0) throw resticError(call, result)
  },
}

type ResticOptions = {
  readonly mounts?: SaveRequest['sources']
  readonly access?: 'ro' | 'rw'
  readonly pause?: PauseLimit | undefined
  /** restic 0.18 retries for 15 minutes. With this, it is stopped so long after its first retry. */
  readonly retryMs?: number
  readonly onLine?: (line: string) => void
}

const defaultCache = '/var/cache/fleet-data'

/** A new version of the secret deletes the old file, and a run must not change its repository half-way. */
const environmentTexts = new Map<string, string>()

/** The variables of `restic.env`. Throws `restic-missing` and `not-configured`. */
function readResticEnvironment(access: RepositoryAccess): Readonly<Record<string, string>> {
  if (!systemPath.split(':').some((directory) => existsSync(`${directory}/restic`))) {
    const hint = `on ${access.hostName}: apt-get install restic`
    throw new DataFailureError({ kind: 'restic-missing', text: `restic is not installed on ${access.hostName}`, hint })
  }
  const { environmentFile: path } = access
  const parsed = parseResticEnvironment(getOrCreate(environmentTexts, path, () => readFileSync(path, 'utf8')))
  if (parsed.ok) return { RESTIC_CACHE_DIR: defaultCache, ...parsed.value }
  const hint = `correct it: ${setSecretCommand(access)}`
  throw new DataFailureError({ kind: 'not-configured', text: parsed.error, hint })
}

/** Runs restic on this process's terminal with the variables of `restic.env`, and gives its exit code. */
export function runResticForOperator(access: Omit<RepositoryAccess, 'set'>, words: readonly string[]): number {
  const variables = readResticEnvironment({ ...access, set: { application: 'APP' } })
  return spawnSync('restic', words, { stdio: 'inherit', env: { ...process.env, ...variables } }).status ?? 1
}

/**
 * Its arguments are `ro` or `rw`, pairs of a source and a mount point, `--`, and the command. The source `inner` stands
 * for a mount that came with an earlier one.
 *
 * restic opens whole paths, and would follow a link that a running unit or a forged snapshot has put on the way. With
 * `nosymfollow`, the kernel refuses that. A descriptor from outside the namespace cannot be mounted, so the script mounts
 * its present path, and then compares the two.
 */
const mountScript = `set -e
fail() { echo "$1" >&2; exit 1; }
confine() { mount --no-canonicalize -o "remount,bind,$access,nosymfollow,nodev,nosuid" "$1"; }
access=$1; shift
mkdir -p ${snapshotRoot}; mount -t tmpfs -o mode=700,nosymfollow fleet-data ${snapshotRoot} &&
  ln -s . ${snapshotRoot}/link && [ ! -e ${snapshotRoot}/link ] ||
  fail 'cannot mount with the option nosymfollow, which needs Linux 5.10 and util-linux 2.37'
while [ "$1" != -- ]; do
  case $1 in
    '') mkdir -p "$2" ;;
    inner) confine "$2" ;;
    *)
      if [ -f "$1" ]; then mkdir -p "\${2%/*}"; : > "$2"; else mkdir -p "$2"; fi
      source=$(readlink -f "$1"); mount --rbind "$source" "$2"
      [ "$1" -ef "$2" ] || fail "$source was replaced while it was opened"
      confine "$2" ;;
  esac
  shift 2
done
shift; exec "$@"`

const mountWords = (mounts: SaveRequest['sources']): readonly string[] =>
  mounts.flatMap(({ from = '', to, mounts = [] }) => [from, to, ...mounts.flatMap((at) => ['inner', `${to}/${at}`])])

/** The time that restic gets to remove its lock before a pause ends, and the same again to die. */
const pauseMarginMs = 500

/** Runs restic, and gives its result whatever the exit code. Throws `stalled`, and the reason of the signal. */
async function runRestic(context: RepositoryCall, words: readonly string[], options: ResticOptions = {}) {
  const { mounts, access = 'ro', pause, retryMs, onLine } = options
  const leftMs = pause && Math.max(1, pause.endsAtMs - context.clock.monotonicMs() - 2 * pauseMarginMs)
  const argv = [
    ...(leftMs ? ['timeout', '--signal=INT', `--kill-after=${pauseMarginMs / 1000}`, (leftMs / 1000).toFixed(3)] : []),
    ...(mounts ? ['unshare', '--mount', '--propagation=slave', 'sh', '-c', mountScript, 'sh'] : []),
    ...(mounts ? [access, ...mountWords(mounts), '--'] : []),
    'restic',
    ...(context.cacheDirectory === undefined ? [] : [`--cache-dir=${context.cacheDirectory}`]),
    ...words,
  ]
  const giveUp = new AbortController()
  const onErrorLine = (line: string): void => {
    if (!line.includes('retrying after')) return
    if (saysFull(line)) giveUp.abort()
    else if (retryMs !== undefined) setTimeout(() => giveUp.abort(), retryMs).unref()
  }
  const signal = AbortSignal.any([context.signal, giveUp.signal])
  const environment = readResticEnvironment(context)
  const result = await runCommand(argv, {
    environment,
    signal,
    clock: context.clock,
    onLine,
    onErrorLine,
    holds: pause?.pipe,
  })
  context.signal.throwIfAborted()
  if (result.isStalled) throw stalled(context, words[0], stallLimitMs)
  return { ...result, errors: result.errors.flatMap(plainLines) }
}

/** With `--json`, restic 0.18 wraps its fatal error. */
function plainLines(line: string): readonly string[] {
  const fatal = parseLine(v.object({ message_type: v.literal('exit_error'), message: v.string() }), line)
  return fatal?.message.split('\n') ?? [line]
}

/** One line of restic's JSON output; `undefined` if it is of another kind. */
function parseLine<Schema extends v.GenericSchema>(schema: Schema, line: string) {
  const parsed = v.safeParse(schema, line.startsWith('{') ? tryOrUndefined((): unknown => JSON.parse(line)) : undefined)
  return parsed.success ? (parsed.output as v.InferOutput<Schema>) : undefined
}

const resticError = (context: RepositoryCall, { errors }: CommandResult): DataFailureError =>
  new DataFailureError(classifyResticError(errors, context))

/** Runs a command of restic that must succeed, and gives its stdout. */
async function restic(context: RepositoryCall, words: readonly string[], options?: ResticOptions): Promise<string> {
  const result = await runRestic(context, words, { retryMs: 15_000, ...options })
  if (result.code !== 0) throw resticError(context, result)
  return result.stdout
}

/** Runs a command that takes a lock. If the repository is locked, it removes stale locks, and tries for `waitMs` more. */
async function runLocking(context: RepositoryCall, words: readonly string[], waitMs: number, options?: ResticOptions) {
  const { clock, signal } = context
  const endMs = clock.monotonicMs() + waitMs
  for (let attempt = 0; ; attempt++) {
    const result = await runRestic(context, words, options)
    if (result.code === 0 || classifyResticError(result.errors, context).kind !== 'locked') return result
    if (attempt > 0 && clock.monotonicMs() >= endMs) return result
    if (attempt === 1) context.say('Waiting for another run of restic, which has locked the repository.')
    await clock.sleep(Math.min(attempt, 10) * 1000, signal)
    await restic(context, ['unlock'])
  }
}

async function list(context: RepositoryCall): Promise<readonly StoredSnapshot[]> {
  const output = await restic(context, ['snapshots', '--json', '--no-lock', `--host=${context.set.application}`])
  return v.parse(storedSnapshotsSchema, JSON.parse(output) ?? [])
}

/** restic 0.14 prints only the beginning of a new snapshot's ID. Its cache has the rest, without the cost of a call. */
async function completeId(context: RepositoryCall, beginning: string): Promise<string> {
  if (beginning.length === 64) return beginning
  const cache = readResticEnvironment(context)['RESTIC_CACHE_DIR'] ?? defaultCache
  const namesIn = (directory: string): readonly string[] => tryOrUndefined(() => readdirSync(directory)) ?? []
  const cached = namesIn(cache)
    .flatMap((repository) => namesIn(`${cache}/${repository}/snapshots/${beginning.slice(0, 2)}`))
    .filter((name) => name.startsWith(beginning) && name.length === 64)
  const id = cached.length === 1 ? cached[0] : (await list(context)).find((each) => each.id.startsWith(beginning))?.id
  if (id === undefined) throw new Error(`the repository lacks the snapshot ${beginning} that restic has reported`)
  return id
}

const nodeSchema = v.object({ type: v.string(), path: v.string(), size: v.optional(v.number(), 0) })

async function measure(context: RepositoryCall, id: string, paths: readonly string[]) {
  const sizes = new Map(paths.map((path): [string, PlaceSize] => [path, { bytes: 0, files: 0, entries: 0 }]))
  const sizeOf = (path: string): PlaceSize | undefined =>
    sizes.get(path) ?? (basename(path) === '' ? undefined : sizeOf(dirname(path)))
  const onLine = (line: string): void => {
    const node = parseLine(nodeSchema, line)
    const size = node && sizeOf(node.path)
    if (node === undefined || size === undefined) return
    size.bytes += node.size
    size.entries += 1
    if (node.type !== 'dir') size.files += 1
  }
  if (paths.length > 0) await restic(context, ['ls', '--json', '--no-lock', '--recursive', id, ...paths], { onLine })
  return sizes
}

const summarySchema = v.object({ snapshot_id: v.string(), total_bytes_processed: v.number() })
const fileErrorSchema = v.object({ message_type: v.literal('error'), item: v.string() })

/** Another set of the application may be pruning. */
const lockWaitMs = 600_000

async function save(context: RepositoryCall, { sources, excludes, tags, parent, pause }: SaveRequest) {
  const words = [
    ...['backup', '--json', '--quiet', `--host=${context.set.application}`, parent ? `--parent=${parent}` : '--force'],
    ...tags.map((tag) => `--tag=${tag}`),
    ...excludes.map((pattern) => `--exclude=${pattern}`),
    ...sources.map(({ to }) => to),
  ]
  const result = await runLocking(context, words, lockWaitMs, { mounts: sources, pause })
  const summary = result.stdout.split('\n').flatMap((line) => parseLine(summarySchema, line) ?? [])[0]
  // The exit codes of timeout(1).
  if (pause !== undefined && [124, 137].includes(result.code) && context.clock.monotonicMs() > pause.endsAtMs - 2000)
    return undefined
  if (summary === undefined || ![0, 3].includes(result.code)) throw resticError(context, result)
  const saved = { id: await completeId(context, summary.snapshot_id), bytes: summary.total_bytes_processed }
  if (result.code === 0) return saved
  const paths = result.errors.flatMap((line) => parseLine(fileErrorSchema, line)?.item ?? [])
  const isAll = paths.length > 0 && paths.length === result.errors.filter((line) => line.startsWith('{')).length
  return { ...saved, unread: { paths, isAll } }
}

/** `check` would take the exclusive lock, and so fail every backup meanwhile. The caller gives it a new cache. */
async function check(context: RepositoryCall): Promise<void> {
  const result = await runRestic(context, ['check', '--no-lock', '--with-cache', '--quiet'])
  if (result.code === 0) return
  const error = resticError(context, result)
  if (error.failure.kind !== 'failed' && !result.errors.some((line) => line.includes('contains errors'))) throw error
  const said = result.errors.filter((line) => line.trim() !== '' && !line.includes('retrying after'))
  throw damaged(context, `restic check has found errors: ${said.slice(0, 2).join(' ').replace(/\s+/g, ' ')}`)
}

async function restore(context: RepositoryCall, id: string, path: string, target: string): Promise<void> {
  const to = `${snapshotRoot}/target`
  const words = ['restore', '--no-lock', id, `--target=${to}`, `--include=${literalPattern(path)}`]
  const result = await runRestic(context, words, { mounts: [{ from: target, to }], access: 'rw' })
  if (result.errors.some(saysFull)) throw noSpace(context, `has filled the disk of ${dirname(realpathSync(target))}`)
  const ignored = result.errors.find((line) => line.includes('ignoring error'))
  if (ignored !== undefined) throw resticError(context, { ...result, errors: [ignored] })
  if (result.code !== 0) throw resticError(context, result)
}
