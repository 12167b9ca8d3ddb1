/** Reads the answer to a prompt. */

/** Returns the next line of a stream, or `''` at its end. Rejects when the signal fires. */
export async function readLine(input: NodeJS.ReadableStream, signal?: AbortSignal): Promise<string> {
  const { createInterface } = await import('node:readline')
  signal?.throwIfAborted()
  // `terminal: false`, because readline would otherwise swallow Ctrl-C.
  const lines = createInterface({ input, terminal: false })
  return await new Promise<string>((resolve, reject) => {
    lines.once('line', resolve)
    lines.once('close', () => resolve(''))
    signal?.addEventListener('abort', () => reject(signal.reason))
  }).finally(() => lines.close())
}
