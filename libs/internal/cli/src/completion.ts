/** Generates bash, zsh and fish completion scripts from a program's declaration. */
import {
  aliasesBelow,
  builtInFlags,
  type Command,
  type CommandLine,
  type LoadedCommand,
  loadAllCommands,
  visibleCommands,
} from './command.ts'
import { exitCodes } from './exit.ts'
import { type Flags, flagSpellings, visibleFlags } from './flags.ts'
import type { Io } from './io.ts'
import { printUsageError } from './usage.ts'

/** The shells that a script can be made for. */
export const completionShells = ['bash', 'zsh', 'fish'] as const

export type CompletionShell = (typeof completionShells)[number]

/** The command `completion SHELL` of a program. */
export const completionCommand = <Context extends { readonly io: Io }>(
  line: CommandLine<Context>,
): Command<Context> => ({
  usage: completionShells.join('|'),
  description: 'Completes commands, their flags and their arguments.',
  examples: [{ line: `source <(${line.program} completion bash)`, about: 'In this shell' }],
  completions: completionShells,
  argsMax: 1,
  run: async ({ io }, { args: [name] }) => {
    const shell = completionShells.find((each) => each === name)
    if (shell === undefined) {
      const message = `name one shell: ${completionShells.join(', ')}`
      printUsageError(io, { message }, `${line.program} completion --help`)
      return line.usageExitCode ?? exitCodes.usage
    }
    io.stdout.write(await renderCompletion(line, shell))
    return exitCodes.done
  },
})

/** Renders a script to source in that shell. Loads every command. */
export async function renderCompletion<Context>(line: CommandLine<Context>, shell: CompletionShell): Promise<string> {
  const own = (await loadAllCommands(line)).map(completionOf)
  const aliased = Object.entries(line.aliases ?? {}).flatMap(([name, target]) =>
    own.flatMap((command) => (command.name === target ? { ...command, name } : [])),
  )
  const commands = [...own, ...aliased].map((command) => {
    const below = aliasesBelow(command.name, line.aliases).map(({ name }) => name)
    return { ...command, completions: [...command.completions, ...below] }
  })
  return { bash, zsh, fish }[shell]({ program: line.program, flags: { ...line.flags, ...builtInFlags }, commands })
}

type Named = { readonly name: string; readonly summary: string }

/** The words that the shell offers after one command. A subcommand's `name` includes its group: `cluster join`. */
type CommandCompletion = Named & {
  readonly isGroup: boolean
  readonly flags: readonly Named[]
  readonly completions: readonly string[]
  readonly completionsFrom?: string | undefined
}

type Program = { readonly program: string; readonly flags: Flags; readonly commands: readonly CommandCompletion[] }

function completionOf<Context>(command: LoadedCommand<Context>): CommandCompletion {
  const { name, summary } = command
  if ('subcommands' in command) {
    const { flags = {} } = command.subcommands.find((one) => one.name === command.defaultSubcommand) ?? {}
    const completions = visibleCommands(command.subcommands).map((one) => one.name)
    return { name, summary, isGroup: true, flags: shownFlags(flags), completions }
  }
  const { flags = {}, completions = [], completionsFrom } = command
  return { name, summary, isGroup: false, flags: shownFlags(flags), completions, completionsFrom }
}

const topLevel = ({ commands }: Program): readonly CommandCompletion[] =>
  commands.filter(({ name }) => !name.includes(' '))

const shownFlags = (flags: Flags): readonly Named[] =>
  visibleFlags(flags).map(({ name, help }) => ({ name: name.length === 1 ? `-${name}` : `--${name}`, summary: help }))

function bash(line: Program): string {
  const name = identifier(line.program)
  const names = [...topLevel(line).map((command) => command.name), 'help'].sort()
  const cases = line.commands.map(
    (command) =>
      `    ${quoted(command.name)}) flags=${quoted(words(command.flags))}${argumentWords(command, 'words')} ;;\n`,
  )
  return `# bash completion of ${line.program}: source this file
_${name}() {
  local current=\${COMP_WORDS[COMP_CWORD]} command='' word flags='' words='' from='' offered=()
  local skip=''
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [[ -n $skip ]]; then skip=''; continue; fi
    ${commandStep(line)}
  done
  case $command in
${cases.join('')}  esac
  case $current in
    -*) mapfile -t COMPREPLY < <(compgen -W "$flags "${quoted(words(shownFlags(line.flags)))} -- "$current") ;;
    *)
      if [[ -z $command || $command == help ]]; then
        mapfile -t COMPREPLY < <(compgen -W ${quoted(names.join(' '))} -- "$current")
      else
        # Not by compgen -W, which would run what stands in backquotes in words that the program prints.
        read -r -d '' -a offered < <(echo $words; [[ -z $from ]] || "\${COMP_WORDS[0]}" $from 2>/dev/null)
        mapfile -t COMPREPLY < <(
          for word in "\${offered[@]}"; do [[ $word != "$current"* ]] || printf '%s\\n' "$word"; done
          compgen -f -- "$current"
        )
      fi ;;
  esac
}
complete -o filenames -F _${name} ${line.program}
`
}

