/** Reports what a command did to each unit: as lines while it runs, or as one JSON list at the end. */
import { exitCodes, type Io, type OutputFormat, printJson } from '@cluster/cli'
import type { StartEvent, UnitSelection } from '@cluster/fleet-ops/internal'
import { suggestNames, unknownNameText } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printStderr } from './messages.ts'
import type { MachineLabelCache } from './progress.ts'

/** The result for one unit. The JSON keys are a stable interface. */
type UnitResult = {
  readonly unit: string
  readonly action:
    | 'created'
    | 'replaced'
    | 'changed'
    | 'unchanged'
    | 'restarted'
    | 'reloaded'
    | 'destroyed'
    | 'not-found'
    | 'failed'
  /** `null` for a destroyed unit. */
  readonly targetState: string | null
  /** The last state seen; `null` if it was never read. */
  readonly currentState: string | null
  /** ID of the unit's machine. */
  readonly machine: string | null
  /** Why the command failed for this unit; `null` on success or if unknown. */
  readonly reason: string | null
}

export type UnitResultCollector = Disposable & {
  /** Prints a line of text output; does nothing with `--output json`. */
  readonly line: (text: string) => void
  readonly note: (unit: string, change: Partial<Omit<UnitResult, 'unit'>>) => void
}

const unchanged = { action: 'unchanged', targetState: null, currentState: null, machine: null, reason: null } as const

/** Collects each unit's result. `--output json` prints them on disposal, so a failure gives partial results. */
export function createUnitResultCollector(io: Io, form: OutputFormat): UnitResultCollector {
  const byUnit = new Map<string, UnitResult>()
  return {
    line: (text) => {
      if (form !== 'json') io.stdout.write(`${text}\n`)
    },
    note: (unit, change) => {
      byUnit.set(unit, { unit, ...unchanged, ...byUnit.get(unit), ...change })
    },
    [Symbol.dispose]: () => {
      if (form === 'json') printJson(io, [...byUnit.values()])
    },
  }
}

/** Reports the names that the cluster does not have, and returns the exit code. */
export async function printUnitsNotFound(
  context: FleetContext,
  results: UnitResultCollector,
  { names }: UnitSelection,
): Promise<number> {
  const unknown = [...new Map(names.filter(({ exists }) => !exists).map((each) => [each.name, each])).values()]
  const units = unknown.filter(({ kind }) => kind !== 'application').map(({ name }) => name)
  if (units.length > 0) printStderr(context, `Units not found in registry: ${units.join(' ')}`)
  for (const each of unknown) {
    if (each.kind === 'unit') results.note(each.name, { action: 'not-found' })
    if (each.kind === 'application') printStderr(context, unknownNameText(each))
    printStderr(context, await suggestNames(context, each))
  }
  return unknown.length === 0 ? exitCodes.done : exitCodes.failed
}

/** Prints `Unit NAME STATE on MACHINE`, as the original fleetctl does. */
export async function printUnitState(
  results: UnitResultCollector,
  labels: MachineLabelCache,
  { unit, currentState = '', machineId }: Extract<StartEvent, { kind: 'reached' }>,
): Promise<void> {
  results.note(unit, { currentState, machine: machineId ?? null })
  const isNowhere = machineId === undefined || currentState === 'inactive'
  results.line(`Unit ${unit} ${currentState}${isNowhere ? '' : await labels.onInResult(machineId)}`)
}
