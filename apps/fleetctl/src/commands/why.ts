/**
 * `fleetctl why`: shows why each machine can or cannot run a unit, the unit file line responsible, and changes that
 * would
 * help. Not in the original.
 */

import { booleanFlag, exitCodes, outputFlag, printJson, stringFlag } from '@cluster/cli'
import {
  didYouMean,
  explainUnit,
  type FleetSnapshot,
  fileLineText,
  findMachine,
  machineLabel,
  parseUnitArguments,
  statesOf,
  submissionErrorLines,
  type WhyAnswer,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fullFlag, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printRefusal, printUsage, valueOrRefuse } from '../print/messages.ts'
import { type TextStyle, textStyleFor } from '../print/text-style.ts'
import { renderWhy, withLabeledMachines } from '../print/why-report.ts'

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
  flags: {
    all: booleanFlag({ help: 'Name every machine, not only the first few' }),
    full: fullFlag,
    machine: stringFlag({ placeholder: 'MACHINE', help: 'Show only what this machine says' }),
    output: outputFlag,
  },
  completionsFrom: unitCompletions,
  quadlet: 'act',
  errorPrefix: ({ args }) => `Error explaining unit ${parseUnitArguments(args)[0]?.name}: `,
  run: async (context, { args, flags }) => {
    const [unit] = parseUnitArguments(args)
    if (unit === undefined || args.length > 1) return printUsage(context, 'Name one unit', 'why hello.service')
    const explained = await explainUnit(context, unit, context.files)
    if (!explained.ok) {
      if (explained.error !== 'not-found') return printRefusal(context, ...submissionErrorLines(explained.error))
      const message = `Unit ${unit.name} does not exist, and there is no such file.`
      return printRefusal(context, message, await didYouMean(context, unit), 'See "fleetctl list-unit-files".')
    }
    const { answer, snapshot } = explained.value
    const { machines } = snapshot
    const id = flags.machine && valueOrRefuse('Nothing shown: ', findMachine(flags.machine, machines)).id
    const reasons = answer.reasons.filter(({ machineId }) => machineId === id)
    const shown = id === '' ? answer : { ...answer, lines: answer.summary, reasons }
    const style = textStyleFor(context, 'stdout', machines, flags)
    if (flags.output === 'json') printJson(context.io, jsonOf(shown, snapshot))
    else if (flags.output === 'plain') printPlain(context, withLabeledMachines(shown, machines, flags.full), style)
    else context.io.stdout.write(renderWhy(shown, statesOf(snapshot, shown.unit), style))
    return exitCodes.done
  },
})

function printPlain({ io }: FleetContext, { reasons }: WhyAnswer, { machines, full }: TextStyle): void {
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
