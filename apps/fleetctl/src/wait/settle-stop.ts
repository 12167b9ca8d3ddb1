/** Waiting until units have ended where they ran, and telling what came of it. Source: docs/rules/fleet.md §10.3. */

import { exitCodes } from '@cluster/cli'
import { triggersOf } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import type { Results } from '../print/results.ts'
import { reasonLines, reasonOf } from '../print/unit-reason.ts'
import { askWhy, isWaiting } from './nowhere.ts'
import { type ExpectedStop, isActive, judgeStop, type StopOutcome } from './outcome.ts'
import type { StateReport } from './settle.ts'
import { attemptMs, type Sighting, timeoutOf, waitForUnits } from './wait.ts'

export type StoppingUnit = ExpectedStop & { readonly name: string }

export type StopOptions = {
  readonly verb: 'stop' | 'unload'
  /** The same in the past tense. */
  readonly past: string
  readonly attempts: number
  readonly results: Results
  readonly report: StateReport
}

/** A machine that has just been given a unit needs a moment to say something of it. */
const lossMs = 1000

/** Tells of each unit as soon as it is clear what came of its stop. Gives the exit code. */
export async function settleStop(
  context: FleetContext,
  units: readonly StoppingUnit[],
  options: StopOptions,
): Promise<number> {
  const { io } = context
  const { past, attempts, results, report } = options
  const byName = new Map(units.map((unit) => [unit.name, unit]))
  const seen = new Map<string, Sighting>()
  const whys = new Map(units.map(({ name }) => [name, askWhy(context, name, lossMs)]))
  const lostWith = async (name: string, { unit, states }: Sighting, elapsedMs: number) => {
    if (unit?.machineId === undefined || states.length > 0) return undefined
    return isWaiting(await whys.get(name)?.(elapsedMs))
      ? { kind: 'lost' as const, machineId: unit.machineId }
      : undefined
  }
  const outcomes = await waitForUnits(context, {
    names: [...byName.keys()],
    forWhat: 'to stop',
    judge: async (name, sighting, elapsedMs) => {
      seen.set(name, sighting)
      const unit = byName.get(name)
      const outcome = unit && (judgeStop(unit, sighting, elapsedMs) ?? (await lostWith(name, sighting, elapsedMs)))
      if (outcome?.kind === 'stopped' && unit?.isGlobal === false) await report.print(name, sighting)
      if (outcome?.kind === 'failed') await tellFailure(context, name, outcome, options)
      if (outcome?.kind === 'lost') {
        const place = await report.places([outcome.machineId])
        results.note(name, { action: 'failed', reason: 'its machine is lost' })
        io.stderr.write(
          `${name} cannot be ${past}${place}: that machine is lost. It will be ${past} if the machine returns\n`,
        )
      }
      return outcome
    },
    ...timeoutOf(attempts),
  })
  const named = (kind: StopOutcome['kind'] | undefined): readonly string[] =>
    [...outcomes].flatMap(([name, outcome]) => (outcome?.kind === kind ? [name] : []))
  const [stopped, late] = [named('stopped'), named(undefined)]
  if (options.verb === 'stop') await warnOfTriggers(context, [...stopped, ...named('failed')])
  if (stopped.length > 0) io.stderr.write(`Successfully ${past} units [${stopped.join(' ')}].\n`)
  for (const name of late) {
    const state = seen.get(name)?.states.find(isActive)
    const place = state === undefined ? '' : await report.places([state.machineId])
    const reason = state === undefined ? 'fleet has not taken it in yet' : reasonOf(state).text
    results.note(name, { action: 'failed', reason })
    io.stderr.write(
      `${name} is still not ${past}${place} after ${(attempts * attemptMs) / 1000} s; fleet keeps trying: ${reason}\n`,
    )
  }
  return late.length + named('failed').length + named('lost').length === 0 ? exitCodes.done : exitCodes.failed
}

async function tellFailure(
  { io }: FleetContext,
  name: string,
  { states }: Extract<StopOutcome, { kind: 'failed' }>,
  { past, results, report }: StopOptions,
): Promise<void> {
  const [first] = states
  results.note(name, { action: 'failed', reason: first === undefined ? null : reasonOf(first).text })
  const cell = await report.cells(states.map(({ machineId }) => machineId))
  const lines = reasonLines(`${name} was not ${past}`, states, { cell })
  io.stderr.write(lines.map((line) => `${line}\n`).join(''))
}

/** As systemctl does: a service that its socket or timer starts again is not gone for good. */
async function warnOfTriggers({ io, fleet, signal }: FleetContext, names: readonly string[]): Promise<void> {
  const triggered = names.filter((name) => /\.(service|mount)$/.test(name))
  if (triggered.length === 0) return
  const units = await fleet.listUnits(signal)
  for (const name of triggered) {
    const triggers = triggersOf(name, units)
    if (triggers.length > 0) io.stderr.write(`${name} can be started again by ${triggers.join(', ')}\n`)
  }
}
