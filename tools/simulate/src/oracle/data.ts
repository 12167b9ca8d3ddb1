/** Checks each start of a database against the process that has last written its data. */
import { SetMultimap } from '@cluster/prelude'
import {
  type Command,
  commandsSince,
  type DataDirectory,
  findMachine,
  isGlobal,
  isInFolderOf,
  namesUnit,
  type Observation,
  type Process,
  type ProcessEvent,
} from './observation.ts'
import { hasChosenData, recreationOf, restoresOf } from './restores.ts'

export function createDataCheck() {
  /** Instances that name one directory on different machines each have their own data, and so has each copy of a global unit. */
  const keyOf = ({ data, unit, text, machine }: Process): string =>
    `${data?.name} ${isGlobal(text) ? machine : /@\w+/.exec(unit)}`
  const lastWriters = new Map<string, Process>()
  /** Since when each data set has been on its machine. */
  const homedMs = new Map<string, number>()
  /** The restores that each data set has had. One restore is no consent to go back to its snapshot a second time. */
  const spent = new SetMultimap<string, Command>()
  const restoredBy = new Map<Process, Command>()
  /** The processes that a former home has started while it was out of the cluster. Their writes are given up. */
  const abandoned = new Set<Process>()

  /** A copy may be deleted only on request, and only while no unit of its machine has it. */
  function onRemoved(observation: Observation, machine: string, directory: DataDirectory): void {
    const { processes, commands, report } = observation
    const isAsked = commands.some(
      ({ name, argv }) => name === 'data remove' || (name === 'destroy' && argv.includes('--data')),
    )
    if (!isAsked) report('data', 'deleted-unasked', `${machine} deletes ${directory.place}`)
    const user = processes.findLast(
      ({ data, unit, text, endMs }) =>
        data === directory && (endMs === undefined || findMachine(observation, machine)?.systemd.textOf(unit) === text),
    )
    if (user !== undefined) report('data', 'deleted-in-use', `${machine} deletes ${directory.place} of ${user.unit}`)
    // The data of a unit that a command has removed is given up with its copy. Any other unit must not lose its data.
    for (const [key, { data, startMs }] of lastWriters)
      if (data === directory && commandsSince(observation, startMs, 'destroy', 'apply', 'scale', 'rollback').length > 0)
        lastWriters.delete(key)
    directory.written = ''
  }

  function onEvent(observation: Observation, event: ProcessEvent, process: Process): void {
    const { data, found, unit, machine } = process
    if (data === undefined || abandoned.has(process)) return
    const key = keyOf(process)
    const writer = lastWriters.get(key)
    if (event === 'ready') {
      if (writer?.machine !== machine) homedMs.set(key, writer?.startMs ?? 0)
      lastWriters.set(key, process)
      const restore = restoredBy.get(process)
      if (restore !== undefined) spent.add(key, restore)
    }
    if (event !== 'start') return
    checkSingleWriter(observation, process)
    if (writer === undefined) return void checkFirstStart(observation, process)
    const restores = restoresOf(observation, unit)
    const isFormerHome = restores.length > 0 && writer.machine !== machine && found === data.written
    if (isFormerHome && isUnawareRestart(observation, process)) return void abandoned.add(process)
    const open = restores.filter((each) => !spent.get(key).has(each))
    const matching = open.filter((each) => hasChosenData(observation, each, process))
    const recreation = recreationOf(observation, process)
    // An earlier restore, even a refused one, may have chosen the same snapshot as `apply --restore`.
    const restore = matching.find((each) => each === recreation) ?? matching[0]
    const isUntouched = writer.data === data && found === data.written
    const hasAllWrites = isUntouched || (writer.endMs !== undefined && found === writer.written)
    if (restore !== undefined && (!hasAllWrites || restore === recreation)) restoredBy.set(process, restore)
    else if (recreation !== undefined && writer.startMs < recreation.startMs && !isUnawareRestart(observation, process))
      observation.report('data', 'start-before-restore', `${unit} starts on ${machine} without its snapshot`)
    else if (found === '' && data.emptiedMs !== undefined) {
      // A place that is newer than the restored snapshot is empty in it.
      const isInNoSnapshot =
        restore !== undefined && !observation.snapshots.some(({ places }) => places.has(data.place))
      if (!isInNoSnapshot && !wasDeleted(observation, writer)) checkEmptyStart(observation, process, data.emptiedMs)
    } else if (hasAllWrites) checkFormat(observation, process, writer)
    else checkConsent(observation, process, writer, homedMs.get(key) ?? 0)
  }
  return { onEvent, onRemoved }
}

