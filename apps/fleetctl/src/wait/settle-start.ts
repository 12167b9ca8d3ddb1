/**
 * Waiting until machines are done with what they were told to start, and telling what came of it. The lines on stdout are
 * the original's, and so are the errors where a machine is one of the original's: docs/rules/fleet.md §10.3.
 */

import type { FleetUnitState } from '@cluster/fleet-api'
import type { UnitSource } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { hint } from '../print/log.ts'
import type { Results } from '../print/results.ts'
import { reasonLines, reasonOf } from '../print/unit-reason.ts'
import { tellNowhere } from './nowhere.ts'
import { runsAsBefore } from './outcome.ts'
import type { StateReport } from './settle.ts'
import { judgeStart, type StartEnd, type Started, type StartingUnit, type StartJudgeOptions } from './start-judge.ts'
import { attemptMs, type Sighting, timeoutOf, waitForUnits } from './wait.ts'

export type SettlingUnit = StartingUnit & { readonly source: UnitSource }

export type SettleOptions = Pick<StartJudgeOptions, 'targetState' | 'attempts'> & {
  readonly results: Results
  readonly report: StateReport
}

/** Tells of each unit as soon as it is clear what came of its start. Gives the exit code. */
export async function settleStart(
  context: FleetContext,
  units: readonly SettlingUnit[],
  options: SettleOptions,
): Promise<number> {
  const { targetState, attempts, report } = options
  const together = units.map(({ name }) => name)
  const waited = new Map(
    units.map((unit) => {
      // What is started again has been launched all the time: its line is for when it is up.
      const onReached = unit.order === undefined ? (seen: Sighting) => report.print(unit.name, seen) : async () => {}
      return [
        unit.name,
        { unit, judge: judgeStart(context, unit, { targetState, attempts, together, onReached }) },
      ] as const
    }),
  )
  const seen = new Map<string, Sighting>()
  const failed: FleetUnitState[] = []
  let exitCode = 0
  const outcomes = await waitForUnits(context, {
    names: [...waited.keys()],
    forWhat: targetState === 'loaded' ? 'to be loaded' : 'to start',
    judge: async (name, sighting, elapsedMs) => {
      seen.set(name, sighting)
      const found = waited.get(name)
      const started = await found?.judge(sighting, elapsedMs)
      if (found === undefined || started === undefined) return undefined
      if (!(await tell(context, found.unit, started, sighting, options))) exitCode = 1
      if (started.kind === 'over') {
        for (const { state, outcome } of started.ends) {
          if (outcome.kind === 'failed' && state.report === undefined) failed.push(state)
        }
      }
      return started
    },
    ...timeoutOf(attempts),
  })
  const late = [...outcomes].flatMap(([name, outcome]) => (outcome === undefined ? [name] : []))
  const launched = tellLate(context, late, seen, options)
  tellOriginalFailures(context, [...failed, ...launched], attempts)
  return late.length > 0 ? 1 : exitCode
}