function zsh(line: Program): string {
  const name = identifier(line.program)
  const described = (entries: readonly Named[]): string =>
    entries.map((entry) => `    ${quoted(`${entry.name}:${entry.summary.replaceAll(':', '\\:')}`)}\n`).join('')
  const cases = line.commands.map(
    (command) =>
      `    ${quoted(command.name)}) flags=(\n${described(command.flags)}    )${argumentWords(command, 'arguments')} ;;\n`,
  )
  return `#compdef ${line.program}
# zsh completion of ${line.program}: put it into a folder of $fpath as _${line.program}, or source it
_${name}() {
  local command='' word arguments='' from=''
  local -a commands flags globals
  commands=(
${described([...topLevel(line), { name: 'help', summary: 'Explain a command' }])}  )
  globals=(
${described(shownFlags(line.flags))}  )
  local skip=''
  for word in "\${(@)words[2,CURRENT-1]}"; do
    if [[ -n $skip ]]; then skip=''; continue; fi
    ${commandStep(line)}
  done
  case $command in
${cases.join('')}  esac
  if [[ $PREFIX == -* ]]; then
    flags+=("\${globals[@]}")
    _describe flag flags
  elif [[ -z $command || $command == help ]]; then
    _describe command commands
  else
    [[ -z $from ]] || arguments+=" $(\${words[1]} \${=from} 2>/dev/null)"
    compadd -- \${=arguments}
    _files
  fi
}
if [[ \${funcstack[1]-} == _${name} ]]; then _${name} "$@"; else compdef _${name} ${line.program}; fi
`
}

function fish(line: Program): string {
  const { program } = line
  const flagLines = (condition: string, flags: readonly Named[]): string =>
    flags
      .map(({ name, summary }) => {
        const option = name.startsWith('--') ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`
        return `complete -c ${program} ${condition}${option} -d ${quoted(summary)}\n`
      })
      .join('')
  const commands = line.commands.map(({ name, summary, flags, completions, completionsFrom }) => {
    const path = name.split(' ')
    const condition = `-n '${path.map((word) => `__fish_seen_subcommand_from ${word}`).join('; and ')}' `
    const offered = [
      ...completions,
      ...(completionsFrom === undefined ? [] : [`(${program} ${completionsFrom} 2>/dev/null)`]),
    ].join(' ')
    return (
      (path.length > 1 ? '' : `complete -c ${program} -f -n __fish_use_subcommand -a ${name} -d ${quoted(summary)}\n`) +
      (offered === '' ? '' : `complete -c ${program} ${condition}-a ${quoted(offered)}\n`) +
      flagLines(condition, flags)
    )
  })
  const names = topLevel(line).map(({ name }) => name)
  return `# fish completion of ${program}: source this file
${commands.join('')}complete -c ${program} -f -n __fish_use_subcommand -a help -d 'Explain a command'
complete -c ${program} -f -n '__fish_seen_subcommand_from help' -a ${quoted(names.join(' '))}
${flagLines('', shownFlags(line.flags))}`
}

/** The body of the bash and zsh loop that finds the command: it skips flags with their values, and goes on after a group. */
function commandStep({ flags, commands }: Program): string {
  const withValues = flagSpellings(flags).flatMap(({ name, isSwitch, short }) =>
    isSwitch ? [] : [`--${name}`, ...(short === undefined ? [] : [`-${short}`])],
  )
  const groups = commands.filter(({ isGroup }) => isGroup).map(({ name }) => name)
  const operand = `command="\${command:+$command }$word"; case $command in ${groups.join('|') || '--'}) ;; *) break ;; esac`
  return `case $word in ${withValues.join('|') || '--'}) skip=1 ;; -*) ;; *) ${operand} ;; esac`
}

/** Shell assignments that list the operands of a command. Empty if only files are completed. */
const argumentWords = ({ completions, completionsFrom }: CommandCompletion, variable: string): string =>
  (completions.length === 0 ? '' : ` ${variable}=${quoted(completions.join(' '))}`) +
  (completionsFrom === undefined ? '' : ` from=${quoted(completionsFrom)}`)

const words = (entries: readonly Named[]): string => entries.map(({ name }) => name).join(' ')
const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`
const identifier = (program: string): string => program.replaceAll(/\W/g, '_')
