/** `fleetctl journal`: prints a unit's log from its machine, or from every machine for a global unit. */
import { booleanFlag, exitCodes, type Invocation, integerFlag, stringFlag } from '@cluster/cli'
import type { LogLocation, LogRequest } from '@cluster/fleet-ops'
import {
  didYouMean,
  findMachine,
  findUnits,
  type MachinesById,
  machineLabel,
  machinesById,
  machinesOf,
  parseUnitArguments,
  resolveUnits,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { sshPortFlag, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { followLogs } from '../machines/follow-log.ts'
import { printUnitLog } from '../machines/unit-log.ts'
import { printFailure } from '../print/failure.ts'

const journalFlags = {
  follow: booleanFlag({ short: 'f', help: 'Keep printing new lines' }),
  lines: integerFlag({ short: 'n', default: 10, help: 'Begin with the last N lines' }),
  machine: stringFlag({
    placeholder: 'MACHINE',
    help: 'Show what this machine has, such as the one that the unit was on before',
  }),
  output: stringFlag({
    placeholder: 'FORM',
    default: 'short',
    help: 'Form of the lines, as journalctl knows them: short, cat, json, ...',
  }),
  sshPort: sshPortFlag,
  sudo: booleanFlag({ help: 'Run journalctl with sudo' }),
}

export const command = fleetCommand({
  usage: '[--follow] [--lines N] UNIT',
  description:
    'Reads the log on the machine that has the unit, through fleetd; by SSH with --sudo and in rare forms.\n' +
    'Shows all machines of a global unit. With --follow, follows the unit to another machine.',
  examples: [
    { line: 'fleetctl journal --lines 100 hello.service', about: 'The last hundred lines' },
    { line: 'fleetctl journal -f hello.service', about: 'New lines as they appear' },
  ],
  flags: journalFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  isEndless: ({ follow }) => follow,
  run,
})

async function run(context: FleetContext, invocation: Invocation<typeof journalFlags>): Promise<number> {
  const { io, fleet, signal } = context
  const { args, flags } = invocation
  const request: LogRequest = {
    lines: flags.lines,
    follow: flags.follow,
    form: flags.output,
    sudo: flags.sudo,
  }
  const [argument] = parseUnitArguments(args)
  if (argument === undefined || args.length > 1) {
    io.stderr.write('One unit file must be provided.\n')
    return exitCodes.failed
  }
  try {
    const { units: named } = await resolveUnits(context, args)
    const names = named.map(({ name }) => name)
    const units = [...(await findUnits(fleet, names, signal)).values()]
    if (units.length === 0) {
      const meant = await didYouMean(context, argument)
      io.stderr.write(`Unit ${argument.name} does not exist.\n${meant === undefined ? '' : `${meant}\n`}`)
      return exitCodes.failed
    }
    const asked = flags.machine
    if (asked !== '') return await printFrom(context, names, asked, request, invocation)
    const places = await Promise.all(
      units.map(
        async (unit): Promise<readonly LogLocation[]> =>
          (await machinesOf(fleet, unit, signal)).map((machineId) => ({ unit: unit.name, machineId })),
      ),
    )
    const all = places.flat()
    if (all.length === 0) {
      io.stderr.write(`Unit ${names.join(' ')} does not appear to be running.\n`)
      return exitCodes.failed
    }
    const hasMoved = units.some(({ cameFrom }) => cameFrom !== undefined)
    const machines = all.length === 1 && !hasMoved ? new Map() : machinesById(await fleet.listMachines(signal))
    for (const { name, cameFrom } of units)
      if (cameFrom !== undefined) printPreviousMachine(context, name, cameFrom, machines)
    if (request.follow) return await followLogs(context, names, request, invocation)
    let exitCode: number = exitCodes.done
    for (const place of all) {
      // The heading goes to stderr, so that stdout holds only log lines.
      if (all.length > 1) io.stderr.write(`${place.unit} on ${machineLabel(place.machineId, machines)}:\n`)
      const code = await printUnitLog(context, place, request, invocation)
      exitCode ||= code
    }
    return exitCode
  } catch (error) {
    return printFailure(context, `Error retrieving unit ${argument.name}: `, error)
  }
}

/** Points to the machine that a rescheduled unit came from, which has its older log lines. */
function printPreviousMachine({ io }: FleetContext, unit: string, machineId: string, machines: MachinesById): void {
  const cell = machineLabel(machineId, machines)
  const where = machines.has(machineId) ? `: fleetctl journal --machine ${cell} ${unit}` : ', which is not up'
  io.stderr.write(`Older lines of ${unit} are on ${cell}${where}\n`)
}

/** `--machine`: prints that machine's log of the units, even if they run elsewhere now. */
async function printFrom(
  context: FleetContext,
  units: readonly string[],
  asked: string,
  request: LogRequest,
  invocation: Invocation<typeof journalFlags>,
): Promise<number> {
  const machine = findMachine(asked, machinesById(await context.fleet.listMachines(context.signal)))
  if (!machine.ok) {
    context.io.stderr.write(`Cannot read there: ${machine.error}\n`)
    return exitCodes.failed
  }
  let exitCode: number = exitCodes.done
  for (const unit of units) {
    const code = await printUnitLog(context, { unit, machineId: machine.value.id }, request, invocation)
    exitCode ||= code
  }
  return exitCode
}
