/** Finds the command that the arguments name, loads it, and parses the flags. */

import { nearestWords } from '@cluster/prelude'
import {
  aliasesBelow,
  builtInFlags,
  type Command,
  type CommandGroup,
  type CommandLine,
  type CommandLineDialect,
  type CommandSummary,
  createInvocation,
  type Invocation,
  type LoadedCommand,
  listSubcommands,
  loadCommand,
  visibleCommands,
} from './command.ts'
import { type Flags, flagEnvVariableName, type ParsedFlags } from './flags.ts'
import type { Io } from './io.ts'
import {
  collectFlagOccurrences,
  convertFlagValues,
  describeFlagError,
  type FlagOccurrence,
  findFlag,
} from './parse-flags.ts'
import { gnuSyntax, scanArguments } from './scan.ts'
import type { UsageError } from './usage.ts'

/** The action that a command line asks for. */
export type ParsedCommandLine<Context, Globals extends Flags> =
  | {
      readonly kind: 'run'
      readonly command: CommandSummary & Command<Context>
      readonly invocation: Invocation<Flags>
      readonly globals: ParsedFlags<Globals>
    }
  | { readonly kind: 'help'; readonly command?: LoadedCommand<Context> | undefined }
  | { readonly kind: 'version' }
  | { readonly kind: 'usage-error'; readonly error: UsageError; readonly command?: LoadedCommand<Context> | undefined }

const defaultDialect: CommandLineDialect = { ...gnuSyntax, abbreviations: true, helpCommands: ['help'] }

/**
 * Parses a command line without running anything. Without a command, the result is a request for help.
 *
 * @param argv without the interpreter and the program
 */
export async function parseCommandLine<Context, Globals extends Flags>(
  line: CommandLine<Context, Globals>,
  argv: readonly string[],
  env: Io['env'] = {},
): Promise<ParsedCommandLine<Context, Globals>> {
  if (argv[0] === '-v' || argv[0] === '--version') return { kind: 'version' }
  const { dialect = defaultDialect } = line
  const { command: named, rest, isHelp, error: unknown } = await resolveCommand(line, argv, dialect)
  if (unknown !== undefined) return { kind: 'usage-error', error: unknown, command: named }
  const command = named !== undefined && 'subcommands' in named ? defaultSubcommandOf(named) : named
  const usageError = (error: UsageError) => ({ kind: 'usage-error', error, command: named }) as const

  const ownFlags = command?.flags ?? {}
  const collected = collectFlagOccurrences({ ...builtInFlags, ...line.flags, ...ownFlags }, rest, dialect, command)
  if (!collected.ok) return usageError(describeFlagError(collected.error))
  const { occurrences, args } = collected.value
  if (isHelp && args[0] !== undefined) return usageError(surplusOperand('help', args[0]))
  const isOn = (flag: string): boolean => occurrences.findLast(({ key }) => key === flag)?.text === 'true'
  if (isHelp || isOn('help')) return { kind: 'help', command: named }
  if (isOn('version')) return { kind: 'version' }

  // A command's own flag shadows a global flag of the same name.
  const unshadowed = [...fromEnvironment(line, occurrences, env), ...occurrences].filter(
    ({ key }) => !(key in ownFlags),
  )
  const globals = convertFlagValues(line.flags, unshadowed, dialect)
  if (!globals.ok) return usageError(describeFlagError(globals.error))
  if (command === undefined) {
    if (named === undefined || !('subcommands' in named) || named.defaultSubcommand === 'help') {
      return { kind: 'help', command: named }
    }
    const names = listSubcommands(named, line.aliases).map(({ name }) => name)
    return usageError({ message: `${named.name} needs a command: ${names.join(', ')}` })
  }
  const own = convertFlagValues(ownFlags, occurrences, dialect)
  if (!own.ok) return usageError(describeFlagError(own.error))
  const surplus = args[command.argsMax ?? args.length]
  if (surplus !== undefined) return usageError(surplusOperand(command.name, surplus))
  return {
    kind: 'run',
    command,
    invocation: createInvocation(ownFlags, { ...own.value, args }),
    globals: globals.value,
  }
}

type Resolved<Context> = {
  readonly command?: LoadedCommand<Context> | undefined
  /** The arguments without the command's name and without `help`. */
  readonly rest: readonly string[]
  readonly isHelp: boolean
  readonly error?: UsageError
}

