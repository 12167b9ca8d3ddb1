/** Manual pages from the declarations that `--help` is made of. Format: man(7). */
import { type CommandLine, type Flag, flagHelpRows, flagName, type LoadedCommand, loadAllCommands } from '@cluster/cli'

export type ManPage = {
  readonly name: string
  /** 1: commands, 8: daemons. */
  readonly section: 1 | 8
  readonly summary: string
  readonly synopsis: readonly string[]
  readonly sections: readonly (readonly [title: string, text: string])[]
}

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
    ...sections.filter(([, text]) => text !== '').map(([title, text]) => `.SH ${title.toUpperCase()}\n${text}`),
    '',
  ].join('\n')

/** The man page of a program that has subcommands. */
export async function commandLinePage<Context>(
  line: CommandLine<Context>,
  environmentPrefix = line.environmentPrefix,
): Promise<ManPage> {
  const shown = await loadAllCommands(line)
  return {
    name: line.program,
    section: 1,
    summary: line.summary,
    synopsis: [`${line.program} [FLAGS] COMMAND [ARGUMENTS]`, `${line.program} COMMAND --help`],
    sections: [
      ['examples', renderDefinitionList(line.examples.map((example) => [example.line, example.about]))],
      ['commands', shown.map(describeCommand).join('\n')],
      ['global flags', renderDefinitionList(flagHelpRows(line.flags))],
      [
        'environment',
        `Each global flag \\-\\-some\\-flag is also the variable ${environmentPrefix}SOME_FLAG; the flag wins.`,
      ],
    ],
  }
}

/** Lists a daemon's options as flags, with their other names. */
export const renderOptionList = (
  options: Readonly<Record<string, Flag>>,
  otherNames: (flag: string) => string,
): string =>
  renderDefinitionList(
    Object.entries(options).map(([name, { help, defaultText, isSecret, placeholder, isSwitch }]) => {
      const flag = flagName(name)
      const initial = isSecret || defaultText === '' ? '' : `. Default: ${defaultText}`
      return [`--${flag}${isSwitch ? '' : ` ${placeholder}`}`, `${help}${initial}. ${otherNames(flag)}`]
    }),
  )

/** A definition list with bold terms. */
export const renderDefinitionList = (rows: readonly (readonly [word: string, meaning: string])[]): string =>
  rows.map(([word, meaning]) => `.TP\n.B ${escapeTroff(word.trim())}\n${escapeTroff(meaning)}`).join('\n')

function describeCommand<Context>(command: LoadedCommand<Context>): string {
  const { name, summary, description = '', examples = [] } = command
  const { usage = '', flags = {} } = 'subcommands' in command ? { usage: 'COMMAND' } : command
  const paragraphs = [`${summary}.`, ...description.split('\n').filter((line) => line !== '')]
  const inner = [
    renderDefinitionList(flagHelpRows(flags)),
    renderDefinitionList(examples.map(({ line, about }) => [line, about])),
  ]
  return [
    `.SS ${escapeTroff(`${name} ${usage}`.trimEnd())}`,
    paragraphs.map(escapeTroff).join('\n'),
    ...inner.filter((text) => text !== ''),
  ].join('\n')
}

/** Escapes text for troff, so that dashes can be pasted and no line is read as a command. */
export const escapeTroff = (text: string): string =>
  text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll('"', '\\(dq')
    .replaceAll(/^(?=[.'])/gm, '\\&')
