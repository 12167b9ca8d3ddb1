/** The table of commands, and the command line of `kvctl`. Each command's flags and help are in its own file. */
import {
  builtInFlags,
  type CommandEntry,
  type CommandLine,
  choiceFlag,
  completionCommand,
  defineCommand,
  gnuSyntax,
} from '@cluster/cli'
import { exitCode, type KvctlContext } from './command.ts'
import { globalFlags } from './flags.ts'
import { version } from './version.ts'

/** `runKvctl` recognises `v3` as the first argument, so this runs only if flags precede it. */
const misplacedV3 = defineCommand<KvctlContext>({
  usage: 'COMMAND [ARGUMENT...]',
  description: '"kvctl v3 --help" lists its commands and flags. With ETCDCTL_API=3, "v3" can be left out.',
  run: async ({ io }) => {
    io.stderr.write('Error: v3 must be the first argument; it has flags of its own\nSee "kvctl v3 --help"\n')
    return exitCode.badArgument
  },
})

/** The commands, in the order of the help page. */
const rows: readonly (readonly [name: string, summary: string, load: CommandEntry<KvctlContext>['load']])[] = [
  ['backup', 'Copy a data directory', async () => (await import('./commands/backup.ts')).backup],
  [
    'cluster-health',
    'Show which members are healthy',
    async () => (await import('./commands/cluster-health.ts')).clusterHealth,
  ],
  ['mk', 'Create a key; fail if it exists', async () => (await import('./commands/write.ts')).mk],
  ['mkdir', 'Create a directory', async () => (await import('./commands/write.ts')).mkdir],
  ['rm', 'Remove a key or a directory', async () => (await import('./commands/remove.ts')).rm],
  ['rmdir', 'Remove an empty directory', async () => (await import('./commands/remove.ts')).rmdir],
  ['get', 'Print the value of a key', async () => (await import('./commands/read.ts')).get],
  ['ls', 'List the keys in a directory', async () => (await import('./commands/read.ts')).ls],
  ['set', 'Set the value of a key', async () => (await import('./commands/write.ts')).set],
  ['setdir', 'Create a directory, or change its TTL', async () => (await import('./commands/write.ts')).setdir],
  ['update', 'Set the value of an existing key', async () => (await import('./commands/write.ts')).update],
  ['updatedir', 'Change the TTL of a directory', async () => (await import('./commands/write.ts')).updatedir],
  ['watch', 'Print the next change of a key', async () => (await import('./commands/watch.ts')).watch],
  [
    'exec-watch',
    'Run a program at each change of a key',
    async () => (await import('./commands/exec-watch.ts')).execWatch,
  ],
  ['member', 'List, add, change and remove members', async () => (await import('./commands/member.ts')).member],
  [
    'import',
    'Copy the keys of an etcd into this store',
    async () => (await import('./commands/import.ts')).importCommand,
  ],
  [
    'migrate',
    'Move a cluster to another store while its units run',
    async () => (await import('./commands/migrate.ts')).migrate,
  ],
  ['user', 'Manage users, their passwords and roles', async () => (await import('./commands/user.ts')).user],
  ['role', 'Manage roles and their rights', async () => (await import('./commands/role.ts')).role],
  ['auth', 'Turn users and rights on or off', async () => (await import('./commands/auth.ts')).auth],
  [
    'reset-clock',
    'Reset the cluster time to the clocks of its members',
    async () => (await import('./commands/reset-clock.ts')).resetStoreClockCommand,
  ],
  [
    'restore',
    'Restart the store with the data of a backup',
    async () => (await import('./commands/rescue.ts')).restore,
  ],
  ['recover', 'Continue with this member alone', async () => (await import('./commands/rescue.ts')).recover],
  [
    'reset-root-password',
    'Set a new password for root, without the old one',
    async () => (await import('./commands/rescue.ts')).resetRootPassword,
  ],
  [
    'completion',
    'Print a script that completes commands in your shell',
    async () => completionCommand(kvctlCommandLine),
  ],
  [
    'dump',
    'Print the content of a data directory',
    async () => (await import('./commands/dump.ts')).dumpDataDirCommand,
  ],
  [
    'check',
    'Look for damage in a data directory',
    async () => (await import('./commands/check.ts')).checkDataDirCommand,
  ],
  ['v3', 'Use the v3 API: put, get, txn, lease, snapshot and more', async () => misplacedV3],
]

/** Other tools' names for our commands, such as etcdctl v3's `put`. If a user types one, the error suggests ours. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  backup: ['snapshot', 'save'],
  'cluster-health': ['health', 'status', 'endpoint'],
  mk: ['create', 'add'],
  rm: ['del', 'delete', 'remove'],
  get: ['cat', 'read'],
  ls: ['list', 'keys'],
  set: ['put'],
  watch: ['follow'],
  member: ['members'],
  migrate: ['mirror', 'make-mirror'],
  v3: 'put del txn compaction lease lock elect move-leader endpoint alarm defrag snapshot make-mirror'.split(' '),
}

const commands = rows.map(([name, summary, load]) => ({ name, summary, load, suggestFor: synonyms[name] }))

const kvctlOnly = [
  'restore',
  'recover',
  'reset-root-password',
  'migrate',
  'reset-clock',
  'completion',
  'dump',
  'check',
  'v3',
]

/** Whether the arguments are a command of the v3 API. Our own commands ignore `ETCDCTL_API`, which a shell may export. */
export const isV3 = ([first = '', second]: readonly string[], env: KvctlContext['io']['env']): boolean => {
  const isOurs = [...kvctlOnly, 'backup', 'import'].includes(first) && !(first === 'check' && second === 'perf')
  return first === 'v3' || (env['ETCDCTL_API'] === '3' && !isOurs)
}

/** The commands that exist under the name `etcdctl`. */
export const etcdctlCommands = commands.filter(({ name }) => !kvctlOnly.includes(name))

const { placeholder, help } = globalFlags.output

/** etcdctl checks `--output` only when it prints the result; kvctl checks it before it changes anything. */
const kvctlFlags = {
  ...globalFlags,
  version: { ...builtInFlags.version, short: 'v' },
  output: choiceFlag({ placeholder, help, choices: ['simple', 'extended', 'json'], default: 'simple' }),
}

/** Unlike etcdctl, kvctl accepts flags anywhere, drops no argument, and fails on a usage error. */
export const kvctlCommandLine: CommandLine<KvctlContext, typeof kvctlFlags> = {
  program: 'kvctl',
  version,
  summary: 'kvctl reads, writes and administers a store with the etcd v2 API, or after "v3" with the v3 API.',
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
