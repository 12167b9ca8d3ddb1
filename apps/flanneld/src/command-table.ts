/** flanneld's commands. Each one's flags and help are in its own file, which the daemon never loads. */
import type { Command, CommandLine } from '@cluster/cli'
import { completionCommand } from '@cluster/cli'
import type { FlanneldCommandContext } from './command.ts'
import type { ListedCommand } from './flags.ts'

type CommandRow = ListedCommand & {
  readonly load: (commandLine: CommandLine<FlanneldCommandContext>) => Promise<Command<FlanneldCommandContext>>
}

export const commandTable: readonly CommandRow[] = [
  {
    name: 'status',
    summary: 'Show the lease of this machine, its peers and their state',
    load: async () => (await import('./commands/status.ts')).statusCommand,
  },
  {
    name: 'check',
    operand: 'PEER',
    summary: 'Find the first broken hop on the way to a peer',
    load: async () => (await import('./commands/check.ts')).checkCommand,
  },
  {
    name: 'plan',
    summary: 'Show what would change in the kernel, without changing it',
    load: async () => (await import('./commands/plan.ts')).planCommand,
  },
  {
    name: 'cleanup',
    summary: 'Remove everything that flanneld made in the kernel',
    load: async () => (await import('./commands/cleanup.ts')).cleanupCommand,
  },
  {
    name: 'docker-opts',
    summary: 'Print the options for dockerd',
    load: async () => (await import('./commands/container-options.ts')).dockerOptionsCommand,
  },
  {
    name: 'podman-opts',
    summary: 'Print the command that makes a podman network',
    load: async () => (await import('./commands/container-options.ts')).podmanOptionsCommand,
  },
  {
    name: 'nspawn-opts',
    summary: 'Print the files that connect systemd-nspawn containers',
    load: async () => (await import('./commands/container-options.ts')).nspawnOptionsCommand,
  },
  {
    name: 'completion',
    summary: 'Print a script that completes commands in your shell',
    daemonSummary: 'print a completion script for bash, zsh or fish',
    load: async (commandLine) => completionCommand(commandLine),
  },
]
