/** Which data the operator has asked for with `data restore` and `apply --restore`. A part of the promise `data`. */
import type { FakeSnapshot } from '@cluster/testing/internal'
import {
  type Command,
  commandsSince,
  hasFaultSince,
  isInFolderOf,
  type Observation,
  type Process,
} from './observation.ts'

const isRecreation = ({ name, argv }: Command): boolean => name === 'apply' && argv.includes('--restore')

/** The restores that the operator has typed for the unit or for another one of its folder. */
export const restoresOf = (observation: Observation, unit: string): readonly Command[] =>
  observation.commands.filter(
    (command) => (command.name === 'data restore' || isRecreation(command)) && isInFolderOf(observation, command, unit),
  )

/** Whether the process has found the content of the snapshot that the command has chosen. */
export const hasChosenData = (observation: Observation, command: Command, { data, found }: Process): boolean =>
  chosenSnapshots(observation, command).some(({ places }) => (places.get(data?.place ?? '') ?? '') === found)

/** The snapshot that the command names or has shown. Otherwise any that may be the newest one that the cluster knows. */
function chosenSnapshots(observation: Observation, { argv, output = '', startMs }: Command): readonly FakeSnapshot[] {
  const complete = observation.snapshots.filter(({ isComplete }) => isComplete)
  if (argv.includes('--snapshot')) return complete.filter(({ id }) => argv.includes(id.slice(0, 8)))
  const isKnown = ({ atMs }: FakeSnapshot): boolean => atMs < startMs - 3000 && !hasFaultSince(observation, atMs)
  const namesOf = ({ owner, places }: FakeSnapshot): string => [owner, ...places.keys()].join()
  const newest = complete.filter((one, at) =>
    complete.slice(at + 1).every((later) => namesOf(later) !== namesOf(one) || !isKnown(later)),
  )
  const shown = complete.filter(({ id }) => argv[0] === 'data' && output.includes(`snapshot ${id.slice(0, 8)}`))
  return shown.length === 0 ? newest : newest.filter((each) => shown.includes(each))
}

/** The `apply --restore` after a `destroy`, if no other command can have created the unit, and it has `Backup=`. */
export function recreationOf(observation: Observation, { unit, text }: Process): Command | undefined {
  const [destroy, apply] = commandsSince(observation, 0, 'destroy', 'apply', 'start', 'scale', 'rollback')
    .filter((command) => isInFolderOf(observation, command, unit))
    .slice(-2)
  const isGone = destroy?.exit === 0 && destroy.argv.includes('--have-backup-password')
  return isGone && apply !== undefined && isRecreation(apply) && /^Backup=/m.test(text) ? apply : undefined
}