/** @returns whether all is well */
async function tell(
  context: FleetContext,
  { name, isGlobal, order, source }: SettlingUnit,
  started: Started,
  sighting: Sighting,
  { targetState, results, report }: SettleOptions,
): Promise<boolean> {
  const { io } = context
  const say = (lines: readonly string[]): void => io.stderr.write(lines.map((line) => `${line}\n`).join(''))
  switch (started.kind) {
    case 'unknown':
      return true
    case 'withdrawn':
      say([`${name} is no longer to be ${targetState}: somebody else has stopped or destroyed it`])
      results.note(name, { action: 'failed', reason: 'stopped or destroyed by somebody else' })
      return false
    case 'nowhere': {
      results.note(name, { reason: started.said.lines[0] ?? null })
      await tellNowhere(context, started.said, source)
      // A global unit is where it should be: on all machines that fit, of which there is none.
      if (isGlobal) return true
      say([`It starts as soon as a machine can run it; to withdraw it: fleetctl unload ${name}`])
      return false
    }
    case 'over':
      break
    default:
      return started satisfies never
  }
  const of = (kind: StartEnd['outcome']['kind']) =>
    started.ends.flatMap(({ state, outcome }): readonly FleetUnitState[] => {
      if (outcome.kind !== kind || state.report === undefined) return []
      const { reason = state.report.reason } = outcome.kind === 'failed' ? outcome : {}
      return [reason === undefined ? state : { ...state, report: { ...state.report, reason } }]
    })
  const style = { cell: await report.cells(started.ends.map(({ state }) => state.machineId)), source }
  const [failed, skipped, ended] = [of('failed'), of('skipped'), of('ended')]
  const [first] = failed
  if (first !== undefined) results.note(name, { action: 'failed', reason: reasonOf(first).text })
  else if (order !== undefined && !isGlobal) await report.print(name, sighting)
  const former = failed.filter(runsAsBefore)
  say(reasonLines(`${name} runs as before`, former, style))
  say(
    reasonLines(
      `${name} failed`,
      failed.filter((state) => !former.includes(state)),
      style,
    ),
  )
  const remarked = ended.filter((state) => state.report?.reason !== undefined)
  say(reasonLines(name, [...skipped, ...remarked], style))
  for (const state of ended) {
    if (!remarked.includes(state))
      say([`${name} is done: it ran on ${style.cell(state.machineId)} and ended with success`])
  }
  return !started.ends.some(({ outcome }) => outcome.kind === 'failed')
}

/** In the original's words, which are for units that it has launched. */
function tellOriginalFailures(context: FleetContext, states: readonly FleetUnitState[], attempts: number): void {
  const [first] = states
  if (first === undefined) return
  const seconds = (Math.max(1, attempts) * attemptMs) / 1000
  const error = ({ name }: FleetUnitState): string =>
    `Failed to find an active unit ${name} within ${seconds}s, err: Failed to fetch states within ${seconds}s`
  for (const state of states) context.io.stderr.write(`Error waiting for units: ${error(state)}\n`)
  context.io.stderr.write(`Error waiting for systemd unit states, err: ${error(first)}\n`)
  for (const state of states) {
    const { name } = state
    hint(context, `${name}: ${reasonOf(state).text}; see "fleetctl status ${name}" and "fleetctl journal ${name}"`)
  }
}

/**
 * The time of `--block-attempts` is over: tells what a machine reports, else has the original's words.
 *
 * @returns what original machines say of units that they have launched
 */
function tellLate(
  context: FleetContext,
  names: readonly string[],
  seen: ReadonlyMap<string, Sighting>,
  { targetState, attempts, results }: SettleOptions,
): readonly FleetUnitState[] {
  const untold: string[] = []
  const launched: FleetUnitState[] = []
  const isUp = targetState === 'launched' ? 'up' : 'loaded'
  for (const name of names) {
    const { unit, states = [] } = seen.get(name) ?? {}
    const state = states.find(({ machineId }) => machineId === unit?.machineId) ?? states[0]
    const reason = state === undefined ? 'no machine has it yet' : reasonOf(state).text
    results.note(name, { action: 'failed', reason })
    if (state?.report !== undefined) {
      const seconds = (attempts * attemptMs) / 1000
      context.io.stderr.write(`${name} is not ${isUp} after ${seconds} s; its machine keeps trying: ${reason}\n`)
    } else if (state !== undefined && unit?.currentState === 'launched') launched.push(state)
    else untold.push(name)
  }
  const [first] = untold
  if (first === undefined) return launched
  const error = (name: string): string => `timed out waiting for unit ${name} to report state ${targetState}`
  for (const name of untold) context.io.stderr.write(`Error waiting for units: ${error(name)}\n`)
  context.io.stderr.write(`Error waiting for unit states, exit status: ${error(first)}\n`)
  hint(context, `"fleetctl why ${first}" shows the reason; your request stands`)
  return launched
}
