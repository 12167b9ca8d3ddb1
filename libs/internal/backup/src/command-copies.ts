/**
 * `BackupCommand=`: a running unit writes a consistent copy of a data directory, and the snapshot has that copy instead
 * of the data directory. So a restore needs no second step, and never sees a file that was read while it changed. A
 * move runs no command.
 */
import { fchmodSync, fchownSync, fstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'
import type { BackupSet } from '@cluster/rollout'
import { DataFailureError, failureOf } from './failure.ts'
import { hasFiles, type LocalPlace } from './places.ts'
import type { DataContext } from './ports.ts'
import { inspect, isRoots, openDirectory, removeTree, untrustedLink } from './safe-path.ts'
import { copyDirectoryName, isRestoreEntry } from './swap.ts'

type Command = NonNullable<BackupSet['commands']>[number]

/** Runs the set's commands, and calls `save` with the data directories, each replaced by its copy if it has one. */
export async function withCommandCopies<Value>(
  context: DataContext,
  places: readonly LocalPlace[],
  save: (sources: readonly LocalPlace[]) => Promise<Value>,
): Promise<Value> {
  const { commands } = context.set
  if (commands === undefined) return save(places)
  const directories = places.filter(({ path }) => inspect(path)?.isDirectory())
  try {
    for (const place of directories) createCopyDirectory(place)
    const before = new Map(directories.map((place) => [place, dataEntriesOf(place)]))
    for (const command of commands) await runCommand(context, command)
    const sources = places.map((place) => (before.has(place) ? chooseSource(place, before.get(place)) : place))
    if (sources.every((source) => places.includes(source))) {
      const text = `BackupCommand= has written nothing into ${copyDirectoryName} of ${places.map(({ name }) => name).join(' or ')}`
      throw new DataFailureError({
        kind: 'failed',
        text,
        hint: 'make the command write its copy there; see docs/backups.md',
      })
    }
    return await save(sources)
  } finally {
    // The next backup deletes a copy that stays here, or reports why it cannot.
    for (const place of directories) tryOrUndefined(() => removeTree(copyPathOf(place)))
  }
}

async function runCommand(context: DataContext, { unit, command }: Command): Promise<void> {
  const { set, job, units, clock, say } = context
  const failure = (text: string, hint: string) =>
    new DataFailureError({ kind: 'failed', text: `BackupCommand= of ${unit} ${text}`, hint })
  const [state] = await units.states([unit], context.signal)
  if (state?.activeState !== 'active' && state?.activeState !== 'reloading')
    throw failure('needs the unit, which does not run', `stop all units that use the data, or: fleetctl start ${unit}`)
  say(`Running BackupCommand= of ${unit}.`)
  const [limit, ended] = [new AbortController(), new AbortController()]
  void clock.sleep(set.pauseMs, ended.signal).then(() => ended.signal.aborted || limit.abort())
  const signal = AbortSignal.any([context.signal, limit.signal])
  // A program may print its cause, and then a line about its cleanup.
  let lastLines: readonly string[] = []
  const onLine = (line: string): void => {
    say(line)
    // The agent masks secrets in a failure, which it could not do in a line that was cut.
    if (line.trim() !== '') lastLines = line.length > 300 ? [] : [...lastLines.slice(-2), line]
  }
  const outcome = await units.exec(unit, ['/bin/sh', '-c', command], onLine, signal).then(
    (code) =>
      code === 0
        ? undefined
        : `has ended with status ${code}${lastLines.length > 0 ? ': ' : ''}${lastLines.join('; ')}`,
    (error: unknown) => `has failed: ${failureOf(error).text}`,
  )
  ended.abort()
  if (limit.signal.aborted)
    throw failure(`has not ended within BackupPauseSec=${set.pauseMs / 1000}`, 'raise BackupPauseSec= and apply again')
  if (outcome !== undefined) throw failure(outcome, `see its output: fleetctl logs ${job}`)
}

/** The logs of SQLite, and the files that only say that a server runs. A consistent copy does not have them. */
const transientName = /(?:-wal|-shm|-journal|\.pid|\.opts|\.lock)$/

/** The names at the top of a data directory that a restore has to bring back. */
const dataEntriesOf = ({ path, excludes }: LocalPlace): readonly string[] =>
  entriesOf(path)
    .filter(
      (entry) => entry.isDirectory() || entry.isSymbolicLink() || (entry.isFile() && !transientName.test(entry.name)),
    )
    .map(({ name }) => name)
    .filter((name) => !isRestoreEntry(name) && !excludes.includes(name))

/**
 * The copy of a data directory, or the data directory itself if the copy is empty. `before` are its entries from before
 * the commands.
 */
function chooseSource(place: LocalPlace, before: readonly string[] = []): LocalPlace {
  const path = copyPathOf(place)
  if (inspect(path)?.isSymbolicLink()) throw untrustedLink(path)
  const copied = entriesOf(path).map(({ name }) => name)
  if (copied.length === 0) return place
  if (!hasFiles({ ...place, path }) && hasFiles(place)) {
    const text = `the copy that BackupCommand= has made of ${place.name} has only empty directories`
    throw new DataFailureError({ kind: 'failed', text, hint: 'let the command fail if it cannot copy the files' })
  }
  const lacking = dataEntriesOf(place).filter((name) => before.includes(name) && !copied.includes(name))
  if (lacking.length === 0) return { ...place, path, isMountPoint: false, mounts: [] }
  throw new DataFailureError({
    kind: 'failed',
    text: `the copy that BackupCommand= has made of ${place.name} lacks ${lacking.slice(0, 5).join(', ')}`,
    hint: `make BackupCommand= copy that too, or leave it out with BackupExclude=${place.name}/${lacking[0]}`,
  })
}

/** An empty directory with the owner and the mode of its data directory, which a restore takes from it. */
function createCopyDirectory(place: LocalPlace): void {
  removeTree(copyPathOf(place))
  using parent = openDirectory(place.path)
  using copy = openDirectory(copyPathOf(place), 0o700)
  // The unit can rename a directory of another user to this name, and would then be made its owner.
  if (!isRoots(fstatSync(copy.descriptor)) || readdirSync(copy.pinned).length > 0)
    throw new Error(`${copyPathOf(place)} was replaced while it was created`)
  const { uid, gid, mode } = fstatSync(parent.descriptor)
  fchownSync(copy.descriptor, uid, gid)
  fchmodSync(copy.descriptor, mode & 0o7777)
}

const copyPathOf = ({ path }: LocalPlace): string => join(path, copyDirectoryName)

function entriesOf(path: string) {
  using directory = openDirectory(path)
  return readdirSync(directory.pinned, { withFileTypes: true })
}
