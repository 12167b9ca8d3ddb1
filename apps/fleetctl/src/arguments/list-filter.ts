/** Filters the rows of a list by name, state and machine: `list-units web-1 'db-*' --state failed --machine m2`. */
import { exitCodes, type Flag, type Invocation, printUsageError } from '@cluster/cli'
import type { MachinesById } from '@cluster/fleet-ops'
import { findMachines, isPattern, nearestNames, parseUnitArguments, unitMatcher } from '@cluster/fleet-ops'
import { err, nearestWords, ok, type Result } from '@cluster/prelude'
import type { Context } from '../context.ts'
import type { machineFilterFlag } from '../flags.ts'

/** The fields of a row that filters apply to. */
export type FilterFields = {
  readonly unit: string
  readonly machineId: string | undefined
  /** The row's states; `--state` matches any of them. */
  readonly states: readonly string[]
}

export type ListFilter<Row> = {
  /** Name of the command, for the `--help` hint in usage errors. */
  readonly command: string
  readonly invocation: Invocation<{ state: Flag<readonly string[]>; machine: typeof machineFilterFlag }>
  readonly machines: MachinesById
  /** Valid values of `--state`, in addition to those that occur in the rows. */
  readonly knownStates: readonly string[]
  readonly look: (row: Row) => FilterFields
  /** Returns the message for a named unit that has no row. */
  readonly missing: (unit: string) => string
}

/**
 * Returns the matching rows, with exit code 1 if a named unit is missing. For an invalid filter, prints the error and
 * returns the exit code as `err`.
 */
export function filterRows<Row>(
  { io }: Pick<Context, 'io'>,
  all: readonly Row[],
  { command, invocation: { args, flags }, machines, knownStates, look, missing }: ListFilter<Row>,
): Result<{ readonly rows: readonly Row[]; readonly exitCode: number }, number> {
  const states = flags.state
  const seen = new Set([...all.flatMap((row) => look(row).states), ...knownStates])
  const unknown = states.find((state) => !seen.has(state))
  if (unknown !== undefined) {
    const wrong = {
      message: `--state is "${unknown}": no unit is ever in it`,
      suggestions: nearestWords(unknown, seen),
    }
    return err(printUsageError(io, wrong, `fleetctl ${command} --help`))
  }
  const here = findMachines(flags.machine, machines)
  if (!here.ok) {
    io.stderr.write(`Cannot list: ${here.error}\n`)
    return err(exitCodes.failed)
  }
  const ids = new Set(here.value.map(({ id }) => id))
  const named = parseUnitArguments(args.filter((arg) => !isPattern(arg)))
  const names = new Set(named.map(({ name }) => name))
  const patterns = args.filter(isPattern).map(unitMatcher)
  const rows = all.filter((row) => {
    const { unit, machineId, states: has } = look(row)
    return (
      (args.length === 0 || names.has(unit) || patterns.some((matches) => matches(unit))) &&
      (ids.size === 0 || ids.has(machineId ?? '')) &&
      (states.length === 0 || states.some((state) => has.includes(state)))
    )
  })
  const units = new Set(all.map((row) => look(row).unit))
  const absent = named.filter(({ name }) => !units.has(name))
  for (const unit of absent) {
    const [near] = nearestNames(unit, [...units])
    io.stderr.write(`${missing(unit.name)}${near === undefined ? '' : `; did you mean ${near}?`}\n`)
  }
  return ok({ rows, exitCode: absent.length > 0 ? exitCodes.failed : exitCodes.done })
}
