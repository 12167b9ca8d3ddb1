/** `fleetctl why`: for each machine the rule that decided, the line of the unit file, and what would help. Ours. */

import { exitCodes, outputForm, paintFor, printJson } from '@cluster/cli'
import {
  fileLineText,
  planSubmission,
  refusalLines,
  sourceOf,
  type UnitArgument,
  type UnitFiles,
  type WhyAnswer,
  whyIfStarted,
  whyOf,
} from '@cluster/fleet-ops'
import { didYouMean } from '../arguments/lookup.ts'
import { findMachine } from '../arguments/machine-argument.ts'
import { unitArguments } from '../arguments/names.ts'
import type { FleetContext, RunCommand } from '../context.ts'
import { readLocalUnits } from '../files/local-units.ts'
import { type FleetPicture, readPicture, statesOf } from '../machines/read-picture.ts'
import { printFailure } from '../print/failure.ts'
import { machineCell } from '../print/machine-cell.ts'
import { renderWhy, withCells } from '../print/why-report.ts'

export const run: RunCommand = async (context, { args, flags }) => {
  const { io, fleet, files, signal } = context
  const [unit, ...others] = args.length === 1 ? unitArguments(args) : []
  if (unit === undefined || others.length > 0) {
    io.stderr.write('Name one unit\nExample: fleetctl why hello.service\n')
    return exitCodes.usage
  }
  try {
    const { name } = unit
    const [said, picture, local] = await Promise.all([
      fleet.why(name, signal),
      readPicture(fleet, signal),
      readLocalUnits(files, [unit]),
    ])
    const answer = await answered(context, unit, said, picture, local)
    if (answer === undefined) return exitCodes.failed
    const asked = flags.text('machine')
    const machine = asked === '' ? undefined : findMachine(asked, picture.machines)
    if (machine?.ok === false) {
      io.stderr.write(`Nothing shown: ${machine.error}\n`)
      return exitCodes.failed
    }
    const id = machine?.value.id
    const shown =
      id === undefined
        ? answer
        : { ...answer, lines: answer.summary, reasons: answer.reasons.filter((each) => each.machineId === id) }
    const form = outputForm(flags.text('output'))
    if (form === 'json') printJson(io, jsonOf(shown, picture))
    else {
      const full = flags.boolean('full')
      if (form === 'plain') printPlain(context, withCells(shown, picture.machines, full), picture, full)
      else print(context, shown, picture, { full, all: flags.boolean('all') })
    }
    return exitCodes.done
  } catch (error) {
    return printFailure(context, `Error explaining unit ${unit.name}: `, error)
  }
}

/** The answer, or `undefined` after it has been said that there is none. */
async function answered(
  context: FleetContext,
  argument: UnitArgument,
  said: Awaited<ReturnType<FleetContext['fleet']['why']>>,
  picture: FleetPicture,
  local: UnitFiles,
): Promise<WhyAnswer | undefined> {
  const { io } = context
  const { name } = argument
  const unit = picture.units.get(name)
  if (unit !== undefined && said !== 'no-such-unit') {
    return whyOf(said, unit, picture, sourceOf(unit, argument, local))
  }
  const input = { verb: 'start' as const, replace: false, units: [argument], remote: picture.units, files: local }
  const { outcome } = planSubmission(input)
  const [step] = outcome.ok ? outcome.value : []
  if (step !== undefined && step.kind !== 'keep') {
    const source = sourceOf({ name, options: step.options }, argument, local)
    return whyIfStarted(name, step.options, picture, source)
  }
  const isAnyFile = [...local.files.values()].some(({ kind }) => kind !== 'absent')
  if (!outcome.ok && isAnyFile) {
    io.stderr.write(
      refusalLines(outcome.error)
        .map((line) => `${line}\n`)
        .join(''),
    )
    return undefined
  }
  const meant = await didYouMean(context, argument)
  io.stderr.write(
    `Unit ${name} does not exist, and there is no such file.\n` +
      `${meant === undefined ? '' : `${meant}\n`}See "fleetctl list-unit-files".\n`,
  )
  return undefined
}

function print(
  { io, settings }: FleetContext,
  answer: WhyAnswer,
  picture: FleetPicture,
  options: { readonly full: boolean; readonly all: boolean },
): void {
  const { stdout } = io
  const paint = paintFor(stdout, io.env, { noColor: settings.boolean('no-color') })
  const width = stdout.isTerminal ? (stdout.columns ?? 80) : undefined
  stdout.write(
    renderWhy(answer, statesOf(picture, answer.unit), { machines: picture.machines, paint, width, ...options }),
  )
}

function printPlain({ io }: FleetContext, { reasons }: WhyAnswer, { machines }: FleetPicture, full: boolean): void {
  for (const { machineId, fits, rule, text, line } of reasons) {
    const place = line === undefined ? '-' : fileLineText(line)
    const cells = [machineCell(machineId, machines, { full }), fits ? 'yes' : 'no', rule, text, place]
    io.stdout.write(`${cells.join('\t')}\n`)
  }
}

const jsonOf = (
  { unit, isSubmitted, situation, lines, machineId, reasons, remedies }: WhyAnswer,
  picture: FleetPicture,
): unknown => ({
  unit,
  isSubmitted,
  situation,
  lines,
  machine: machineId ?? null,
  machines: reasons.map((reason) => ({
    machine: reason.machineId,
    ip: picture.machines.get(reason.machineId)?.primaryIp || null,
    fits: reason.fits,
    rule: reason.rule,
    text: reason.text,
    place: reason.line ?? null,
  })),
  remedies: remedies ?? null,
  states: statesOf(picture, unit).map((state) => ({
    machine: state.machineId,
    load: state.loadState,
    active: state.activeState,
    sub: state.subState,
    reason: state.report?.reason ?? null,
  })),
})
