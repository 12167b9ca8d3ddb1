/** Manual pages from the declarations that `--help` is made of. The package has them as man(7), the site as HTML. */
import {
  type CommandLine,
  type Example,
  type Flag,
  flagHelpRows,
  flagName,
  type LoadedCommand,
  loadAllCommands,
} from '@cluster/cli'

/** An option of a daemon, with its names as a flag, as a variable, and in the configuration file if there is one. */
type Setting = {
  /** With its placeholder: `--agent-ttl DURATION`. */
  readonly flag: string
  readonly variable: string
  readonly key?: string
  readonly help: string
  /** Empty if there is none, or if it is secret. */
  readonly defaultText: string
}

/** A piece of a manual page. All text is plain. */
export type ManBlock =
  | { readonly kind: 'paragraph'; readonly text: string }
  | { readonly kind: 'flags'; readonly rows: readonly (readonly [flag: string, meaning: string])[] }
  | { readonly kind: 'examples'; readonly examples: readonly Example[] }
  | { readonly kind: 'settings'; readonly settings: readonly Setting[] }
  | { readonly kind: 'command'; readonly name: string; readonly usage: string; readonly blocks: readonly ManBlock[] }

/** The manual of one program. */
export type ManPage = {
  readonly name: string
  /** 1: commands, 8: daemons. */
  readonly section: 1 | 8
  readonly summary: string
  readonly synopsis: readonly string[]
  readonly sections: readonly (readonly [title: string, blocks: readonly ManBlock[]])[]
}

/** The manual of a program that has subcommands. */
export async function commandLinePage<Context>(
  line: CommandLine<Context>,
  environmentPrefix = line.environmentPrefix,
): Promise<ManPage> {
  const aliases = Object.entries(line.aliases ?? {}).map(([alias, target]) => ({
    line: `${line.program} ${alias}`,
    about: `The same as "${target}"`,
  }))
  const variables = `Each global flag --some-flag is also the variable ${environmentPrefix}SOME_FLAG; the flag wins.`
  return {
    name: line.program,
    section: 1,
    summary: line.summary,
    synopsis: [`${line.program} [FLAGS] COMMAND [ARGUMENTS]`, `${line.program} COMMAND --help`],
    sections: [
      ['examples', [{ kind: 'examples', examples: line.examples }]],
      ['commands', (await loadAllCommands(line)).map(commandBlock)],
      ['aliases', aliases.length === 0 ? [] : [{ kind: 'examples', examples: aliases }]],
      ['global flags', [{ kind: 'flags', rows: flagHelpRows(line.flags) }]],
      ['environment', environmentPrefix === undefined ? [] : [{ kind: 'paragraph', text: variables }]],
    ],
  }
}

function commandBlock<Context>(command: LoadedCommand<Context>): ManBlock {
  const { name, summary, description = '', examples = [] } = command
  const { usage = '', flags = {} } = 'subcommands' in command ? { usage: 'COMMAND' } : command
  const blocks: ManBlock[] = [
    { kind: 'paragraph', text: `${summary}.` },
    { kind: 'paragraph', text: description },
    { kind: 'flags', rows: flagHelpRows(flags) },
    { kind: 'examples', examples },
  ]
  return { kind: 'command', name, usage, blocks }
}

/** Lists a daemon's options as flags, with their other names. */
export const settingsBlock = (
  options: Readonly<Record<string, Flag>>,
  otherNames: (flag: string) => Pick<Setting, 'variable' | 'key'>,
): ManBlock => ({
  kind: 'settings',
  settings: Object.entries(options)
    .filter(([, { hidden }]) => !hidden)
    .map(([name, { help, defaultText, isSecret, placeholder, isSwitch }]) => ({
      flag: `--${flagName(name)}${isSwitch ? '' : ` ${placeholder}`}`,
      ...otherNames(flagName(name)),
      help,
      defaultText: isSecret ? '' : defaultText,
    })),
})

/** Day of the release: `2026-12-24`. */
type Release = { readonly version: string; readonly day: string }

export const renderManPage = (
  { name, section, summary, synopsis, sections }: ManPage,
  { version, day }: Release,
): string =>
  [
    `.TH ${name.toUpperCase()} ${section} "${day}" "cluster ${version}"`,
    `.SH NAME\n${name} \\- ${escapeTroff(summary.replace(new RegExp(`^${name} `), '').replace(/\.$/, ''))}`,
    `.SH SYNOPSIS\n${synopsis.map((line) => `.B ${escapeTroff(line)}`).join('\n.br\n')}`,
    ...sections.flatMap(([title, blocks]) => {
      const lines = blocks.flatMap(troffLines)
      return lines.length === 0 ? [] : [`.SH ${title.toUpperCase()}`, ...lines]
    }),
    '',
  ].join('\n')

function troffLines(block: ManBlock): readonly string[] {
  switch (block.kind) {
    case 'paragraph':
      return block.text.split('\n').flatMap((line) => (line === '' ? [] : escapeTroff(line)))
    case 'flags':
      return block.rows.map(([flag, meaning]) => definition(flag, meaning))
    case 'examples':
      return block.examples.map(({ line, about }) => definition(line, about))
    case 'settings':
      return block.settings.map(({ flag, help, defaultText, variable, key }) => {
        const facts = [
          help,
          defaultText && `Default: ${defaultText}`,
          `Variable: ${variable}`,
          key && `In the file: ${key}`,
        ]
        return definition(flag, facts.filter(Boolean).join('. '))
      })
    case 'command':
      return [`.SS ${escapeTroff(`${block.name} ${block.usage}`.trimEnd())}`, ...block.blocks.flatMap(troffLines)]
  }
}

const definition = (term: string, meaning: string): string =>
  `.TP\n.B ${escapeTroff(term.trim())}\n${escapeTroff(meaning)}`

/** Escapes text for troff, so that dashes can be pasted and no line is read as a command. */
export const escapeTroff = (text: string): string =>
  text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll('"', '\\(dq')
    .replaceAll(/^(?=[.'])/gm, '\\&')
