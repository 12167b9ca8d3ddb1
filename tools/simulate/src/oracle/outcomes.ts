/** Compares the success of a command with the machines. This is a part of the promise `agreement`. */
import { match, P } from 'ts-pattern'
import { stemOf } from '../operator/unit-files.ts'
import {
  type Command,
  commandsSince,
  findMachine,
  hasFaultSince,
  isGlobal,
  isServing,
  isSkipped,
  namesExactly,
  type Observation,
  type Process,
  ranAlone,
} from './observation.ts'
import { queryApplication } from './outputs.ts'

export async function checkOutcome(observation: Observation, command: Command): Promise<void> {
  const { name, argv, exit, startMs } = command
  if (
    exit !== 0 ||
    argv.includes('--no-block') ||
    !ranAlone(observation, command) ||
    hasFaultSince(observation, startMs)
  )
    return
  const alive = observation.processes.filter(({ endMs }) => endMs === undefined)
  const named = alive.filter(({ unit }) => namesExactly(command, unit))
  const older = (each: Process): boolean => each.startMs < startMs
  const destination = findMachine(
    observation,
    argv.findLast((word) => !word.startsWith('-')),
  )?.name
  // `--leave-data` starts a global unit empty on one machine, and its other copies go on.
  const isUnmoved = (each: Process): boolean =>
    destination === undefined
      ? older(each)
      : each.machine !== destination && !(isGlobal(each.text) && argv.includes('--leave-data'))
  const wrong = await match(name)
    .with(P.union('stop', 'unload', 'destroy', 'restart'), () => describe(named.find(older)))
    .with('drain', () => describe(alive.find(({ machine, text }) => argv.includes(machine) && !isGlobal(text))))
    .with('move', () => describe(named.find(isUnmoved)))
    .with('apply', () => findUnappliedFile(observation, command, alive))
    .otherwise(() => undefined)
  if (wrong !== undefined)
    observation.report('agreement', `${name}-not-done`, `"${argv.join(' ')}" has succeeded, but ${wrong}`)
}

const describe = (process: Process | undefined): string | undefined =>
  process && `version ${process.flags.version ?? 0} of ${process.unit} still runs on ${process.machine}`

async function findUnappliedFile(
  observation: Observation,
  { argv, files }: Command,
  alive: readonly Process[],
): Promise<string | undefined> {
  const folder = argv.at(-1) ?? ''
  const application = await queryApplication(observation, folder)
  const instances = application?.state === 'done' ? application.groups.flatMap((group) => group.instances) : []
  const wasForced = commandsSince(observation, 0, 'apply').some(
    (each) => each.argv.includes('--force') && each.argv.includes(folder),
  )
  for (const { unit, machine } of instances.filter(({ role }) => role === 'regular')) {
    const [, file] = [...files].find(([path]) => path.startsWith(folder) && stemOf(path) === stemOf(unit)) ?? []
    if (file?.['Port'] === undefined || isSkipped(observation, unit)) continue
    const own = alive.filter((each) => each.unit === unit)
    const outdated = own.find((each) => isServing(each) && (each.flags.version ?? 0) !== Number(file['version'] ?? 0))
    if (outdated !== undefined) return describe(outdated)
    // With `--force`, an instance may wait for a machine, also through later updates of other units.
    if (argv.includes('--force') || (wasForced && machine === undefined)) continue
    // `scale` has added this instance, and has reported on it.
    if (Number(/@(\d+)/.exec(unit)?.[1]) > Number(file['Replicas'])) continue
    if (!observation.processes.some((each) => each.unit === unit && each.readyMs !== undefined))
      return `${unit} has never been ready`
  }
  return undefined
}
