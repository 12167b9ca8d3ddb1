/** Entry point of cloudinit and coreos-cloudinit: connects the program to the real process. */
import { createProcessIo } from '@cluster/cli'
import { systemClock } from '@cluster/prelude'
import { runCloudinit } from './cloudinit.ts'
import { runProgram } from './host.ts'

const interruption = new AbortController()
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interruption.abort())
// New directories must be world-readable, whatever the caller's umask is.
process.umask(0o022)

const input = {
  io: createProcessIo(process),
  clock: systemClock,
  signal: interruption.signal,
  run: runProgram,
  root: '',
}

// No top-level await: the program is bundled as CommonJS. The exit code is set, not forced, so that output is flushed.
void runCloudinit(process.argv.slice(2), input).then((exitCode) => {
  process.exitCode = exitCode
})
