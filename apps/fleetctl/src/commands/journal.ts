/** `fleetctl journal`: prints the logs of units, merged by fleetd, or else from each machine by itself. */
import { booleanFlag, defineFlag, exitCodes, type Invocation, stringFlag } from '@cluster/cli'
import { type FleetUnit, isFleetApiError } from '@cluster/fleet-api'
import {
  findMachinesWithUnit,
  findUpMachine,
  hasSeveralUnits,
  isMachineUp,
  journalFormats,
  type LogLocation,
  type MachinesById,
  machineLabel,
  parseName,
  readKnownMachines,
  requireNames,
  resolveName,
  toLogSubject,
} from '@cluster/fleet-ops/internal'
import { err, ok } from '@cluster/prelude'
import { type LogFilter, logFilterFlags, parseLogFilter } from '../arguments/log-filter.ts'
import type { FleetContext } from '../context.ts'
import { sshPortFlag, unitCompletionArgs } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { followLogs } from '../machines/follow-log.ts'
import { printMergedLog } from '../machines/merged-log.ts'
import { findSupervisorDir } from '../machines/published-status.ts'
import { printUnitLog } from '../machines/unit-log.ts'
import { printErrorLines, printUsage, unwrapOrThrow } from '../print/messages.ts'

const journalFlags = {
  follow: booleanFlag({ short: 'f', help: 'Keep printing new lines' }),
  ...logFilterFlags,
  lines: defineFlag<number | 'all' | undefined>(
    { short: 'n', default: undefined, help: 'Begin with the last N lines, or "all" (default 10; all with --since)' },
    {
      placeholder: 'N',
      parse: (text) =>
        text === 'all' ? ok(text) : /^\d{1,9}$/.test(text) ? ok(Number(text)) : err('expected a number, or "all"'),
      render: (value) => String(value ?? ''),
    },
  ),
  machine: stringFlag({
    placeholder: 'MACHINE',
    help: 'Read only the log on this machine',
  }),
  output: stringFlag({
    placeholder: 'FORM',
    default: 'short',
    help: 'Output format, as in journalctl: short, cat, json, ...',
  }),
  revision: stringFlag({ placeholder: 'N', help: 'Print all output of the run that has failed this revision' }),
  sshPort: sshPortFlag,
  sudo: booleanFlag({ help: 'Run journalctl with sudo' }),
}

export const command = defineFleetCommand({
  usage: '[--follow] [--lines N] [--since TIME] [--grep TEXT] NAME',
  description:
    'Shows the logs of a unit, a template, a pattern or an application from all their machines, merged by time.\n' +
    'That includes units that no longer exist. With --follow, it follows instances that move or are replaced.\n' +
    'With --sudo or an uncommon --output, it runs journalctl by SSH.',
  examples: [
    { line: 'fleetctl journal --lines 100 hello.service', about: 'The last hundred lines' },
    { line: 'fleetctl logs -f shop/', about: 'New lines of an application as they appear' },
    { line: 'fleetctl logs --since 1h --grep timeout web@', about: 'Search all instances of a template' },
    { line: 'fleetctl logs --revision 7 shop/', about: 'Why revision 7 has failed, also after its rollback' },
  ],
  flags: journalFlags,
  completionsFrom: unitCompletionArgs,
  quadlet: 'inspect',
  isEndless: ({ follow }) => follow,
  errorPrefix: ({ args }) => `Error retrieving unit ${parseName(args[0] ?? '').name}: `,
  run,
})

type Request = Omit<Invocation<typeof journalFlags>['flags'], 'lines'> & {
  readonly name: string
  readonly filter: LogFilter
  /** `undefined`: all. */
  readonly lines: number | undefined
}

async function run(context: FleetContext, { args, flags }: Invocation<typeof journalFlags>): Promise<number> {
  const [name] = args
  if (name === undefined || args.length > 1) return printErrorLines(context, 'One unit file must be provided.')
  const filter = parseLogFilter(flags, context.clock.nowMs())
  if (!filter.ok) return printUsage(context, filter.error, 'logs --since 1h --priority err web@')
  if (flags.follow && flags.until !== '') return printUsage(context, 'Give --follow or --until, not both.')
  if (flags.revision !== '') return await printRevision(context, name, flags, filter.value)
  const { lines = flags.since === '' ? 10 : 'all' } = flags
  const request = { ...flags, name, filter: filter.value, lines: lines === 'all' ? undefined : lines }
  return (await printMerged(context, request)) ?? (await printByMachine(context, request))
}

