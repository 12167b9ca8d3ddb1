/**
 * `fleetctl status`: shows a unit on each machine that has it. Runs `systemctl status` for the local machine. For
 * others, prints their published state, and falls back to `systemctl status` over SSH.
 */

import { choiceFlag, exitCodes, type Invocation } from '@cluster/cli'
import { type FleetUnit, orUnsupported } from '@cluster/fleet-api'
import {
  didYouMean,
  machineLabel,
  machinesById,
  machinesOf,
  type ResolvedUnits,
  reasonDetails,
  resolveUnits,
  storedSource,
  type UnitArgument,
  withMachineLabels,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { sshPortFlag, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { readFleetLog } from '../machines/fleet-log.ts'
import { runOnMachine } from '../machines/on-machine.ts'
import { printProcessStatus, printPublishedStatus, processFolderOf } from '../machines/process-machine.ts'
import { printClusterStatus } from '../print/cluster-status.ts'
import { printFailure } from '../print/failure.ts'
import { hint } from '../print/log.ts'

const statusFlags = {
  output: choiceFlag({
    choices: ['text', 'json'],
    default: 'text',
    placeholder: 'FORM',
    help: 'Form of the answer without a unit: text or json',
  }),
  sshPort: sshPortFlag,
}

export const command = fleetCommand({
  usage: '[UNIT|PATTERN...]',
  description:
    'Without a unit: machines, store, certificates, and units in trouble; exits with 1 if something needs you.\n' +
    'With units: runs systemctl if the unit is on this machine; else shows what its machine reports.\n' +
    'Exits with the code of systemctl: 0 if the unit runs, 3 if it does not.',
  examples: [
    { line: 'fleetctl status', about: 'Is everything well?' },
    { line: 'fleetctl status hello.service', about: 'One unit' },
    { line: "fleetctl status 'web-*'", about: 'All units with a matching name' },
  ],
  flags: statusFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  run,
})

async function run(context: FleetContext, invocation: Invocation<typeof statusFlags>): Promise<number> {
  const { io } = context
  if (invocation.args.length === 0) {
    const form = invocation.flags.output === 'json' ? 'json' : 'text'
    return await printClusterStatus(context, form).catch((error: unknown) => {
      const exitCode = printFailure(context, 'Error asking the cluster: ', error)
      if (exitCode === exitCodes.failed) io.stderr.write('To find out why: fleetctl doctor\n')
      return exitCode
    })
  }
  let named: ResolvedUnits
  try {
    named = await resolveUnits(context, invocation.args)
  } catch (error) {
    return printFailure(context, 'Error retrieving unit: ', error)
  }
  const seen: number[] = named.unmatched.map((pattern) => {
    io.stderr.write(`No unit has a name like ${pattern}.\n`)
    return exitCodes.failed
  })
  let isFirst = true
  for (const argument of named.units) {
    const begin = (): void => {
      if (!isFirst) io.stdout.write('\n')
      isFirst = false
    }
    const isOneOfMany = named.byPattern.has(argument.name)
    seen.push(await printStatus(context, argument, invocation, { begin, isOneOfMany }))
  }
  return firstBad(seen)
}

const firstBad = (codes: readonly number[]): number => codes.find((code) => code !== exitCodes.done) ?? exitCodes.done

type Place = {
  /** Called before the unit's first line on stdout, to separate it from the previous unit. */
  readonly begin: () => void
  /** Whether a pattern matched the unit. Such a unit is skipped if no machine has it. */
  readonly isOneOfMany: boolean
}

async function printStatus(
  context: FleetContext,
  argument: UnitArgument,
  invocation: Invocation<typeof statusFlags>,
  { begin, isOneOfMany }: Place,
): Promise<number> {
  const { io, fleet, signal } = context
  const { name } = argument
  try {
    const unit = await fleet.getUnit(name, signal)
    const machines = unit === undefined ? [] : await machinesOf(fleet, unit, signal)
    if (machines.length === 0 && isOneOfMany) return exitCodes.done
    if (unit === undefined) {
      const meant = await didYouMean(context, argument)
      io.stderr.write(`Unit ${name} does not exist.\n${meant === undefined ? '' : `${meant}\n`}`)
      return exitCodes.failed
    }
    if (machines.length === 0) {
      io.stderr.write(`Unit ${name} does not appear to be loaded.\n`)
      const said = unit.targetState === 'inactive' ? 'unsupported' : await orUnsupported(fleet.why(name, signal))
      const [line] = typeof said === 'string' ? [] : said.lines
      if (unit.targetState === 'inactive') hint(context, `Nobody has started it: fleetctl start ${name}`)
      if (line !== undefined) {
        io.stderr.write(`${withMachineLabels(line, machinesById(await fleet.listMachines(signal)))}\n`)
      }
      return exitCodes.failed
    }
    begin()
    const known = machines.length > 1 ? machinesById(await fleet.listMachines(signal)) : new Map()
    const seen: number[] = []
    for (const [index, machineId] of machines.entries()) {
      const gap = index === 0 ? '' : '\n'
      if (machines.length > 1) io.stdout.write(`${gap}${name} on ${machineLabel(machineId, known)}:\n`)
      seen.push(await printStatusOn(context, unit, machineId, invocation))
    }
    return firstBad(seen)
  } catch (error) {
    return printFailure(context, 'Error retrieving unit: ', error)
  }
}

async function printStatusOn(
  context: FleetContext,
  unit: FleetUnit,
  machineId: string,
  invocation: Invocation<typeof statusFlags>,
): Promise<number> {
  const { io, fleet, signal } = context
  const { name } = unit
  const folder = await processFolderOf(context, machineId)
  if (folder !== undefined) return await printProcessStatus(context, { unit, machineId, folder })
  if ((await context.host.machineId()) !== machineId) {
    const log = await readFleetLog(context, name, { lines: 10, machineId })
    if (log !== 'unsupported') {
      return await printPublishedStatus(
        context,
        { unit, machineId },
        log.map((line) => ({ ...line, unit: name })),
      )
    }
  }
  const exitCode = await runOnMachine(context, machineId, ['systemctl', 'status', '-l', name], invocation)
  // Add the agent's reason: systemd reports some refusals only to its caller. `systemctl` has printed the log already.
  const [state] = await fleet.listStates({ unit: name, machineId }, signal)
  if (state?.subState === 'pulling') io.stdout.write('fleetd: pulling the image of its container\n')
  const { log: _, ...reason } = state?.report?.reason ?? {}
  if ('text' in reason) {
    const lines = [`fleetd: ${reason.text}`, ...reasonDetails(reason, storedSource(unit)).map((line) => `  ${line}`)]
    io.stdout.write(lines.map((line) => `${line}\n`).join(''))
  }
  return exitCode
}
