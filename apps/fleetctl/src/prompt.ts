/** Prompts on stderr and reads the answer from stdin. Loaded on demand, because few commands ask anything. */
import { createInterface } from 'node:readline'
import { type Io, readPassword } from '@cluster/cli'

/** Returns the next line of stdin, or `''` at its end. Rejects when the signal fires. */
export async function promptLine(io: Io, question: string, signal: AbortSignal): Promise<string> {
  // `terminal: false`, because readline would otherwise swallow Ctrl-C.
  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false })
  try {
    io.stderr.write(question)
    return await new Promise((resolve, reject) => {
      lines.once('line', resolve)
      lines.once('close', () => resolve(''))
      signal.addEventListener('abort', () => reject(signal.reason))
    })
  } finally {
    lines.close()
  }
}

/** Like `promptLine`, without echo on a terminal. Without a terminal, no prompt is printed. */
export const promptPassword = (io: Io, question: string, signal: AbortSignal): Promise<string> =>
  process.stdin.isTTY ? readPassword(question, io.stderr, process.stdin) : promptLine(io, '', signal)
