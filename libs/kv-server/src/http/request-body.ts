/** Reads the JSON request bodies of all endpoints except `/v2/keys`, as byte strings. */
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'
import { respondJsonError } from './plain-answers.ts'

/** Returns the whole body. If it exceeds the listener's limit, answers with an error and returns undefined. */
export function readBodyText(exchange: Exchange): ByteString | undefined {
  if (exchange.isBodyCut) {
    respondJsonError(exchange, 413, 'request body too large')
    return undefined
  }
  const { buffer, byteOffset, byteLength } = exchange.body
  return Buffer.from(buffer, byteOffset, byteLength).toString('latin1')
}
