/** Runs the commands of flanneld, which command-table.ts lists. */
import { type CommandLine, type Io, type ParsedFlags, runCommandLine, withFlagDefaults } from '@cluster/cli'
import type { FlanneldCommandContext } from './command.ts'
import { commandTable } from './command-table.ts'
import { buildStoreConfig, listNetworkSubnetFiles } from './config.ts'
import { daemonFlags, environmentPrefix, subcommandFlags } from './flag-table.ts'
import { hostAdapters } from './machine-ports.ts'
import { version } from './version.ts'

/** The definition of flanneld's command line: its subcommands and global flags. */
export const commandLine: CommandLine<FlanneldCommandContext, typeof subcommandFlags> = {
  program: 'flanneld',
  version,
  summary:
    'Gives this machine a subnet of the overlay, and sets the routes to all others. Without a command, runs the daemon.',
  flags: subcommandFlags,
  examples: [
    { line: 'flanneld status', about: 'Is the overlay ready?' },
    { line: 'flanneld check 10.5.34.2', about: 'Why can a container not be reached?' },
  ],
  environmentPrefix,
  commands: commandTable.map((row) => ({ ...row, load: () => row.load(commandLine) })),
}

/** Runs one command and gives its exit code. */
export async function runFlanneldCommand(argv: readonly string[], io: Io): Promise<number> {
  const interruption = new AbortController()
  // The first signal aborts waits and requests; a second one kills the process.
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interruption.abort())
  return runCommandLine(commandLine, argv, io, (values, sources) =>
    createCommandContext(io, { values, sources }, interruption.signal),
  )
}

/**
 * Builds a command's context from the global flags.
 *
 * @throws FlanneldError `flanneld/usage`
 */
export function createCommandContext(
  io: Io,
  { values, sources }: ParsedFlags<typeof subcommandFlags>,
  signal: AbortSignal,
): FlanneldCommandContext {
  const globals = new Map(
    Object.entries(sources).flatMap(([key, source]) =>
      source.kind === 'default' ? [] : [[key, { value: Reflect.get(values, key), source }] as const],
    ),
  )
  const settings = withFlagDefaults(daemonFlags, globals)
  const [networks, store] = [listNetworkSubnetFiles(settings), buildStoreConfig(settings)]
  return { io, networks, store, globals, machine: hostAdapters, signal }
}
