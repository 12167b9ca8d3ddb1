/** `fleetctl journal`: prints a unit's log from its machine, or from every machine for a global unit. */
import { booleanFlag, exitCodes, type Invocation, integerFlag, stringFlag } from '@cluster/cli'
import type { FleetUnit } from '@cluster/fleet-api'
import type { MachinesById } from '@cluster/fleet-ops'
import {
  findUpMachine,
  isMachineUp,
  type LogLocation,
  machineLabel,
  machinesWithUnit,
  parseName,
  readKnownMachines,
  requireNames,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { sshPortFlag, unitCompletionArgs } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { followLogs } from '../machines/follow-log.ts'
import { printUnitLog } from '../machines/unit-log.ts'
import { printErrorLines, unwrapOrThrow } from '../print/messages.ts'

const journalFlags = {
  follow: booleanFlag({ short: 'f', help: 'Keep printing new lines' }),
  lines: integerFlag({ short: 'n', default: 10, help: 'Begin with the last N lines' }),
  machine: stringFlag({
    placeholder: 'MACHINE',
    help: 'Read the log on this machine, such as one that the unit has left',
  }),
  output: stringFlag({
    placeholder: 'FORM',
    default: 'short',
    help: 'Output format, as in journalctl: short, cat, json, ...',
  }),
  sshPort: sshPortFlag,
  sudo: booleanFlag({ help: 'Run journalctl with sudo' }),
}

export const command = defineFleetCommand({
  usage: '[--follow] [--lines N] NAME',
  description:
    'Reads the log on the machine that has the unit, through fleetd; by SSH with --sudo or an uncommon --output.\n' +
    'For a template, a pattern or an application, each line starts with the name of its unit.\n' +
    'Shows all machines of a global unit. With --follow, follows the unit to another machine.',
  examples: [
    { line: 'fleetctl journal --lines 100 hello.service', about: 'The last hundred lines' },
    { line: 'fleetctl journal -f hello.service', about: 'New lines as they appear' },
  ],
  flags: journalFlags,
  completionsFrom: unitCompletionArgs,
  quadlet: 'inspect',
  isEndless: ({ follow }) => follow,
  errorPrefix: ({ args }) => `Error retrieving unit ${parseName(args[0] ?? '').name}: `,
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof journalFlags>): Promise<number> {
  const { io, fleet, signal } = context
  if (args.length !== 1) return printErrorLines(context, 'One unit file must be provided.')
  const { units } = await requireNames(context, args)
  const names = units.map(({ name }) => name)
  const { machine, ...request } = { ...flags, isPrefixed: units.length > 1 && !flags.output.startsWith('json') }
  const printAll = async (places: readonly LogLocation[], headingsFrom?: MachinesById): Promise<number> => {
    let exitCode: number = exitCodes.done
    for (const place of places) {
      // The heading goes to stderr, so that stdout holds only log lines.
      if (headingsFrom) io.stderr.write(`${place.unit} on ${machineLabel(place.machineId, headingsFrom)}:\n`)
      const code = await printUnitLog(context, place, request)
      exitCode ||= code
    }
    return exitCode
  }
  if (machine !== '') {
    const { id } = unwrapOrThrow('Cannot read there: ', findUpMachine(machine, await readKnownMachines(context)))
    return await printAll(names.map((unit) => ({ unit, machineId: id })))
  }
  const placesOf = async (unit: FleetUnit): Promise<readonly LogLocation[]> =>
    (await machinesWithUnit(fleet, unit, signal)).map((machineId) => ({ unit: unit.name, machineId }))
  const places = (await Promise.all(units.map(placesOf))).flat()
  if (places.length === 0) return printErrorLines(context, `Unit ${names.join(' ')} does not appear to be running.`)
  const hasMoved = units.some(({ cameFrom }) => cameFrom !== undefined)
  const machines = places.length === 1 && !hasMoved ? new Map() : await readKnownMachines(context)
  for (const { name, cameFrom } of units)
    if (cameFrom !== undefined) printPreviousMachine(context, name, cameFrom, machines)
  if (request.follow) return await followLogs(context, names, request)
  return await printAll(places, places.length > 1 ? machines : undefined)
}

/** Points to the machine that a rescheduled unit came from, which has its older log lines. */
function printPreviousMachine({ io }: FleetContext, unit: string, machineId: string, machines: MachinesById): void {
  const cell = machineLabel(machineId, machines)
  const where = isMachineUp(machines.get(machineId))
    ? `: fleetctl journal --machine ${cell} ${unit}`
    : ', which is not up'
  io.stderr.write(`Older lines of ${unit} are on ${cell}${where}\n`)
}
