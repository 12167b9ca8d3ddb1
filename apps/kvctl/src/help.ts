/** Help pages of `etcdctl`, laid out as 2.3.8 lays out its own. Pure. */
import {
  alignColumns,
  builtInFlags,
  type CommandSummary,
  type Flag,
  type Flags,
  flagName,
  type LoadedCommand,
} from '@cluster/cli'
import { etcdctlVersion } from './version.ts'

/** Renders the page of the whole program. */
export const renderProgramHelp = (commands: readonly CommandSummary[], flags: Flags): string =>
  page([
    ['NAME', ['etcdctl - a command line client for etcd']],
    ['USAGE', ['etcdctl [global options] command [command options] [arguments...]']],
    ['VERSION', [etcdctlVersion]],
    ['COMMANDS', renderCommands(commands)],
    ['GLOBAL OPTIONS', renderFlags(flags)],
  ])

/** Renders the page of a command or a group. `path` is its full name: `etcdctl member add`. */
export function renderCommandHelp<Context>(path: string, command: LoadedCommand<Context>): string {
  const name: Section = ['NAME', [`${path} - ${command.summary}`]]
  if ('subcommands' in command) {
    return page([
      name,
      ['USAGE', [`${path} command [command options] [arguments...]`]],
      ['COMMANDS', renderCommands(command.subcommands)],
      ['OPTIONS', renderFlags({ help: builtInFlags.help })],
    ])
  }
  const { flags, usage = '', description } = command
  return page([
    name,
    ['USAGE', [`${path}${flags === undefined ? '' : ' [command options]'} ${usage}`.trimEnd()]],
    ...(description === undefined ? [] : [['DESCRIPTION', description.split('\n')] as const]),
    ...(flags === undefined ? [] : [['OPTIONS', renderFlags(flags)] as const]),
  ])
}

type Section = readonly [heading: string, lines: readonly string[]]

const page = (sections: readonly Section[]): string =>
  sections
    .map(([heading, lines]) => `${heading}:\n${lines.map((line) => (line === '' ? '\n' : `   ${line}\n`)).join('')}`)
    .join('\n')

const renderCommands = (commands: readonly CommandSummary[]): readonly string[] =>
  alignColumns([...commands.map(({ name, summary }) => [name, summary] as const), ['help, h', 'Print this page']])

const renderFlags = (flags: Flags): readonly string[] =>
  alignColumns(
    Object.entries(flags).map(([key, flag]) => [spelling(key, flag), `${flag.help}${shownDefault(flag)}`] as const),
  )

const spelling = (key: string, { short, isSwitch }: Flag): string =>
  [flagName(key), ...(short === undefined ? [] : [short])]
    .map((name) => `${name.length === 1 ? '-' : '--'}${name}${isSwitch ? '' : ' value'}`)
    .join(', ')

const shownDefault = ({ isSwitch, defaultText }: Flag): string =>
  isSwitch || defaultText === '' ? '' : ` (default: ${defaultText})`
