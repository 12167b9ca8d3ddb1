/** Entry point of kvctl and etcdctl: supplies the real system adapters, handles signals and sets the exit code. */
import { basename } from 'node:path'
import { createProcessIo, readPassword } from '@cluster/cli'
import { systemClock, systemRandom } from '@cluster/prelude'
import { exitCode, type ProgramName } from './command.ts'
import { isV3 } from './commands.ts'
import { runKvctl } from './kvctl.ts'

const io = createProcessIo(process)
const interruption = new AbortController()
const calledAs = basename(process.argv[1] ?? '').replace(/\.[cm]?js$/, '')
const program: ProgramName = calledAs === 'etcdctl' ? 'etcdctl' : 'kvctl'

// The first interrupt aborts waits and requests; a second one kills the process.
const argv = process.argv.slice(2)
const usesV3 = isV3(argv, io.env)
let received: NodeJS.Signals | undefined
for (const signal of usesV3 ? (['SIGINT', 'SIGTERM'] as const) : (['SIGINT'] as const))
  process.once(signal, () => {
    received = signal
    interruption.abort()
  })

// No top-level await: the program is bundled as CommonJS. The exit code is set, not forced, so that output is flushed.
void runKvctl(argv, {
  program,
  io,
  signal: interruption.signal,
  clock: systemClock,
  random: systemRandom,
  readPassword: (prompt) => readPassword(prompt, io.stdout, process.stdin.isTTY ? process.stdin : io.stdin),
  start: async (argv, env) => (await import('./system-ports.ts')).startProgram(argv, env),
  resolveService: async (name) => (await import('./system-ports.ts')).resolveSrvRecords(name),
}).then((code) => {
  process.exitCode = code
  if (!usesV3) return
  // As etcdctl 3, an interrupted command dies of its signal. An open stdin must not keep the process alive.
  if (received !== undefined && code === exitCode.interrupted) process.kill(process.pid, received)
  else if (argv.includes('watch')) process.stdin.destroy()
})
