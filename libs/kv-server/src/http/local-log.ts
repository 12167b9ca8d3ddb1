/** `/config/local/log`: sets this member's log level. Needs no permission, as in etcd: see docs/compatibility. */
import { parseFirstGoJson, readGoFields, stringFieldReader } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'
import { respondJsonError, respondMethodNotAllowed } from './plain-answers.ts'
import { bodyText } from './request-body.ts'

/** etcd's log levels, from least to most verbose. */
export type LogLevel = 'critical' | 'error' | 'warning' | 'notice' | 'info' | 'debug' | 'trace'

/** The accepted spellings of each level, including digits. */
const levels: Readonly<Record<string, LogLevel>> = {
  CRITICAL: 'critical',
  C: 'critical',
  ERROR: 'error',
  E: 'error',
  '0': 'error',
  WARNING: 'warning',
  W: 'warning',
  '1': 'warning',
  NOTICE: 'notice',
  N: 'notice',
  '2': 'notice',
  INFO: 'info',
  I: 'info',
  '3': 'info',
  DEBUG: 'debug',
  D: 'debug',
  '4': 'debug',
  TRACE: 'trace',
  T: 'trace',
  '5': 'trace',
}

/** Parses `{"Level":"INFO"}` and passes the level to `setLevel`. */
export function handleSetLogLevel(exchange: Exchange, setLevel: (level: LogLevel) => void): void {
  if (exchange.method !== 'PUT') {
    respondMethodNotAllowed(exchange, 'PUT')
    return
  }
  let name: ByteString = ''
  const body = bodyText(exchange)
  if (body === undefined) return
  const json = parseFirstGoJson(body)
  const readName = stringFieldReader((text) => {
    name = text
  })
  if (!json.ok || readGoFields(json.value, { Level: readName }, '') !== undefined) {
    respondJsonError(exchange, 400, 'Invalid json body')
    return
  }
  const level = levels[name.toUpperCase()]
  if (level === undefined) {
    respondJsonError(exchange, 400, `Invalid log level ${name}`)
    return
  }
  setLevel(level)
  exchange.respond(204, '', '')
}
