/** The frame of every command that talks to fleetd: it opens the client, expands Quadlet files, and handles `--watch`. */
import {
  type Command,
  type CommandDeclaration,
  defineCommand,
  type Flags,
  type FlagValues,
  type Invocation,
  untilReaderGone,
} from '@cluster/cli'
import { isQuadletArgument } from '@cluster/fleet-ops'
import { isClusterError } from '@cluster/prelude'
import type { Context, FleetContext } from './context.ts'
import type { QuadletArguments, QuadletUse } from './files/quadlet-files.ts'
import type { watchFlag } from './flags.ts'
import { printFailure } from './print/failure.ts'
import { hint } from './print/log.ts'

type FleetCommandDeclaration<F extends Flags> = CommandDeclaration<FleetContext, F> & {
  /** How the command uses the units of Quadlet files among its arguments. If absent, it takes no such files. */
  readonly quadlet?: QuadletUse
  /** Whether the command runs until it is interrupted or the reader of its output goes away. */
  readonly isEndless?: (flags: FlagValues<F>) => boolean
}

/** Declares a command whose `run` receives a client of fleetd. */
export const fleetCommand = <F extends Flags = Record<never, never>>({
  quadlet,
  isEndless = () => false,
  run,
  ...declaration
}: FleetCommandDeclaration<F>): Command<Context> =>
  defineCommand<Context, F>({
    ...declaration,
    run: async (context, invocation) => {
      let opened: Awaited<ReturnType<Context['openFleet']>>
      try {
        opened = await context.openFleet(context)
      } catch (error) {
        // For an invalid endpoint the original prints a single line, so the hint goes only to a terminal.
        if (!isClusterError(error, 'fleet-api/invalid-endpoint')) {
          return printFailure(context, 'Unable to initialize client: ', error)
        }
        context.io.stderr.write(`Unable to initialize client: ${error.message}\n`)
        hint(context, error.hint ?? '')
        return 1
      }
      await using fleet = opened
      const given = await withQuadlet({ ...context, fleet }, quadlet, invocation).catch(
        (error: unknown) => void printFailure(context, '', error),
      )
      if (given === undefined) return 1
      const { args, files } = given
      if (!isEndless(invocation.flags)) return await run({ ...context, files, fleet }, { ...invocation, args })
      return await untilReaderGone(context.io, context.signal, (signal) =>
        run({ ...context, files, fleet, signal }, { ...invocation, args }),
      )
    },
  })

/** Declares a command that prints a list, and prints it again after each change if `--watch` is given. */
export const listCommand = <F extends Flags & { watch: typeof watchFlag }>({
  run,
  ...declaration
}: FleetCommandDeclaration<F>): Command<Context> =>
  fleetCommand<F>({
    ...declaration,
    isEndless: ({ watch }) => watch,
    run: async (context, invocation) =>
      invocation.flags.watch
        ? (await import('./watched-list.ts')).watch((each) => run(each, invocation), context)
        : run(context, invocation),
  })

/** Replaces Quadlet arguments by their units. Prints any problems, and returns `undefined` if one is an error. */
async function withQuadlet(
  { io, files, fleet, signal }: FleetContext,
  use: QuadletUse | undefined,
  { args }: Invocation,
): Promise<Pick<QuadletArguments, 'args' | 'files'> | undefined> {
  if (use === undefined || !args.some(isQuadletArgument)) return { args, files }
  const cluster = new Map((await fleet.listUnits(signal)).map((unit) => [unit.name, unit.options]))
  const found = await (await import('./files/quadlet-files.ts')).unitsForQuadlet(args, files, use, cluster)
  for (const { path, line, severity, message, remedy } of found.problems) {
    if (severity === 'error' || use !== 'act')
      io.stderr.write(`${path}:${line}: ${severity}: ${message}\n  ${remedy}\n`)
  }
  return found.problems.some(({ severity }) => severity === 'error') ? undefined : found
}
