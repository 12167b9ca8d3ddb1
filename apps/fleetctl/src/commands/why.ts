/**
 * `fleetctl why`: shows each machine's verdict on a unit, the deciding line, and changes that would help. Not in the
 * original.
 */

import { booleanFlag, exitCodes, type Invocation, outputFlag, paintFor, printJson, stringFlag } from '@cluster/cli'
import {
  didYouMean,
  explainUnit,
  type FleetSnapshot,
  fileLineText,
  findMachine,
  machineLabel,
  parseUnitArguments,
  type SubmissionError,
  statesOf,
  submissionErrorLines,
  type UnitArgument,
  type WhyAnswer,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fullFlag, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { printLines } from '../print/log.ts'
import { labelMachines, renderWhy } from '../print/why-report.ts'

const whyFlags = {
  all: booleanFlag({ help: 'Name every machine, not only the first few' }),
  full: fullFlag,
  machine: stringFlag({ placeholder: 'MACHINE', help: 'Show only what this machine says' }),
  output: outputFlag,
}

export const command = fleetCommand({
  usage: '[--machine MACHINE] UNIT',
  description:
    'Shows which machines can run the unit, and the line of the unit file that rules out the others.\n' +
    'If no machine can run the unit, it also lists changes that would help (each one tested).\n' +
    'UNIT may be a file that is not in the cluster yet.',
  examples: [
    { line: 'fleetctl why hello.service', about: 'A unit that does not start' },
    { line: 'fleetctl why hello.service --machine m2', about: 'Why not on this machine?' },
    { line: 'fleetctl why units/web.service', about: 'A file, before you start it' },
  ],
  flags: whyFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof whyFlags>): Promise<number> {
  const { io, files } = context
  const [unit, ...others] = args.length === 1 ? parseUnitArguments(args) : []
  if (unit === undefined || others.length > 0) {
    io.stderr.write('Name one unit\nExample: fleetctl why hello.service\n')
    return exitCodes.usage
  }
  try {
    const explained = await explainUnit(context, unit, files)
    if (!explained.ok) return await printUnexplained(context, unit, explained.error)
    const { answer, snapshot } = explained.value
    const asked = flags.machine
    const machine = asked === '' ? undefined : findMachine(asked, snapshot.machines)
    if (machine?.ok === false) {
      io.stderr.write(`Nothing shown: ${machine.error}\n`)
      return exitCodes.failed
    }
    const id = machine?.value.id
    const shown =
      id === undefined
        ? answer
        : { ...answer, lines: answer.summary, reasons: answer.reasons.filter((each) => each.machineId === id) }
    const form = flags.output
    if (form === 'json') printJson(io, jsonOf(shown, snapshot))
    else {
      const full = flags.full
      if (form === 'plain') printPlain(context, labelMachines(shown, snapshot.machines, full), snapshot, full)
      else print(context, shown, snapshot, { full, all: flags.all })
    }
    return exitCodes.done
  } catch (error) {
    return printFailure(context, `Error explaining unit ${unit.name}: `, error)
  }
}

async function printUnexplained(
  context: FleetContext,
  argument: UnitArgument,
  error: SubmissionError | 'not-found',
): Promise<number> {
  if (error !== 'not-found') printLines(context, submissionErrorLines(error))
  else {
    const meant = await didYouMean(context, argument)
    printLines(context, [
      `Unit ${argument.name} does not exist, and there is no such file.`,
      meant,
      'See "fleetctl list-unit-files".',
    ])
  }
  return exitCodes.failed
}

function print(
  { io, settings }: FleetContext,
  answer: WhyAnswer,
  snapshot: FleetSnapshot,
  options: { readonly full: boolean; readonly all: boolean },
): void {
  const { stdout } = io
  const paint = paintFor(stdout, io.env, { noColor: settings.noColor })
  const width = stdout.isTerminal ? (stdout.columns ?? 80) : undefined
  stdout.write(
    renderWhy(answer, statesOf(snapshot, answer.unit), { machines: snapshot.machines, paint, width, ...options }),
  )
}

function printPlain({ io }: FleetContext, { reasons }: WhyAnswer, { machines }: FleetSnapshot, full: boolean): void {
  for (const { machineId, fits, rule, text, line } of reasons) {
    const place = line === undefined ? '-' : fileLineText(line)
    const cells = [machineLabel(machineId, machines, { full }), fits ? 'yes' : 'no', rule, text, place]
    io.stdout.write(`${cells.join('\t')}\n`)
  }
}

const jsonOf = (
  { unit, isSubmitted, situation, lines, machineId, reasons, remedies }: WhyAnswer,
  snapshot: FleetSnapshot,
): unknown => ({
  unit,
  isSubmitted,
  situation,
  lines,
  machine: machineId ?? null,
  machines: reasons.map((reason) => ({
    machine: reason.machineId,
    ip: snapshot.machines.get(reason.machineId)?.primaryIp || null,
    fits: reason.fits,
    rule: reason.rule,
    text: reason.text,
    place: reason.line ?? null,
  })),
  remedies: remedies ?? null,
  states: statesOf(snapshot, unit).map((state) => ({
    machine: state.machineId,
    load: state.loadState,
    active: state.activeState,
    sub: state.subState,
    reason: state.report?.reason ?? null,
  })),
})
