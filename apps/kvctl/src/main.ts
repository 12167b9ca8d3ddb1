/** Entry point of kvctl and etcdctl: supplies the real system adapters, handles signals and sets the exit code. */
import { basename } from 'node:path'
import { createProcessIo, readPassword } from '@cluster/cli'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import type { ProgramName } from './command.ts'
import { runKvctl } from './kvctl.ts'

const io = createProcessIo(process)
const interruption = new AbortController()
const calledAs = basename(process.argv[1] ?? '').replace(/\.[cm]?js$/, '')
const program: ProgramName = calledAs === 'etcdctl' ? 'etcdctl' : 'kvctl'

// The first interrupt aborts waits and requests; a second one kills the process.
process.once('SIGINT', () => interruption.abort())

// No top-level await: the program is bundled as CommonJS. The exit code is set, not forced, so that output is flushed.
void runKvctl(process.argv.slice(2), {
  program,
  io,
  signal: interruption.signal,
  clock: systemClock,
  random: systemRandom,
  readPassword: (prompt) => readPassword(prompt, io.stdout, process.stdin.isTTY ? process.stdin : io.stdin),
  start: async (argv, env) => (await import('./system-ports.ts')).startProgram(argv, env),
  resolveService: async (name) => (await import('./system-ports.ts')).resolveSrvRecords(name),
}).then((exitCode) => {
  process.exitCode = exitCode
})
