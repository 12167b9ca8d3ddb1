/** HTTP GET with retries, because the network or the server may not be ready while the machine boots. */
import { backoffMs, type Clock } from '@cluster/prelude'

export type HttpGetOptions = {
  readonly headers?: Readonly<Record<string, string>>
  /** Treat a status such as 404 as an error. Otherwise it means that the resource is absent. */
  readonly isRequired?: boolean
}

export type HttpGet = (url: string, options?: HttpGetOptions) => Promise<Uint8Array | undefined>

const triesMax = 15
const sizeBytesMax = 8 * 1024 * 1024

/** Retries after network errors and 5xx responses, with a back-off from 0.1 to 5 seconds. */
export const createHttpGet =
  (clock: Clock, signal: AbortSignal): HttpGet =>
  async (url, { headers = {}, isRequired = false } = {}) => {
    for (let tries = 1; ; tries += 1) {
      const answer = await request(url, headers, signal)
      if (answer instanceof Uint8Array) return answer
      if (answer.isAbsent && !isRequired) return undefined
      if (answer.isFinal || tries >= triesMax) throw new Error(`${url}: ${answer.why}`)
      await clock.sleep(backoffMs({ initialMs: 100, maxMs: 5000 }, tries - 1), signal)
      signal.throwIfAborted()
    }
  }

type Failed = { readonly why: string; readonly isFinal: boolean; readonly isAbsent?: boolean }

async function request(
  url: string,
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<Uint8Array | Failed> {
  try {
    const response = await fetch(url, { headers, signal: AbortSignal.any([signal, AbortSignal.timeout(10_000)]) })
    const isAbsent = response.status < 500
    if (!response.ok) return { why: `HTTP status ${response.status}`, isFinal: isAbsent, isAbsent }
    const bytes = new Uint8Array(await response.arrayBuffer())
    return bytes.length <= sizeBytesMax ? bytes : { why: `more than ${sizeBytesMax} bytes`, isFinal: true }
  } catch (error) {
    signal.throwIfAborted()
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error
    return { why: cause instanceof Error ? cause.message : String(cause), isFinal: false }
  }
}
