/** The request log of `fleetctl --debug`. It has no headers and no bodies, because they may hold secrets. */

import { describeError } from '@cluster/prelude'
import type { FleetTransport } from './transport.ts'

/**
 * Logs one line before each request, and one with its status or error.
 *
 * @param base the text before the path of a request, such as `https://10.0.0.1:2381`
 */
export function withRequestLog(
  transport: FleetTransport,
  base: string,
  log: ((line: string) => void) | undefined,
): FleetTransport {
  if (log === undefined) return transport
  return async (request) => {
    const [line, startMs] = [`${request.method} ${base}${request.path}`, performance.now()]
    const end = (result: string): void => log(`${line} ${result} (${Math.round(performance.now() - startMs)} ms)`)
    log(line)
    try {
      const response = await transport(request)
      end(String(response.status))
      return response
    } catch (error) {
      end(`failed: ${describeError(error).slice(0, 2).join(': ')}`)
      throw error
    }
  }
}
