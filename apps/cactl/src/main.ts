/** The entry point of cactl, which is also installed as etcd-ca. */
import { createProcessIo, readPassword, runCommandLine } from '@cluster/cli'
import { cactl } from './cactl.ts'
import { createCommandContext } from './context.ts'

const io = createProcessIo(process)
const ask = process.stdin.isTTY ? (question: string) => readPassword(question, io.stderr, process.stdin) : undefined
const surroundings = { io, ask, now: () => new Date() }

// No top-level await: the program is bundled as CommonJS. The exit code is set, not forced, so that output is flushed.
void runCommandLine(cactl, process.argv.slice(2), io, (settings) => createCommandContext(surroundings, settings)).then(
  (exitCode) => {
    process.exitCode = exitCode
  },
)
