/** Shared code of the `list-…` commands: `--fields`, `--watch`, and unit filters. Source: docs/rules/fleet.md §10.3. */

import {
  type Command,
  exitCodes,
  type Flag,
  type Flags,
  type Invocation,
  listFlag,
  printUsageError,
  stringFlag,
} from '@cluster/cli'
import {
  compileName,
  findMachines,
  type MachinesById,
  parseName,
  resolveNames,
  suggestNames,
  unknownNameText,
} from '@cluster/fleet-ops/internal'
import { nearestWords } from '@cluster/prelude'
import type { CommandContext, FleetContext } from '../context.ts'
import { fullIdsFlag, tableFlags, watchFlag } from '../flags.ts'
import { defineFleetCommand, type FleetCommandDeclaration } from '../fleet-command.ts'
import { printErrorLines, printFailure, printStderr, printUsage, unwrapOrThrow } from '../print/messages.ts'

/** For each column name that `--fields` accepts, the function that formats a row's cell in that column. */
export type ListColumns<Row> = Readonly<Record<string, (row: Row) => string>>

/** Builds the heading and the cells of a table. Duplicate fields are kept. */
export const buildListTable = <Row>(columns: ListColumns<Row>, fields: readonly string[], rows: readonly Row[]) => ({
  heading: fields.map((field) => field.toUpperCase()),
  rows: rows.map((row) => fields.map((field) => columns[field]?.(row) ?? '')),
})

/** Declares a command that prints a list, and prints it again after each change if `--watch` is given. */
export const defineListCommand = <F extends Flags & { fields: Flag<string>; watch: Flag<boolean> }>({
  columns,
  printError = (context, error) => printFailure(context, 'Error retrieving list of units from repository: ', error),
  run,
  ...declaration
}: FleetCommandDeclaration<F> & {
  readonly columns: ListColumns<never>
  readonly printError?: (context: FleetContext, error: unknown) => number
}): Command<CommandContext> =>
  defineFleetCommand<F>({
    ...declaration,
    isEndless: ({ watch }) => watch,
    run: async (context, invocation) => {
      const { fields, watch } = invocation.flags
      const unknown = fields.split(',').find((field) => !Object.hasOwn(columns, field))
      if (unknown !== undefined) {
        const message = fields === '' ? 'Must define output format' : `Invalid key in output format: "${unknown}"`
        // The original fleetctl exits with 1 here. It has no `--watch`, so with that flag exit with 2 (usage error).
        return (watch ? printUsage : printErrorLines)(context, message)
      }
      const list = (each: FleetContext) => run(each, invocation).catch((error: unknown) => printError(each, error))
      return await (watch ? (await import('../watched-list.ts')).watchList(list, context) : list(context))
    },
  })

/** The flags of a list of units, from its default columns and the help of `--fields` and `--state`. */
export const unitListFlags = (defaultFields: string, fieldsHelp: string, stateHelp: string) => ({
  fields: stringFlag({ placeholder: 'LIST', default: defaultFields, help: fieldsHelp }),
  full: fullIdsFlag,
  machine: listFlag({ placeholder: 'MACHINE', help: 'Show only units on this machine' }),
  ...tableFlags,
  state: listFlag({ placeholder: 'STATE', help: stateHelp }),
  watch: watchFlag,
})

type UnitFilter<Row> = {
  /** Name of the command, for the `--help` hint in usage errors. */
  readonly command: string
  readonly machines: MachinesById
  /** Valid values of `--state`, in addition to those that occur in the rows. */
  readonly knownStates: readonly string[]
  /** The row's states; `--state` matches any of them. */
  readonly statesOf: (row: Row) => readonly string[]
  /** Returns the message for a named unit that has no row. */
  readonly missing: (unit: string) => string
}

/**
 * Filters rows by name, state and machine: `list-units web-1 'db-*' --state failed --machine m2`. The exit code is 1 if
 * a named unit is missing. After a usage error, which this function prints, there are no rows.
 */
export async function filterUnitRows<Row extends { readonly name: string; readonly machineId?: string | undefined }>(
  context: FleetContext,
  { args, flags }: Invocation<ReturnType<typeof unitListFlags>>,
  all: readonly Row[],
  { command, machines, knownStates, statesOf, missing }: UnitFilter<Row>,
): Promise<{ readonly rows?: readonly Row[]; readonly exitCode: number }> {
  const seen = new Set([...all.flatMap(statesOf), ...knownStates])
  const unknown = flags.state.find((state) => !seen.has(state))
  if (unknown !== undefined) {
    const error = { message: `--state is "${unknown}": not a unit state`, suggestions: nearestWords(unknown, seen) }
    return { exitCode: printUsageError(context.io, error, `fleetctl ${command} --help`) }
  }
  const ids = new Set(unwrapOrThrow('Cannot list: ', findMachines(flags.machine, machines)).map(({ id }) => id))
  const { names } = await resolveNames(context, args, { includesTemplates: true, includesUnreadable: true })
  // A list shows the instances of a template, however that is spelled.
  const tests = names.map((each) => compileName(each.kind === 'unit' ? { ...each, ...parseName(each.typed) } : each))
  const rows = all.filter(
    (row) =>
      (args.length === 0 || tests.some((matches) => matches(row.name))) &&
      (ids.size === 0 || ids.has(row.machineId ?? '')) &&
      (flags.state.length === 0 || flags.state.some((state) => statesOf(row).includes(state))),
  )
  const absent = names.filter(({ kind, exists }, at) =>
    kind === 'unit' ? !all.some((row) => tests[at]?.(row.name)) : kind === 'application' && !exists,
  )
  for (const each of absent) {
    const hint = each.exists ? undefined : await suggestNames(context, each)
    printStderr(context, each.kind === 'unit' ? missing(each.name) : unknownNameText(each), hint)
  }
  return { rows, exitCode: absent.length > 0 ? exitCodes.failed : exitCodes.done }
}
