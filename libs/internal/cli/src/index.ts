/**
 * Typed flags and commands, declared once: parsing, help and completion follow from the declaration. Start with
 * `defineCommand` and `runCommandLine`. Also provides output streams as values, tables, JSON, exit codes, progress and colour.
 * @packageDocumentation
 */
export {
  type Command,
  type CommandDeclaration,
  type CommandEntry,
  type CommandGroup,
  type CommandLine,
  type CommandSummary,
  defineCommand,
  type Example,
  type Invocation,
} from './command.ts'
export { completionCommand, completionShells, renderCompletion } from './completion.ts'
export { type ConfirmationFlags, confirm, confirmationFlags, type Preview } from './confirm.ts'
export { parseDuration, renderDuration } from './duration.ts'
export { exitCodes, isInterruption } from './exit.ts'
export {
  booleanFlag,
  choiceFlag,
  defineFlag,
  durationFlag,
  type FlagOptions,
  integerFlag,
  listFlag,
  numberFlag,
  repeatedFlag,
  stringFlag,
} from './flag-types.ts'
export type { Flag, Flags, FlagValues, ParsedFlags } from './flags.ts'
export { createProcessIo, type Io, memoryIo } from './io.ts'
export { type OutputFormat, outputFlag, printJson, printTable, renderLines, type Table } from './output.ts'
export { type Progress, startProgress } from './progress.ts'
export { readLine } from './read-line.ts'
export { readPassword } from './read-password.ts'
export { runCommandLine } from './run.ts'
export { createTerminalColors, type TerminalColors } from './terminal.ts'
export { wrapText } from './wrap-text.ts'

// Building blocks for daemons, for programs that imitate another program's command line, and for manual pages.

export { builtInFlags, createInvocation, type LoadedCommand, loadAllCommands, loadCommand } from './command.ts'
export { printError } from './exit.ts'
export { toFlagParseResult } from './flag-types.ts'
export {
  accumulateFlag,
  describeFlagSource,
  type FlagSetting,
  type FlagSource,
  flagEnvVariableName,
  flagName,
  withFlagDefaults,
} from './flags.ts'
export { alignColumns, flagHelpRows, renderCommandHelp } from './help.ts'
export { runUntilStdoutCloses } from './io.ts'
export { parseCommandLine } from './parse-command-line.ts'
export { describeFlagError, type FlagDialect, type FlagError, parseFlags } from './parse-flags.ts'
export { gnuSyntax, goSyntax, scanArguments } from './scan.ts'
export { renderTable } from './table.ts'
export { printUsageError, type UsageError } from './usage.ts'
