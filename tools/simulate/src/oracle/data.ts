/** Checks each start of a database against the process that has last written its data. */
import { commandsSince, namesUnit, type Observation, type Process, type ProcessEvent } from './observation.ts'

export function createDataCheck() {
  /** Instances that name one directory on different machines each have their own data. */
  const keyOf = ({ data, unit }: Process): string => `${data?.name} ${/@\w+/.exec(unit)}`
  const lastWriters = new Map<string, Process>()
  /** Since when each data set has been on its machine. */
  const homedMs = new Map<string, number>()
  return (observation: Observation, event: ProcessEvent, process: Process): void => {
    if (process.data === undefined) return
    const key = keyOf(process)
    const writer = lastWriters.get(key)
    if (event === 'ready') {
      if (writer?.machine !== process.machine) homedMs.set(key, writer?.startMs ?? 0)
      lastWriters.set(key, process)
    }
    if (event !== 'start') return
    checkSingleWriter(observation, process)
    if (writer?.data === process.data) checkFormat(observation, process, writer)
    else if (writer !== undefined) checkConsent(observation, process, writer, homedMs.get(key) ?? 0)
  }
}

function checkSingleWriter({ processes, report }: Observation, process: Process): void {
  const { unit, machine, data } = process
  const other = processes.find((each) => each !== process && each.data === data && each.endMs === undefined)
  if (other !== undefined)
    report('data', 'two-units-one-directory', `${unit} and ${other.unit} both use ${data?.name} on ${machine}`)
}

function checkConsent(observation: Observation, process: Process, writer: Process, sinceMs: number): void {
  const { foldersOf, processes, report } = observation
  const { unit, machine, data } = process
  // The command may name a companion of the unit.
  const isInFolder = (word: string): boolean =>
    [...foldersOf(word.replace('-volume', '')), word.replace('-data-home.service', '/')].some((folder) =>
      foldersOf(unit).includes(folder),
    )
  if (
    commandsSince(observation, sinceMs, 'move').some(
      ({ argv }) => argv.includes('--leave-data') && argv.some(isInFolder),
    )
  )
    return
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
