/** The commands of the v3 API, as etcdctl 3.5 has them. @see docs/compatibility/etcdctl-v3.md */
import { type CommandEntry, type CommandLine, defineCommand } from '@cluster/cli'
import { etcdctlV3Version, version } from '../version.ts'
import type { V3Context } from './command.ts'
import { v3Flags } from './flags.ts'

const printVersion = defineCommand<V3Context>({
  async run({ io }) {
    io.stdout.write(`etcdctl version: ${etcdctlV3Version}\nAPI version: 3.5\n`)
    return 0
  },
})

/** The summaries of `get`, `lock`, `endpoint` and `auth` are recorded in tools/vectors/sets/etcdctl-v3. */
const rows: readonly (readonly [name: string, summary: string, load: CommandEntry<V3Context>['load']])[] = [
  ['put', 'Set the value of a key', async () => (await import('./keys.ts')).put],
  ['get', 'Gets the key or a range of keys', async () => (await import('./keys.ts')).get],
  ['del', 'Delete a key or a range of keys', async () => (await import('./keys.ts')).del],
  ['txn', 'Compare keys, and run operations atomically', async () => (await import('./txn.ts')).txn],
  ['watch', 'Print the changes of keys', async () => (await import('./watch.ts')).watch],
  ['compaction', 'Discard the history before a revision', async () => (await import('./keys.ts')).compaction],
  ['lease', 'Grant, renew and revoke leases', async () => (await import('./lease.ts')).lease],
  ['lock', 'Acquires a named lock', async () => (await import('./concurrency.ts')).lock],
  ['elect', 'Campaign in a leader election, or observe it', async () => (await import('./concurrency.ts')).elect],
  ['member', 'List, add, change and remove members', async () => (await import('./member.ts')).member],
  ['move-leader', 'Make another member the leader', async () => (await import('./maintenance.ts')).moveLeader],
  ['endpoint', 'Endpoint related commands', async () => (await import('./maintenance.ts')).endpoint],
  ['alarm', 'List and clear alarms', async () => (await import('./maintenance.ts')).alarm],
  ['defrag', 'Release the space of compacted versions', async () => (await import('./maintenance.ts')).defrag],
  ['snapshot', 'Save, verify and restore snapshots', async () => (await import('./snapshot.ts')).snapshot],
  ['make-mirror', 'Copy keys to another store', async () => (await import('./make-mirror.ts')).makeMirror],
  ['check', 'Measure the performance of the cluster', async () => (await import('./check.ts')).check],
  ['auth', 'Enable or disable authentication', async () => (await import('./auth.ts')).auth],
  ['user', 'Manage users, their passwords and roles', async () => (await import('./auth.ts')).user],
  ['role', 'Manage roles and their permissions', async () => (await import('./auth.ts')).role],
  ['version', 'Print the version of etcdctl that these commands follow', async () => printVersion],
]

export const v3CommandLine: CommandLine<V3Context, typeof v3Flags> = {
  program: 'kvctl v3',
  version,
  summary: 'kvctl v3 reads, writes and administers a store with the etcd v3 API. Its keys are not those of v2.',
  examples: [
    { line: 'kvctl v3 put greeting hello', about: 'Write a key' },
    { line: 'kvctl v3 get --prefix ""', about: 'Read all keys' },
    { line: 'kvctl v3 snapshot save backup.db', about: 'Back up the store' },
  ],
  flags: v3Flags,
  environmentPrefix: 'ETCDCTL_',
  usageExitCode: 1,
  commands: rows.map(([name, summary, load]) => ({ name, summary, load })),
}
