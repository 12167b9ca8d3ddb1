/** The wrapper of every command that talks to fleetd: it opens the client, expands Quadlet files, and prints errors. */
import {
  type Command,
  type CommandDeclaration,
  type CommandSummary,
  defineCommand,
  exitCodes,
  type Flags,
  type FlagValues,
  type Invocation,
  type Io,
  printJson,
  runUntilStdoutCloses,
} from '@cluster/cli'
import { isFleetApiError } from '@cluster/fleet-api'
import type { QuadletArguments, QuadletCommandKind } from '@cluster/fleet-ops/internal'
import { quadletSuffix } from '@cluster/fleet-ops/internal'
import { isClusterError } from '@cluster/prelude'
import type { CommandContext, FleetContext } from './context.ts'
import { unitCompletionArgs } from './flags.ts'
import { printFailure, printHint, printSourceProblems, printStderr, refusalsOf } from './print/messages.ts'

export type FleetCommandDeclaration<F extends Flags> = CommandDeclaration<FleetContext, F> & {
  /** Printed before an error that `run` throws: `Error reading the engine: `. */
  readonly errorPrefix?: string | ((invocation: Invocation<F>) => string)
  /** Printed before a refusal in fleetd's own words. Absent: a refusal has the format of the original fleetctl. */
  readonly refusalPrefix?: string
  /** The exit code if the client cannot be opened, or if `run` throws. Default 1. */
  readonly errorExitCode?: number
  /** Which generated units a podman Quadlet file argument expands to. Absent: the command takes no such files. */
  readonly quadlet?: QuadletCommandKind | ((invocation: Invocation<F>) => QuadletCommandKind)
  /** Whether the command runs until it is interrupted or the reader of its output goes away. */
  readonly isEndless?: (flags: FlagValues<F>) => boolean
}

/** Declares a command whose `run` receives a client of fleetd. */
export const defineFleetCommand = <F extends Flags = Record<never, never>>({
  errorPrefix = '',
  refusalPrefix,
  errorExitCode = exitCodes.failed,
  quadlet,
  isEndless = () => false,
  run,
  ...declaration
}: FleetCommandDeclaration<F>): Command<CommandContext> =>
  defineCommand<CommandContext, F>({
    ...declaration,
    run: async (context, given) => {
      const opened = await context.openFleet(context).catch((error: unknown) => printOpenFailure(context, error))
      if (typeof opened === 'number') return errorExitCode
      await using fleet = opened
      const use = typeof quadlet === 'function' ? quadlet(given) : quadlet
      const expanded = await withQuadlet({ ...context, fleet }, use, given).catch(
        (error: unknown) => void printFailure(context, '', error),
      )
      if (expanded === undefined) return exitCodes.failed
      const invocation = { ...given, args: expanded.args }
      const { io, printRefused } = withRefusalsAsJson(context.io, given.flags)
      const runWith = (signal: AbortSignal): Promise<number> =>
        run({ ...context, io, files: expanded.files, fleet, signal }, invocation).catch((error: unknown) => {
          printRefused(error)
          if (refusalPrefix !== undefined && isFleetApiError(error) && error.answer?.status === 409)
            printStderr(context, `${refusalPrefix}${error.answer.message}`)
          else printFailure(context, typeof errorPrefix === 'string' ? errorPrefix : errorPrefix(invocation), error)
          return errorExitCode
        })
      return await (isEndless(given.flags)
        ? runUntilStdoutCloses(context.io, context.signal, runWith)
        : runWith(context.signal))
    },
  })

/** Declares a subcommand of `group` whose `run` receives a client of fleetd. */
export function defineFleetSubcommand<F extends Flags>(
  group: string,
  { name, summary, ...declaration }: CommandSummary & FleetCommandDeclaration<F>,
) {
  const errorPrefix = `Error with "${group} ${name}": `
  return { name, summary, ...defineFleetCommand<F>({ errorPrefix, refusalPrefix: errorPrefix, ...declaration }) }
}

/** Declares a command that changes the units it is given. As in the original, giving none is not an error. */
export const defineUnitsCommand = <F extends Flags>({
  run,
  ...declaration
}: FleetCommandDeclaration<F>): Command<CommandContext> =>
  defineFleetCommand<F>({
    completionsFrom: unitCompletionArgs,
    quadlet: 'act',
    ...declaration,
    run: async (context, invocation) => {
      if (invocation.args.length > 0) return await run(context, invocation)
      printStderr(context, 'No units given')
      return exitCodes.done
    },
  })

/**
 * With `--output json`, `printRefused` prints the result of a command that a refusal has ended, unless the command has
 * written a result to `io` itself. A command that only shows something has no `outcome`, so a wrong name prints nothing.
 */
function withRefusalsAsJson(io: Io, flags: Readonly<Record<string, unknown>>) {
  if (flags['output'] !== 'json') return { io, printRefused: (): void => undefined }
  const changesCluster = 'dryRun' in flags
  let hasResult = false
  const write = (text: string): void => {
    hasResult ||= text !== ''
    io.stdout.write(text)
  }
  const printRefused = (error: unknown): void => {
    const refusals = refusalsOf(error)
    if (hasResult || refusals === undefined) return
    if (changesCluster || refusals.length > 0) printJson(io, { outcome: 'refused', refusals })
  }
  return { io: { ...io, stdout: { ...io.stdout, write } }, printRefused }
}

function printOpenFailure(context: CommandContext, error: unknown): number {
  const prefix = 'Unable to initialize client: '
  if (!isClusterError(error, 'fleet-api/invalid-endpoint')) return printFailure(context, prefix, error)
  // For an invalid endpoint the original prints a single line, so the hint goes only to a terminal.
  printStderr(context, `${prefix}${error.message}`)
  printHint(context, error.hint)
  return exitCodes.failed
}

/** Replaces Quadlet arguments by their units. Prints any problems, and returns `undefined` if one is an error. */
async function withQuadlet(
  { io, files, fleet, signal }: FleetContext,
  use: QuadletCommandKind | undefined,
  { args }: Invocation,
): Promise<Omit<QuadletArguments, 'problems'> | undefined> {
  if (use === undefined || !args.some((arg) => quadletSuffix.test(arg))) return { args, files }
  const cluster = new Map((await fleet.listUnits(signal)).map((unit) => [unit.name, unit.options]))
  const applications = await fleet.listApplications(signal)
  const owners = new Map(applications.flatMap(({ name, groups }) => groups.map((group) => [group.name, name] as const)))
  const { expandQuadletArguments } = await import('./files/quadlet-files.ts')
  const found = await expandQuadletArguments(args, files, use, { cluster, owners })
  printSourceProblems({ io }, found.problems)
  return found.problems.some(({ severity }) => severity === 'error') ? undefined : found
}
