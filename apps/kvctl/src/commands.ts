/** The table of commands, and the command line of `kvctl`. Each command's flags and help are in its own file. */
import { builtInFlags, type CommandEntry, type CommandLine, choiceFlag, gnuSyntax } from '@cluster/cli'
import { type Context, exitCode } from './command.ts'
import { globalFlags } from './flags.ts'
import { version } from './version.ts'

/** In the order of the help page. A `kvctlOnly` command does not exist under the name `etcdctl`. */
export const commands: readonly (CommandEntry<Context> & { readonly kvctlOnly?: boolean })[] = [
  {
    name: 'backup',
    summary: 'Copy a data directory',
    suggestFor: ['snapshot', 'save'],
    load: async () => (await import('./commands/backup.ts')).backup,
  },
  {
    name: 'cluster-health',
    summary: 'Show which members are healthy',
    suggestFor: ['health', 'status', 'endpoint'],
    load: async () => (await import('./commands/cluster-health.ts')).clusterHealth,
  },
  {
    name: 'mk',
    summary: 'Create a key; fail if it exists',
    suggestFor: ['create', 'add'],
    load: async () => (await import('./commands/write.ts')).mk,
  },
  { name: 'mkdir', summary: 'Create a directory', load: async () => (await import('./commands/write.ts')).mkdir },
  {
    name: 'rm',
    summary: 'Remove a key or a directory',
    suggestFor: ['del', 'delete', 'remove'],
    load: async () => (await import('./commands/remove.ts')).rm,
  },
  {
    name: 'rmdir',
    summary: 'Remove an empty directory',
    load: async () => (await import('./commands/remove.ts')).rmdir,
  },
  {
    name: 'get',
    summary: 'Print the value of a key',
    suggestFor: ['cat', 'read'],
    load: async () => (await import('./commands/read.ts')).get,
  },
  {
    name: 'ls',
    summary: 'List the keys in a directory',
    suggestFor: ['list', 'keys'],
    load: async () => (await import('./commands/read.ts')).ls,
  },
  {
    name: 'set',
    summary: 'Set the value of a key',
    suggestFor: ['put'],
    load: async () => (await import('./commands/write.ts')).set,
  },
  {
    name: 'setdir',
    summary: 'Create a directory, or change its TTL',
    load: async () => (await import('./commands/write.ts')).setdir,
  },
  {
    name: 'update',
    summary: 'Set the value of an existing key',
    load: async () => (await import('./commands/write.ts')).update,
  },
  {
    name: 'updatedir',
    summary: 'Change the TTL of a directory',
    load: async () => (await import('./commands/write.ts')).updatedir,
  },
  {
    name: 'watch',
    summary: 'Print the next change of a key',
    suggestFor: ['follow'],
    load: async () => (await import('./commands/watch.ts')).watch,
  },
  {
    name: 'exec-watch',
    summary: 'Run a program at each change of a key',
    load: async () => (await import('./commands/exec-watch.ts')).execWatch,
  },
  {
    name: 'member',
    summary: 'List, add, change and remove members',
    suggestFor: ['members'],
    load: async () => (await import('./commands/member.ts')).member,
  },
  {
    name: 'import',
    summary: 'Copy the keys of an etcd into this store',
    suggestFor: ['restore'],
    load: async () => (await import('./commands/import.ts')).importKeys,
  },
  {
    name: 'migrate',
    summary: 'Move a cluster to another store while its units run',
    suggestFor: ['mirror', 'make-mirror'],
    kvctlOnly: true,
    load: async () => (await import('./commands/migrate.ts')).migrate,
  },
  {
    name: 'user',
    summary: 'Manage users, their passwords and roles',
    load: async () => (await import('./commands/user.ts')).user,
  },
  {
    name: 'role',
    summary: 'Manage roles and their rights',
    load: async () => (await import('./commands/role.ts')).role,
  },
  {
    name: 'auth',
    summary: 'Turn users and rights on or off',
    load: async () => (await import('./commands/auth.ts')).auth,
  },
  {
    name: 'reset-clock',
    summary: 'Correct a wrong time of the cluster',
    kvctlOnly: true,
    load: async () => (await import('./commands/reset-clock.ts')).resetClock,
  },
  {
    name: 'completion',
    summary: 'Print a script that completes commands in your shell',
    kvctlOnly: true,
    load: async () => (await import('./commands/completion.ts')).completionOf(kvctl),
  },
  {
    name: 'dump',
    summary: 'Print the content of a data directory',
    kvctlOnly: true,
    load: async () => (await import('./commands/dump.ts')).dump,
  },
  {
    name: 'check',
    summary: 'Look for damage in a data directory',
    kvctlOnly: true,
    load: async () => (await import('./commands/check.ts')).check,
  },
]

const { short, placeholder, help } = globalFlags.output

/** etcdctl checks `--output` only when it prints the result; kvctl checks it before it changes anything. */
const kvctlFlags = {
  ...globalFlags,
  version: { ...builtInFlags.version, short: 'v' },
  output: choiceFlag({ short, placeholder, help, choices: ['simple', 'extended', 'json'], default: 'simple' }),
}

/** Unlike etcdctl, kvctl accepts flags anywhere, drops no argument, and fails on a usage error. */
export const kvctl: CommandLine<Context, typeof kvctlFlags> = {
  program: 'kvctl',
  version,
  summary: 'kvctl reads, writes and administers a store with the etcd v2 API.',
  examples: [
    { line: 'kvctl set /greeting hello', about: 'Write a key' },
    { line: 'kvctl get /greeting', about: 'Read it' },
    { line: 'kvctl ls --recursive /', about: 'List all keys' },
    { line: 'kvctl cluster-health', about: 'Is the store healthy?' },
  ],
  flags: kvctlFlags,
  dialect: {
    ...gnuSyntax,
    bundling: false,
    negativeOperands: true,
    rejectsMixedAliases: true,
    abbreviations: false,
    helpCommands: ['help', 'h'],
  },
  usageExitCode: exitCode.badArgument,
  commands,
}