/** Data whose last copy was deleted on request may still be in the repository. */
function checkFirstStart(observation: Observation, process: Process): void {
  const { unit, text, found, data } = process
  const instance = /@(\w+)/.exec(unit)?.[1] ?? ''
  const newest = observation.snapshots.findLast(
    ({ owner, places, isComplete }) => isComplete && owner.endsWith(`/${instance}`) && places.has(data?.place ?? ''),
  )
  if (
    found === '' &&
    /^Backup=/m.test(text) &&
    newest?.places.get(data?.place ?? '') &&
    restoresOf(observation, unit).length === 0
  )
    checkEmptyStart(observation, process, newest.atMs)
}

/** Whether the operator has destroyed the application of this writer, and has deleted its data. */
function wasDeleted(observation: Observation, { unit, startMs }: Process): boolean {
  const own = commandsSince(observation, startMs, 'destroy', 'data remove').filter(
    (command) => command.exit === 0 && isInFolderOf(observation, command, unit),
  )
  const destroyedAt = own.findIndex(({ name }) => name === 'destroy')
  return (
    destroyedAt >= 0 &&
    own.slice(destroyedAt).some(({ name, argv }) => name === 'data remove' || argv.includes('--data'))
  )
}

/** A consent from before the loss of the files does not count. */
function checkEmptyStart(observation: Observation, { unit, machine, data }: Process, emptiedMs: number): void {
  const leaves = (command: Command): boolean =>
    command.argv.includes('--leave-data') && isInFolderOf(observation, command, unit)
  if (!commandsSince(observation, emptiedMs, 'move').some(leaves))
    observation.report('data', 'starts-empty', `${unit} starts on ${machine}, where ${data?.place} has lost its files`)
}

const isAway = (observation: Observation, machine: string): boolean => {
  const { outage, isCut } = findMachine(observation, machine) ?? {}
  return outage !== undefined || isCut === true
}

/** The time that an agent needs after its return to read the store, and to stop what it should not run. */
const returnMs = 1000

/**
 * Whether a machine starts again what it has run before, while it cannot know of any command since: it is out of the
 * cluster, or has only just returned, and systemd restarts a process that has crashed.
 */
export function isUnawareRestart(observation: Observation, process: Process): boolean {
  const { unit, machine, startMs, text } = process
  const { unreachableMs = Number.NEGATIVE_INFINITY } = findMachine(observation, machine) ?? {}
  const before = observation.processes.findLast(
    (each) => each !== process && each.unit === unit && each.machine === machine,
  )
  if (before?.text !== text) return false
  if (isAway(observation, machine)) return true
  const crashedMs = before.stopMs === undefined ? before.endMs : undefined
  return crashedMs !== undefined && startMs - Math.min(unreachableMs, crashedMs) <= returnMs
}

function checkSingleWriter({ processes, report }: Observation, process: Process): void {
  const { unit, machine, data } = process
  const other = processes.find((each) => each !== process && each.data === data && each.endMs === undefined)
  if (other !== undefined)
    report('data', 'two-units-one-directory', `${unit} and ${other.unit} both use ${data?.name} on ${machine}`)
}

function checkConsent(observation: Observation, process: Process, writer: Process, sinceMs: number): void {
  const { processes, report } = observation
  const { unit, machine, data, found } = process
  const leaves = (command: Command): boolean =>
    command.argv.includes('--leave-data') && isInFolderOf(observation, command, unit)
  if (commandsSince(observation, sinceMs, 'move').some(leaves)) return
  if (found !== data?.written) {
    const detail = `${unit} starts on ${machine} with "${found}", but the last write was "${writer.written}"`
    report('data', 'wrong-copy', detail)
    return
  }
  const hasOtherName = processes.some(
    (each) => each.data?.name === data?.name && each.unit.split('@')[0] !== unit.split('@')[0],
  )
  report(
    'data',
    hasOtherName ? 'renamed-unit' : 'left-behind',
    `${unit} starts on ${machine}, but ${writer.unit} has written ${data?.name} on ${writer.machine}`,
  )
}

/** The operator's edits only raise versions, so a lower one is never what the files say. */
function checkFormat(observation: Observation, { unit, flags }: Process, writer: Process): void {
  const [version, written] = [flags.version ?? 0, writer.flags.version ?? 0]
  if (version >= written) return
  const { startMs } =
    observation.processes.find((each) => each.data === writer.data && each.flags.version === written) ?? writer
  const isAsked = commandsSince(observation, startMs, 'rollback').some(
    (command) => command.argv.includes('--downgrade') && [unit, writer.unit].some((name) => namesUnit(command, name)),
  )
  if (isAsked) return
  const rollback = commandsSince(observation, 0, 'rollback').at(-1)
  const cause =
    unit !== writer.unit
      ? 'renamed-unit'
      : rollback === undefined
        ? 'downgrade'
        : `downgrade-by-${rollback.origin === 'remedy' ? 'remedy' : 'rollback'}`
  observation.report('data', cause, `${unit} starts as version ${version} on the data of version ${written}`)
}
