/** One program with two names. As `etcdctl` it behaves as existing scripts expect; as `kvctl` it is stricter and has more commands. */
import { runCommandLine } from '@cluster/cli'
import type { SystemAdapters } from './command.ts'
import { kvctl } from './commands.ts'

/** Runs the command that `argv` (without interpreter and program) names, and returns the exit code. Errors are printed. */
export async function runKvctl(argv: readonly string[], surroundings: SystemAdapters): Promise<number> {
  if (surroundings.program === 'etcdctl') return (await import('./as-etcdctl.ts')).runAsEtcdctl(argv, surroundings)
  return await runCommandLine(kvctl, argv, surroundings.io, (globals) => ({ ...surroundings, globals }))
}
