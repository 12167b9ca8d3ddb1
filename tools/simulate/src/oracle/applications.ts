/** Checks that no backup, command or remedy for one application changes another. A part of the promise `data`. */
import { type Command, hasFaultSince, isServing, type Observation, type Process, ranAlone } from './observation.ts'
import { isTransferring, isUpdating, queryData, queryJson } from './outputs.ts'

/** The folders that these words name: as `shop/`, as `shop/password`, or by one of their units. */
const foldersNamedBy = ({ foldersOf }: Observation, words: readonly string[]): readonly string[] =>
  words.flatMap((word) => /^[\w-]+\//.exec(word)?.[0] ?? foldersOf(word.replace(/^fleet-backup-/, '')))

const areApart = (one: readonly string[], other: readonly string[]): boolean =>
  one.length > 0 && other.length > 0 && !one.some((folder) => other.includes(folder))

export function checkSavedTogether({ foldersOf, report }: Observation, units: readonly string[]): void {
  if (units.some((one) => units.some((other) => areApart(foldersOf(one), foldersOf(other)))))
    report('data', 'backup-of-two-applications', `one snapshot has the data of ${units.join(' ')}`)
}

/** @param subject the words that say what the advice is for */
export function checkAdvice(observation: Observation, subject: readonly string[], advice: string): void {
  // The data of a destroyed application goes by the name of its last unit, whichever application takes it over.
  const exists = (folder: string): boolean => {
    const destroy = observation.commands.findLast(
      ({ name, argv, exit }) => name === 'destroy' && exit === 0 && argv.includes(folder),
    )
    return (
      observation.processes.some(
        ({ unit, endMs = Infinity }) => observation.foldersOf(unit).includes(folder) && endMs > (destroy?.endMs ?? 0),
      ) || destroy === undefined
    )
  }
  const changing = /fleetctl (?:move|data restore|data remove|destroy|stop|restart|rollback) ([\w@./-]+)/g
  for (const [command, target = ''] of advice.matchAll(changing))
    if (areApart(foldersNamedBy(observation, subject), foldersNamedBy(observation, [target]).filter(exists)))
      observation.report('data', 'advice-for-other-application', `the advice for "${subject.join(' ')}" is: ${command}`)
}

/**
 * Call this before a command is typed, and the result after it has ended. The applications that the command does not name,
 * and that were at rest, must then have their revisions, their homes and their servers still.
 */
export async function watchOtherApplications(observation: Observation, argv: readonly string[]) {
  const { processes, foldersOf, nowMs, report } = observation
  const named = foldersNamedBy(observation, argv)
  const isOther = (unit: string): boolean => areApart(named, foldersOf(unit))
  if (!processes.some(({ unit }) => isOther(unit))) return async () => undefined
  const read = async () => {
    const [applications = [], reboots = [], data] = await Promise.all([
      queryJson(observation, 'list-apps'),
      queryJson(observation, 'reboot'),
      queryData(observation),
    ])
    const others = applications.filter(({ name }) => areApart(named, [`${name}/`]))
    const entries = data.filter(({ units }) => units.length > 0 && units.every(isOther))
    // A remedy may let a series of reboots go on, which then moves the units of all applications.
    const isBusy =
      reboots.length > 0 || others.some((each) => isUpdating(each) || each.groups.some(({ steps }) => steps > 0))
    const facts = [
      ...others.map(({ name, wanted }) => `${name} ${wanted}`),
      ...entries.map(({ name, machine }) => `${name} ${machine}`),
    ]
    return { facts, isAtRest: applications.length > 0 && !isBusy && !entries.some(isTransferring) }
  }
  const [before, sinceMs] = [await read(), nowMs()]
  const servers = processes.filter((each) => isOther(each.unit) && isServing(each) && !each.isFaulty)
  return async (command: Command): Promise<void> => {
    const after = await read()
    if (!before.isAtRest || !after.isAtRest || !ranAlone(observation, command)) return
    const isStopped = ({ stopMs, isPaused }: Process): boolean => stopMs !== undefined && !isPaused
    const stopped = hasFaultSince(observation, sinceMs) ? undefined : servers.find(isStopped)?.unit
    const changed = stopped ?? before.facts.find((fact) => !after.facts.includes(fact))
    if (changed !== undefined) report('data', 'other-application-changed', `"${argv.join(' ')}" has changed ${changed}`)
  }
}
