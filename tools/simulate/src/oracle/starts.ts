/** Looks for the command that justifies each start of a process. */
import { readSetting, renderLargeFile, stemOf } from '../operator/unit-files.ts'
import {
  affects,
  type Command,
  commandsSince,
  findMachine,
  hasFaultSince,
  namesExactly,
  namesUnit,
  type Observation,
  type Process,
} from './observation.ts'

const startingCommands = ['start', 'restart', 'apply', 'rollback', 'scale', 'secret set']

export function checkStart(observation: Observation, process: Process): void {
  const rules = [
    startsLoadedJob,
    startsUnsubmittedVersion,
    startsWithWrongFile,
    startsStoppedUnit,
    repeatsJob,
    runsTwice,
  ]
  for (const rule of rules) {
    const [cause, text] = rule(observation, process) ?? []
    if (cause !== undefined)
      observation.report('starts', cause, `${process.unit} starts on ${process.machine}, but ${text}`)
  }
}

type Rule = (observation: Observation, process: Process) => readonly [cause: string, text: string] | undefined

const hasTimer = ({ commands }: Observation, unit: string): boolean =>
  commands.some(({ files }) => [...files.keys()].some((path) => path.endsWith(`/${stemOf(unit)}.timer`)))

/** A job that is only loaded runs when its timer elapses, or when a command names it, but not by a pattern. */
const startsLoadedJob: Rule = (observation, { unit, machine, flags, startMs, isJob }) => {
  if (!isJob || (flags.manual === undefined && !hasTimer(observation, unit))) return undefined
  const timer = findMachine(observation, machine)?.systemd.runtimeOf(`${stemOf(unit)}.timer`)?.timer
  const starts = commandsSince(observation, 0, 'start', 'restart')
  const namesService = (command: Command) =>
    namesUnit({ ...command, argv: command.argv.filter((word) => !/(?:\.timer|\*)$/.test(word)) }, unit)
  if (timer?.lastTriggerMs === startMs || starts.some(namesService)) return undefined
  return ['loaded-job', 'it is only loaded']
}

const startsUnsubmittedVersion: Rule = (observation, { unit, flags: { version = 0 } }) => {
  const hasVersion = ({ files }: Command): boolean =>
    [...files].some(([path, settings]) => stemOf(path) === stemOf(unit) && Number(settings['version'] ?? 0) === version)
  const isSubmitted = commandsSince(observation, 0, 'apply', 'start', 'load', 'submit').some(hasVersion)
  return isSubmitted ? undefined : ['unsubmitted-version', `no command has submitted version ${version}`]
}

const startsWithWrongFile: Rule = (observation, { machine, text, flags: { version } }) => {
  const path = readSetting(text, 'File')
  if (path === undefined) return undefined
  const files = findMachine(observation, machine)?.files.sets.get(readSetting(text, 'FileSet') ?? '')
  const isRight =
    new TextDecoder().decode(files?.find((file) => file.path === path)?.content) === renderLargeFile(version)
  return isRight ? undefined : ['wrong-file', `the machine lacks the ${path} of its version`]
}

const startsStoppedUnit: Rule = (observation, process) => {
  const { unit, isJob } = process
  const stop = commandsSince(observation, 0, 'stop', 'unload').findLast(
    (command) => command.exit === 0 && !command.argv.includes('--no-block') && namesExactly(command, unit),
  )
  if (stop === undefined || (isJob && hasTimer(observation, unit))) return undefined
  // A sidekick stays launched when its main unit is stopped, and systemd starts both on the sidekick's next machine.
  const { systemd } = findMachine(observation, process.machine) ?? {}
  const isLoadedSidekick = (each: Process): boolean =>
    stemOf(readSetting(each.text, 'BindsTo') ?? '') === stemOf(unit) && systemd?.textOf(each.unit) !== undefined
  if (observation.processes.some(isLoadedSidekick)) return undefined
  // A stop of a name that has never run promises nothing about a later spare of that name.
  if (!observation.processes.some((each) => each.unit === unit && (each.stopMs ?? 0) >= stop.startMs)) return undefined
  // Starting a unit also starts those that it needs, and an application replaces an instance that was destroyed.
  if (commandsSince(observation, stop.startMs, ...startingCommands, 'destroy').length > 0) return undefined
  return ['stopped-unit', `"${stop.argv.join(' ')}" has succeeded`]
}

/** A oneshot that has succeeded runs again only on request, or if a fault may have kept the cluster from learning of it. */
const repeatsJob: Rule = (observation, process) => {
  const { unit, text, isJob } = process
  const last = observation.processes.findLast((each) => each !== process && each.unit === unit)
  if (!isJob || last?.status !== 0 || last.text !== text || hasTimer(observation, unit)) return undefined
  if (readSetting(text, 'RemainAfterExit') !== undefined || hasFaultSince(observation, last.startMs)) return undefined
  const isAsked = commandsSince(observation, last.startMs, ...startingCommands, 'destroy').some(
    (command) =>
      (command.name !== 'apply' || command.startMs >= last.startMs) && affects(observation, command, process),
  )
  return isAsked ? undefined : ['repeated-job', `it has succeeded on ${last.machine}`]
}

/** Only a machine that has been out of the cluster may keep a second copy, and not of a unit with `AtMostOne=true`. */
const runsTwice: Rule = (observation, { unit, machine, text }) => {
  const other = observation.processes.find(
    (each) => each.unit === unit && each.machine !== machine && each.endMs === undefined,
  )
  if (other === undefined || readSetting(text, 'Global') !== undefined) return undefined
  if (readSetting(text, 'AtMostOne') === undefined && hasFaultSince(observation, other.stopMs ?? observation.nowMs()))
    return undefined
  return ['second-copy', `it still runs on ${other.machine}`]
}