async function printRevision(
  context: FleetContext,
  name: string,
  { revision, output, follow, lines = 'all', machine, sudo }: Invocation<typeof journalFlags>['flags'],
  filter: LogFilter,
): Promise<number> {
  const example = 'logs --revision 7 shop/'
  if (!/^\d{1,9}$/.test(revision)) return printUsage(context, `--revision is "${revision}": expected a number`, example)
  const render = journalFormats.get(output)
  if (render === undefined || follow || sudo || lines !== 'all' || machine !== '' || Object.keys(filter).length > 0) {
    const forms = [...journalFormats.keys()].join(', ')
    return printUsage(context, `--revision prints one whole run, and goes only with --output ${forms}`, example)
  }
  const { printFailureOutput } = await import('../applications/failure-output.ts')
  return await printFailureOutput(context, name, Number(revision), render)
}

const hasFilter = ({ filter }: Request): boolean => Object.keys(filter).length > 0

/** Returns `undefined` if fleetd has no such log, or may not read it, or cannot give it in this form. */
async function printMerged(context: FleetContext, request: Request): Promise<number | undefined> {
  const { filter, lines, follow, machine, output, sudo } = request
  const render = journalFormats.get(output)
  if (sudo || render === undefined) return undefined
  const resolved = await resolveName(context, request.name, { includesUnreadable: true })
  const { name, units } = resolved
  // Only this computer can match a pattern with a path. A supervisor's log is read from its files, which needs no members.
  const placed = units[0]?.machineId
  if (name.includes('/') || (!hasFilter(request) && placed && (await findSupervisorDir(context, placed))))
    return undefined
  const machineId = machine === '' ? undefined : await findMachineId(context, machine)
  const subject = toLogSubject(resolved)
  const isPrefixed = output !== 'json' && hasSeveralUnits(resolved)
  try {
    return await printMergedLog(context, { ...subject, ...filter, machineId, lines, follow }, { render, isPrefixed })
  } catch (error) {
    if (!isFleetApiError(error)) throw error
    const status = error.answer?.status
    // An agent reads only its own logs, but its root may reach the other machines by SSH.
    if (error.code === 'fleet-api/unsupported' || status === 409 || (status === 403 && !hasFilter(request)))
      return undefined
    throw error
  }
}

const findMachineId = async (context: FleetContext, typed: string): Promise<string> =>
  unwrapOrThrow('Cannot read there: ', findUpMachine(typed, await readKnownMachines(context))).id

/** Prints the log of each unit from the machine that has it now, as fleet 1.0 does. */
async function printByMachine(context: FleetContext, given: Request): Promise<number> {
  const { io, fleet, signal } = context
  const { units } = await requireNames(context, [given.name])
  const names = units.map(({ name }) => name)
  const { machine, lines, follow, output, sudo, sshPort } = given
  const isPrefixed = units.length > 1 && !output.startsWith('json')
  const request = { ...(lines !== undefined && { lines }), follow, output, sudo, sshPort, isPrefixed }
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
  if (machine !== '' && !hasFilter(given)) {
    const machineId = await findMachineId(context, machine)
    return await printAll(names.map((unit) => ({ unit, machineId })))
  }
  const placesOf = async (unit: FleetUnit): Promise<readonly LogLocation[]> =>
    (await findMachinesWithUnit(fleet, unit, signal)).map((machineId) => ({ unit: unit.name, machineId }))
  const places = (await Promise.all(units.map(placesOf))).flat()
  if (places.length === 0) return printErrorLines(context, `Unit ${names.join(' ')} does not appear to be running.`)
  if (hasFilter(given)) {
    const message = '--since, --until, --grep and --priority need a fleetd of this version, and an --output of'
    return printUsage(context, `${message} ${[...journalFormats.keys()].join(', ')}, without --sudo.`)
  }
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
