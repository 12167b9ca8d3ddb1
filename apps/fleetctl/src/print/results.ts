/** What a command did to each unit: lines as it happens, or one JSON list at the end. */
import { exitCodes, type Io, type OutputForm, printJson } from '@cluster/cli'
import { didYouMean, type ResolvedUnits, type StartEvent } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { printLines } from './log.ts'
import type { MachineLabels } from './progress.ts'

/** What was done with a unit, so far. The keys are API. */
export type UnitResult = {
  readonly unit: string
  readonly action: 'created' | 'replaced' | 'changed' | 'unchanged' | 'restarted' | 'destroyed' | 'not-found' | 'failed'
  /** What was asked for; `null` for a destroyed unit. */
  readonly targetState: string | null
  /** The last state seen; `null` when it was not looked at. */
  readonly currentState: string | null
  /** ID of the machine that has it. */
  readonly machine: string | null
  /** Why it is not as it was asked to be; `null` when it is, or nothing is known. */
  readonly reason: string | null
}

export type Results = {
  /** A line of the original's output; kept back when the answer is JSON. */
  readonly line: (text: string) => void
  readonly note: (unit: string, change: Partial<Omit<UnitResult, 'unit'>>) => void
  /** Prints the list when the answer is JSON. Call it once, also after a failure: it tells what was done. */
  readonly end: () => void
}

export function collectResults(io: Io, form: OutputForm): Results {
  const byUnit = new Map<string, UnitResult>()
  return {
    line: (text) => {
      if (form !== 'json') io.stdout.write(`${text}\n`)
    },
    note: (unit, change) => {
      const before = byUnit.get(unit) ?? {
        unit,
        action: 'unchanged',
        targetState: null,
        currentState: null,
        machine: null,
        reason: null,
      }
      byUnit.set(unit, { ...before, ...change })
    },
    end: () => {
      if (form === 'json') printJson(io, [...byUnit.values()])
    },
  }
}

/** Reports the named units and patterns that the cluster does not have, and returns the exit code. */
export async function printNotFound(
  context: FleetContext,
  results: Results,
  { units, unmatched }: ResolvedUnits,
  found: ReadonlyMap<string, unknown>,
): Promise<number> {
  const missing = units.filter(({ name }) => !found.has(name))
  for (const { name } of missing) results.note(name, { action: 'not-found' })
  const names = [...missing.map(({ name }) => name), ...unmatched]
  if (names.length === 0) return exitCodes.done
  printLines(context, [`Units not found in registry: ${names.join(' ')}`])
  for (const unit of missing) printLines(context, [await didYouMean(context, unit)])
  return exitCodes.failed
}

/** Prints the original's `Unit NAME STATE on MACHINE`. */
export async function printReached(
  results: Results,
  labels: MachineLabels,
  { unit, currentState = '', machineId }: Extract<StartEvent, { kind: 'reached' }>,
): Promise<void> {
  results.note(unit, { currentState, machine: machineId ?? null })
  const isNowhere = machineId === undefined || currentState === 'inactive'
  results.line(`Unit ${unit} ${currentState}${isNowhere ? '' : await labels.on([machineId])}`)
}
