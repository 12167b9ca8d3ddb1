/** Prompts on stderr and reads the answer from stdin, or a value from a file. Loaded on demand, because few commands ask anything. */

import { createReadStream } from 'node:fs'
import { addAbortSignal, type Readable } from 'node:stream'
import { type Io, readLine, readPassword } from '@cluster/cli'
import { err, ok, type Result } from '@cluster/prelude'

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
  return process.stdin.isTTY ? undefined : await readBytes(process.stdin, bytesMax, signal)
}

/** Like `readPipedInput`, for a path. The error is a code such as `ENOENT`, because Node's message has the path. */
export async function readFileOrPipe(
  path: string,
  bytesMax: number,
  signal: AbortSignal,
): Promise<Result<Uint8Array, string>> {
  try {
    return ok(await readBytes(createReadStream(path), bytesMax, signal))
  } catch (error) {
    signal.throwIfAborted()
    return err(error instanceof Error && 'code' in error ? String(error.code) : 'EIO')
  }
}

async function readBytes(stream: Readable, bytesMax: number, signal: AbortSignal): Promise<Uint8Array> {
  const parts: Buffer[] = []
  let length = 0
  for await (const part of addAbortSignal(signal, stream)) {
    parts.push(part)
    length += part.length
    if (length > bytesMax) break
  }
  return Buffer.concat(parts)
}
