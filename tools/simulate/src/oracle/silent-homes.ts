/** Checks that a silent machine is not taken for one that is down. A part of the promise `data`. */
import { isUnawareRestart } from './data.ts'
import {
  type Command,
  commandsSince,
  findMachine,
  isConnected,
  isGlobal,
  isInFolderOf,
  type Observation,
  type Process,
} from './observation.ts'
import { queryJson } from './outputs.ts'

const areTwins = (one: Process, other: Process): boolean =>
  one.unit === other.unit && one.machine !== other.machine && one.data !== undefined && !isGlobal(one.text)

/** The commands since the start of this process with which the operator may have asked for another home. */
const requestsSince = (observation: Observation, { unit, startMs }: Process): readonly Command[] =>
  commandsSince(observation, startMs, 'data restore', 'move').filter(
    (command) =>
      (command.name !== 'move' || command.argv.includes('--leave-data')) && isInFolderOf(observation, command, unit),
  )

/** The process that the agent has started, and that systemd has kept going with `Restart=` up to this one. */
function firstRunOf(observation: Observation, process: Process): Process {
  const { unit, machine, startMs } = process
  const before = observation.processes.findLast(
    (each) => each.unit === unit && each.machine === machine && each.startMs < startMs,
  )
  const isRestart = before?.endMs !== undefined && before.stopMs === undefined && startMs - before.endMs <= 1000
  return isRestart ? firstRunOf(observation, before) : process
}

/** A database may start while its old instance runs only if that could not be reached, or the operator has forced it. */
export function checkOldInstance(observation: Observation, process: Process): void {
  const old = observation.processes.find((each) => areTwins(each, process) && each.endMs === undefined)
  const machine = findMachine(observation, old?.machine)
  if (old === undefined || machine === undefined) return
  // It is the old instance itself that systemd starts again, on a machine that has yet to learn of the restore.
  if (isUnawareRestart(observation, process)) return
  const requests = requestsSince(observation, firstRunOf(observation, old))
  const isExcused = ({ name, argv, startMs }: Command): boolean =>
    argv.includes('--force') ||
    machine.offlineMs >= startMs ||
    // A move that leaves the data behind does not wait for a home that still counted as up.
    (name === 'move' && machine.connectedMs > startMs - observation.detectionMs)
  if (requests.length > 0 && !requests.some(isExcused))
    observation.report('data', 'two-homes', `${old.unit} starts on ${process.machine} while it runs on ${old.machine}`)
}

/** A former home whose agent has stopped an instance that ran beside the restored one is a problem, until a command ends that. */
export async function checkFormerHomes(observation: Observation): Promise<void> {
  const { processes, commands, report } = observation
  for (const old of processes) {
    const [machine, { stopMs }] = [findMachine(observation, old.machine), old]
    if (stopMs === undefined || !isConnected(observation, machine) || (machine?.disconnectedMs ?? 0) > stopMs) continue
    // The new home stops its instance too, for a backup.
    if (old.isPaused) continue
    const restored = processes.find(
      (each) => areTwins(old, each) && each.startMs > old.startMs && each.startMs < stopMs,
    )
    const requests = requestsSince(observation, old).filter(({ name }) => name === 'data restore')
    // Any later command may have chosen a copy, or have removed the backup.
    const last = commands.at(-1)
    if (restored === undefined || last === undefined || !requests.includes(last) || last.startMs > restored.startMs)
      continue
    const troubles = (await queryJson(observation, 'status'))?.troubles
    if (troubles?.some((each) => each.code === 'diverged' && each.formerHome === machine?.id) === false)
      report(
        'data',
        'former-home-unreported',
        `${old.unit} ran on ${old.machine} after its restore, and status does not say so`,
      )
  }
}