async function resolveCommand<Context>(
  line: CommandLine<Context>,
  argv: readonly string[],
  dialect: CommandLineDialect,
): Promise<Resolved<Context>> {
  const globals = { ...builtInFlags, ...line.flags }
  let rest = argv
  let isHelp = false
  const findOperand = async (loadCandidates: () => Promise<readonly Flags[]>): Promise<number> => {
    // A flag before the name may be the command's own, and only its declaration says whether it takes a value.
    // Loading every command is slow, so that happens only when such a flag is present.
    const { index, followsUnknownFlag } = firstOperand(rest, [globals], dialect)
    return followsUnknownFlag ? firstOperand(rest, [globals, ...(await loadCandidates())], dialect).index : index
  }
  /** Removes the next operand that is not `help` from the arguments, and returns it. */
  const takeName = async (loadCandidates: () => Promise<readonly Flags[]>): Promise<string | undefined> => {
    for (;;) {
      const index = await findOperand(loadCandidates)
      const name = rest[index]
      rest = rest.toSpliced(index, 1)
      if (name === undefined || !dialect.helpCommands.includes(name)) return name
      isHelp = true
    }
  }

  const loadAllFlags = async () => (await Promise.all(line.commands.map(loadCommand))).flatMap(flagSetsOf)
  const typed = await takeName(loadAllFlags)
  if (typed === undefined) return { rest, isHelp }
  const aliases = new Map(Object.entries(line.aliases ?? {}))
  const next = aliasesBelow(typed, line.aliases).length === 0 ? -1 : await findOperand(loadAllFlags)
  const ofTwoWords = aliases.get(`${typed} ${rest[next]}`)
  const [name = typed, ...below] = (ofTwoWords ?? aliases.get(typed))?.split(' ') ?? []
  rest = [...below, ...(ofTwoWords === undefined ? rest : rest.toSpliced(next, 1))]
  const entry =
    line.commands.find((one) => one.name === name) ??
    byPrefix(dialect.abbreviations ? line.commands.filter((one) => one.needsFullName !== true) : [], name)
  if (entry === undefined) return { rest, isHelp, error: unknownCommand(line.program, line.commands, name) }
  const command = await loadCommand(entry)
  if (!('subcommands' in command)) return { command, rest, isHelp }

  const operands = rest
  const subcommandName = await takeName(async () => flagSetsOf(command))
  if (subcommandName === undefined) return { command, rest, isHelp }
  const subcommand = subcommandOf(command, subcommandName)
  if (subcommand !== undefined) return { command: subcommand, rest, isHelp }
  if (!isHelp && defaultSubcommandOf(command)?.usage !== undefined) return { command, rest: operands, isHelp }
  const error = unknownCommand(
    `${line.program} ${command.name}`,
    listSubcommands(command, line.aliases),
    subcommandName,
  )
  return { command, rest, isHelp, error }
}

function firstOperand(
  argv: readonly string[],
  flagSets: readonly Flags[],
  dialect: CommandLineDialect,
): { readonly index: number; readonly followsUnknownFlag: boolean } {
  const lookup = (name: string) => flagSets.map((flags) => findFlag(flags, name)).find((flag) => flag !== undefined)
  let followsUnknownFlag = false
  for (const token of scanArguments(argv, lookup, dialect)) {
    if (token.kind === 'operand') return { index: token.index, followsUnknownFlag }
    followsUnknownFlag ||= token.kind === 'unknown'
  }
  return { index: argv.length, followsUnknownFlag: false }
}

const flagSetsOf = <Context>(command: LoadedCommand<Context>): readonly Flags[] =>
  ('subcommands' in command ? command.subcommands : [command]).map(({ flags = {} }) => flags)

function byPrefix<Entry extends CommandSummary>(commands: readonly Entry[], prefix: string): Entry | undefined {
  const [first, ...others] = commands.filter(({ name }) => name.startsWith(prefix))
  return prefix !== '' && others.length === 0 ? first : undefined
}

function subcommandOf<Context>(
  group: CommandSummary & CommandGroup<Context>,
  name: string | undefined,
): (CommandSummary & Command<Context>) | undefined {
  const subcommand = group.subcommands.find((one) => one.name === name)
  return subcommand && { ...subcommand, name: `${group.name} ${name}` }
}

const defaultSubcommandOf = <Context>(group: CommandSummary & CommandGroup<Context>) =>
  subcommandOf(group, group.defaultSubcommand)

/** Reads the environment variables of the global flags that were not given on the command line. */
function fromEnvironment(
  { flags, environmentPrefix }: Pick<CommandLine<never>, 'flags' | 'environmentPrefix'>,
  occurrences: readonly FlagOccurrence[],
  env: Io['env'],
): readonly FlagOccurrence[] {
  if (environmentPrefix === undefined) return []
  return Object.keys(flags).flatMap((key): readonly FlagOccurrence[] => {
    const variable = flagEnvVariableName(environmentPrefix, key)
    const text = env[variable] ?? ''
    if (text === '' || occurrences.some((given) => given.key === key)) return []
    return [{ key, spelling: variable, text, source: { kind: 'environment', variable } }]
  })
}

const surplusOperand = (command: string, operand: string): UsageError => ({
  message: `${command} does not take ${JSON.stringify(operand)}`,
})

/** Suggests the commands that other programs call by this name, or else those with a similar name. */
function unknownCommand(parent: string, commands: readonly CommandSummary[], word: string): UsageError {
  const visible = visibleCommands(commands)
  const synonyms = visible.filter(({ suggestFor = [] }) => suggestFor.includes(word)).map(({ name }) => name)
  const names = visible.map(({ name }) => name)
  return {
    message: `unknown command ${JSON.stringify(word)} for ${JSON.stringify(parent)}`,
    suggestions: synonyms.length > 0 ? synonyms : nearestWords(word, names),
  }
}
