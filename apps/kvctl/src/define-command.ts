/** The error handling that all commands share, and their groups. */
import { type Command, type CommandDeclaration, type CommandGroup, defineCommand, type Flags } from '@cluster/cli'
import { exitCode, type KvctlContext } from './command.ts'

/** Declares a group that prints its help if no subcommand is named, as those of etcdctl do. */
export const defineGroup = <Context>(subcommands: CommandGroup<Context>['subcommands']): CommandGroup<Context> => ({
  defaultSubcommand: 'help',
  subcommands,
})

/** Declares a command whose errors are printed as etcdctl prints them, with its exit codes. */
export const defineKvctlCommand = <F extends Flags = Record<never, never>>(
  declaration: CommandDeclaration<KvctlContext, F>,
): Command<KvctlContext> =>
  defineCommand<KvctlContext, F>({
    ...declaration,
    run: async (context, invocation) => {
      try {
        return await declaration.run(context, invocation)
      } catch (error) {
        // `--total-timeout` also aborts a request, but must not be reported as an interrupt by the user.
        const isInterrupted = context.signal.aborted || (error instanceof Error && error.name === 'AbortError')
        if (isInterrupted) return exitCode.interrupted
        return (await import('./failure.ts')).printFailure(context, error)
      }
    },
  })
