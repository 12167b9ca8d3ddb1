/** Runs a command line: from the arguments to an exit code. */

import type { CommandLine } from './command.ts'
import { exitCodes, isInterruption, printError } from './exit.ts'
import type { Flags, FlagValues, ParsedFlags } from './flags.ts'
import { renderCommandHelp, renderHelp } from './help.ts'
import type { Io } from './io.ts'
import { parseCommandLine } from './parse-command-line.ts'
import { printUsageError } from './usage.ts'

/**
 * Runs the command that `argv` names and returns its exit code. An error that the command throws is printed to stderr.
 * An interrupted command returns 130.
 *
 * @param argv without the interpreter and the program
 * @param createContext builds the commands' context from the global flags; called only if a command runs
 */
export async function runCommandLine<Context, Globals extends Flags>(
  line: CommandLine<Context, Globals>,
  argv: readonly string[],
  io: Io,
  createContext: (globals: FlagValues<Globals>, sources: ParsedFlags<Globals>['sources']) => Context,
): Promise<number> {
  const parsed = await parseCommandLine(line, argv, io.env)
  switch (parsed.kind) {
    case 'help':
      io.stdout.write(parsed.command === undefined ? renderHelp(line) : renderCommandHelp(line, parsed.command))
      return exitCodes.done
    case 'version':
      io.stdout.write(`${line.program} version ${line.version}\n`)
      return exitCodes.done
    case 'usage-error': {
      const { command, error } = parsed
      const exitCode = printUsageError(io, error, `${line.program} ${command ? `${command.name} ` : ''}--help`)
      const own = command !== undefined && 'run' in command ? command.usageExitCode : undefined
      return own ?? line.usageExitCode ?? exitCode
    }
    case 'run':
      try {
        return await parsed.command.run(createContext(parsed.globals.values, parsed.globals.sources), parsed.invocation)
      } catch (error) {
        if (isInterruption(error)) return exitCodes.interrupted
        return printError(io, error)
      }
    default:
      return parsed satisfies never
  }
}
