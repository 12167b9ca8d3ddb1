/**
 * What stop and unload have in common. They act on what is wanted of a unit and on what runs, and go on with the others
 * when one cannot be told (docs/rules/fleet.md trap 23). Source: docs/rules/fleet.md §10.3.
 */

import { exitCodes, type Invocation, outputForm } from '@cluster/cli'
import type { FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import { isGlobal } from '@cluster/fleet-ops'
import { match } from 'ts-pattern'
import { findStates, findUnits, type NamedUnits, tellNotFound, unitsNamed } from '../arguments/lookup.ts'
import type { FleetContext } from '../context.ts'
import { failureOf, printFailure } from '../print/failure.ts'
import { collectResults, type Results } from '../print/results.ts'
import { isActive } from '../wait/outcome.ts'
import { createStateReport, interruptible } from '../wait/settle.ts'
import { type StoppingUnit, settleStop } from '../wait/settle-stop.ts'

export type Deactivation = {
  readonly verb: 'stop' | 'unload'
  /** The same in the past tense. */
  readonly past: string
  readonly targetState: 'inactive' | 'loaded'
}

export async function runDeactivation(
  context: FleetContext,
  { args, flags }: Invocation,
  kind: Deactivation,
): Promise<number> {
  const { io, fleet, signal } = context
  const { verb, past, targetState } = kind
  if (args.length === 0) {
    io.stderr.write('No units given\n')
    return exitCodes.done
  }
  let named: NamedUnits
  let known: ReadonlyMap<string, FleetUnit>
  let states: readonly FleetUnitState[]
  try {
    named = await unitsNamed(context, args)
    const names = named.units.map(({ name }) => name)
    const found = await Promise.all([findUnits(fleet, names, signal), findStates(fleet, names, signal)])
    known = found[0]
    states = found[1]
  } catch (error) {
    return printFailure(context, '', error)
  }
  const results = collectResults(io, outputForm(flags.text('output')))
  const missing = named.units.filter(({ name }) => !known.has(name))
  for (const { name } of missing) results.note(name, { action: 'not-found' })
  try {
    let exitCode = await tellNotFound(context, missing, named.unmatched)
    const stopping: StoppingUnit[] = []
    for (const { name } of named.units) {
      const unit = known.get(name)
      if (unit === undefined) continue
      const before = states.filter((state) => state.name === name)
      const told = await tell(context, unit, before, kind, results, named.byPattern.has(name))
      if (told === 'failed') exitCode = exitCodes.failed
      else if (told !== 'nothing') stopping.push(told)
    }
    if (stopping.length === 0) return exitCode
    if (flags.boolean('no-block')) {
      for (const { name, isGlobal: global } of stopping) if (!global) results.line(`Triggered unit ${name} ${verb}`)
      return exitCode
    }
    const intent = `${stopping.map(({ name }) => name).join(' ')} is to be ${targetState}; fleet keeps trying`
    const options = {
      verb,
      past,
      attempts: flags.number('block-attempts'),
      report: createStateReport(context, results),
    }
    const settled = await interruptible(context, intent, () => settleStop(context, stopping, { ...options, results }))
    return settled || exitCode
  } finally {
    results.end()
  }
}

type Step =
  | { readonly kind: 'retarget' }
  /** It runs though it is not wanted to: a socket, a timer or a person has started it. */
  | { readonly kind: 'order' }
  /** It is on its way. */
  | { readonly kind: 'wait' }
  /** It is as it should be. */
  | { readonly kind: 'nothing' }
  | { readonly kind: 'refused' }

function planStep(
  { name, options, targetState: wanted = 'inactive' }: FleetUnit,
  states: readonly FleetUnitState[],
  { verb, targetState }: Deactivation,
): Step {
  if (wanted !== targetState && wanted !== 'inactive') return { kind: 'retarget' }
  // What runs without being wanted to is known of machines that report: an original one publishes late.
  const runs = states.some((state) => state.report !== undefined && isActive(state))
  return match({ verb, wanted, runs, isGlobal: isGlobal(name, options) })
    .returnType<Step>()
    .with({ verb: 'stop', wanted: 'loaded', runs: true }, () => ({ kind: 'order' }))
    .with({ runs: true }, () => ({ kind: 'wait' }))
    .with({ verb: 'stop', wanted: 'inactive', isGlobal: false }, () => ({ kind: 'refused' }))
    .otherwise(() => ({ kind: 'nothing' }))
}

/** Has one unit stopped. Gives what is to be waited for. */
async function tell(
  { io, fleet, signal }: FleetContext,
  unit: FleetUnit,
  before: readonly FleetUnitState[],
  kind: Deactivation,
  results: Results,
  /** Of many that a pattern stands for, those that need nothing done are passed over. */
  isOneOfMany: boolean,
): Promise<StoppingUnit | 'nothing' | 'failed'> {
  const { verb, targetState } = kind
  const { name, targetState: wanted = 'inactive', currentState, machineId } = unit
  const global = isGlobal(name, unit.options)
  const stopping: StoppingUnit = { name, isGlobal: global, before, targetState }
  const step = planStep(unit, before, kind)
  results.note(name, { targetState: wanted, currentState: currentState ?? null, machine: machineId ?? null })
  const fail = (lines: readonly string[]): 'failed' => {
    io.stderr.write(lines.map((line) => `${line}\n`).join(''))
    results.note(name, { action: 'failed', reason: lines[0] ?? null })
    return 'failed'
  }
  try {
    switch (step.kind) {
      case 'refused':
        return isOneOfMany ? 'nothing' : fail([`Unable to stop unit ${name} in state inactive`])
      case 'nothing':
        if (global) results.line(`Triggered global unit ${name} ${verb}`)
        else if (!isOneOfMany) io.stderr.write(`${name} ${verb === 'stop' ? 'does not run' : 'is on no machine'}\n`)
        return 'nothing'
      case 'retarget':
        await fleet.putUnit(name, { targetState }, signal)
        if (global) results.line(`Triggered global unit ${name} ${verb}`)
        results.note(name, { action: 'changed', targetState })
        return stopping
      case 'order': {
        const order = await fleet.order(name, { kind: 'stop' }, signal)
        if (order === 'unsupported') return fail([`Unable to stop unit ${name}: fleet did not start it`])
        results.note(name, { action: 'changed' })
        return { ...stopping, order }
      }
      case 'wait':
        return { ...stopping, targetState: wanted === 'inactive' ? 'inactive' : targetState }
      default:
        return step satisfies never
    }
  } catch (error) {
    const { message, more } = failureOf(error)
    return fail([`Unable to ${verb} unit ${name}: ${message}`, ...more])
  }
}
