/** The context of a command, and the exit codes. */
import type { Io } from '@cluster/cli'
import type { Clock, Random } from '@cluster/prelude'
import type { GlobalFlags } from './flags.ts'

/** The name by which the program was called. `etcdctl` imitates that program exactly; `kvctl` has more features. */
export type ProgramName = 'etcdctl' | 'kvctl'

/** The result of spawning a program. */
export type SpawnResult = { readonly kind: 'started' } | { readonly kind: 'failed'; readonly reason: string }

/** The program's access to the operating system. `main.ts` passes real implementations, and tests pass fakes. */
export type SystemAdapters = {
  readonly program: ProgramName
  readonly io: Io
  readonly clock: Clock
  readonly random: Random
  /** Fires at the first interrupt. */
  readonly signal: AbortSignal
  /** Prompts on stdout and reads without echo. Without a terminal, reads the first line of stdin. */
  readonly readPassword: (prompt: string) => Promise<string>
  /** Spawns a program that inherits our stdout and stderr, without waiting for it. */
  readonly start: (argv: readonly string[], env: Readonly<Record<string, string>>) => Promise<SpawnResult>
  /** Resolves a DNS SRV name to hosts and ports, in the order to try. Empty if there is no such service. */
  readonly resolveService: (name: string) => Promise<readonly { readonly host: string; readonly port: number }[]>
}

export type KvctlContext = SystemAdapters & { readonly globals: GlobalFlags }

/** Exit codes of etcdctl (docs/rules/etcd-v2.md §7.2). */
export const exitCode = {
  done: 0,
  badArgument: 1,
  badConnection: 2,
  serverError: 4,
  unhealthy: 5,
  interrupted: 130,
} as const
