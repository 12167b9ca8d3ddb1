/** Runs a v3 command: after `kvctl v3` with our usage errors, and with `ETCDCTL_API=3` with those of etcdctl. */
import {
  flagEnvVariableName,
  type LoadedCommand,
  parseCommandLine,
  renderCommandHelp,
  runCommandLine,
} from '@cluster/cli'
import type { SystemAdapters } from '../command.ts'
import type { V3Context } from './command.ts'
import { v3CommandLine } from './command-line.ts'

export async function runV3(argv: readonly string[], system: SystemAdapters): Promise<number> {
  const { io } = system
  if (argv[0] === 'v3')
    return await runCommandLine(v3CommandLine, argv.slice(1), io, (globals) => ({ ...system, globals }))
  const line = { ...v3CommandLine, program: 'etcdctl' }
  const parsed = await parseCommandLine(line, argv, io.env)
  const fail = (text: string): number => {
    io.stderr.write(text)
    return 1
  }
  const printHelp = (command: LoadedCommand<V3Context>): number => {
    io.stdout.write(`NAME:\n\t${command.name} - ${command.summary}\n\n${renderCommandHelp(line, command)}`)
    return 0
  }
  if (parsed.kind === 'help' && parsed.command !== undefined) return printHelp(parsed.command)
  if (parsed.kind === 'usage-error') {
    const { command, error } = parsed
    const [flag, letter] = /^-(\w)$/.exec(error.unknownFlag ?? '') ?? []
    const text = `Error: ${flag ? `unknown shorthand flag: '${letter}' in ${flag}` : error.message}\n`
    if (command === undefined) return fail(`${text}Run 'etcdctl --help' for usage.\n${text}`)
    printHelp(command)
    // etcdctl treats an unknown subcommand as a request for help.
    return 'subcommands' in command ? 0 : fail(`${text}\n${text}`)
  }
  const shadowed = Object.entries(parsed.kind === 'run' ? parsed.globals.sources : {})
    .flatMap(([key, source]) => (source.kind === 'flag' ? [flagEnvVariableName('ETCDCTL_', key)] : []))
    .find((variable) => io.env[variable])
  if (shadowed !== undefined)
    return fail(
      `Error: conflicting environment variable "${shadowed}" is shadowed by corresponding command-line flag\n`,
    )
  return await runCommandLine(line, argv, io, (globals) => ({ ...system, globals }))
}
