/** Log fields as plain values: errors with code and causes, secrets hidden, bounded in size and depth. */
import { isClusterError, type LogFields } from '@cluster/prelude'
import { Secret } from './secret.ts'

const hidden = '[secret]'
const depthMax = 5
const itemsMax = 100
const textLengthMax = 8192

/** Log fields with such a name are redacted, unless their value is a number. */
const sensitiveName = /(?:password|passphrase|passwd|secret|token|authorization|cookie|private_?key|credential)/i

/** Makes log fields JSON-safe. Never throws: an unprintable value becomes a marker such as `[circular]`. */
export const toJsonSafeLogFields = (fields: LogFields): LogFields =>
  printableRecord(Object.entries(fields), 0, new Set())

function printable(value: unknown, depth: number, above: ReadonlySet<object>): unknown {
  switch (typeof value) {
    case 'string':
      return printableText(value)
    case 'number':
      return roundForLog(value)
    case 'bigint':
      return value.toString()
    case 'symbol':
    case 'function':
      return `[${typeof value}]`
    case 'object':
      return value === null ? null : printableObject(value, depth, above)
    default:
      return value
  }
}

/** Rounds a measurement for a log: 30437.659287999995 → 30438, 0.12345 → 0.123. Integers are unchanged. */
export function roundForLog(value: number): number {
  if (Number.isInteger(value) || !Number.isFinite(value)) return value
  return Math.abs(value) >= 100 ? Math.round(value) : Number(value.toPrecision(3))
}

function printableObject(value: object, depth: number, above: ReadonlySet<object>): unknown {
  if (value instanceof Secret) return hidden
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? '[invalid date]' : value.toISOString()
  if (value instanceof URL) return printableText(value.href)
  if (above.has(value)) return '[circular]'
  if (depth >= depthMax) return '[deeper]'
  const inside = new Set(above).add(value)
  if (value instanceof Error) return printableError(value, depth, inside)
  if (ArrayBuffer.isView(value)) return `[${value.byteLength} bytes]`
  if (value instanceof Map) return printableRecord([...value], depth, inside)
  if (value instanceof Set || Array.isArray(value)) {
    const items = [...value]
    const shown = items.slice(0, itemsMax).map((item) => printable(item, depth + 1, inside))
    return items.length > itemsMax ? [...shown, `[${items.length - itemsMax} more]`] : shown
  }
  return printableRecord(Object.entries(value), depth, inside)
}

type Entries = readonly (readonly [unknown, unknown])[]

function printableRecord(entries: Entries, depth: number, above: ReadonlySet<object>): LogFields {
  const shown = entries.slice(0, itemsMax).map(([key, value]): [string, unknown] => {
    const isHidden = sensitiveName.test(String(key)) && value !== undefined && typeof value !== 'number'
    return [String(key), isHidden ? hidden : printable(value, depth + 1, above)]
  })
  if (entries.length > itemsMax) shown.push(['more', entries.length - itemsMax])
  return Object.fromEntries(shown)
}

function printableError(error: Error, depth: number, above: ReadonlySet<object>): Readonly<Record<string, unknown>> {
  const code = 'code' in error && typeof error.code === 'string' ? error.code : undefined
  // Errors with a code explain themselves; for all others, log the stack.
  const stack = code === undefined ? error.stack : undefined
  return {
    message: printableText(error.message),
    ...(code !== undefined && { code }),
    ...(isClusterError(error) && error.hint !== undefined && { hint: printableText(error.hint) }),
    ...(stack !== undefined && { stack: printableText(stack) }),
    ...(error.cause !== undefined && { cause: printable(error.cause, depth + 1, above) }),
  }
}

/** Hides the user and password of every URL in the text. */
export const redactUrlCredentials = (text: string): string =>
  text.replaceAll(/(\b[a-z][a-z0-9+.-]*:\/\/)[^\s/@]+@/gi, `$1${hidden}@`)

function printableText(text: string): string {
  const safe = redactUrlCredentials(text)
  return safe.length > textLengthMax ? `${safe.slice(0, textLengthMax)}… [${safe.length} characters]` : safe
}
