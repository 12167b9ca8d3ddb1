/** Prompts on stderr and reads the answer from stdin. Loaded on demand, because few commands ask anything. */

import { addAbortSignal } from 'node:stream'
import { type Io, readLine, readPassword } from '@cluster/cli'

/** Returns the next line of stdin, or `''` at its end. Rejects when the signal fires. */
export async function promptLine(io: Io, question: string, signal: AbortSignal): Promise<string> {
  io.stderr.write(question)
  return await readLine(process.stdin, signal)
}

/** Like `promptLine`, without echo on a terminal. Without a terminal, no prompt is printed. */
export const promptPassword = (io: Io, question: string, signal: AbortSignal): Promise<string> =>
  process.stdin.isTTY ? readPassword(question, io.stderr, process.stdin) : promptLine(io, '', signal)

/** All bytes of stdin, or more than `bytesMax` of them; `undefined` if stdin is a terminal. Rejects when the signal fires. */
export async function readPipedInput(bytesMax: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
  if (process.stdin.isTTY) return undefined
  const parts: Buffer[] = []
  let length = 0
  for await (const part of addAbortSignal(signal, process.stdin)) {
    parts.push(part)
    length += part.length
    if (length > bytesMax) break
  }
  return Buffer.concat(parts)
}
