/** Runs kvctl in this process and gives what came of it. */
import { memoryIo } from '@cluster/cli'
import { seededRandom, systemClock } from '@cluster/prelude'
import type { ProgramName, SpawnResult, SystemAdapters } from '../src/command.ts'
import { runKvctl } from '../src/kvctl.ts'

export type Ran = { readonly exit: number; readonly stdout: string; readonly stderr: string }

export type RunOptions = {
  readonly program?: ProgramName
  /** Where the store is: `ETCDCTL_ENDPOINTS`. */
  readonly url?: string
  readonly env?: Readonly<Record<string, string>>
  readonly stdin?: string
  /** What is typed when a password is asked for. */
  readonly password?: string
  readonly signal?: AbortSignal
  /** Wall time; absent: that of this machine. */
  readonly nowMs?: number
  readonly clock?: SystemAdapters['clock']
  readonly start?: (argv: readonly string[], env: Readonly<Record<string, string>>) => Promise<SpawnResult>
  readonly resolveService?: SystemAdapters['resolveService']
}

/** On a busy machine an answer takes longer than the second that it waits by itself. A later flag counts more. */
export const timeoutFlags = ['--timeout', '60s', '--total-timeout', '120s']

/** Runs it with these words; as etcdctl unless asked otherwise. */
export async function run(argv: readonly string[], options: RunOptions = {}): Promise<Ran> {
  const { program = 'etcdctl', url, env = {}, stdin = '', password, clock = systemClock } = options
  const io = memoryIo({ stdin, env: { ...(url === undefined ? {} : { ETCDCTL_ENDPOINTS: url }), ...env } })
  const exit = await runKvctl(url === undefined ? argv : [...timeoutFlags, ...argv], {
    program,
    io,
    clock: options.nowMs === undefined ? clock : { ...clock, nowMs: () => options.nowMs ?? 0 },
    random: seededRandom(1),
    signal: options.signal ?? new AbortController().signal,
    readPassword: async (prompt) => {
      io.stdout.write(`${prompt}\n`)
      if (password === undefined) throw new Error('nobody expected a question')
      return password
    },
    start: options.start ?? (async () => ({ kind: 'failed', reason: 'nobody expected a program' })),
    resolveService: options.resolveService ?? (async () => []),
  })
  return { exit, ...io.written }
}
