/** The values of the v3 scripts: templates, bytes, revisions and matchers. Format: tools/vectors/README.md. */
import { createHash } from 'node:crypto'
import { isJsonObject, type RecordedCase } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'

export type Scope = {
  /** The store's revision when the script began. */
  readonly base: number
  /** They may be 64-bit numbers, as text. */
  readonly variables: Map<string, unknown>
  /** The time since the script began. None of its leases is older. */
  readonly elapsedMs: () => number
}

/** Fills in `{{name}}`, `{{name+3}}` and `{{rev+3}}`; unknown names stay. */
export const expandIn = ({ base, variables }: Scope, text: string): string =>
  text.replace(/\{\{\s*(\w+)\s*([+-]\d+)?\s*\}\}/g, (whole, name: string, offset: string | undefined) => {
    const value = name === 'rev' ? base : variables.get(name)
    if (value === undefined) return whole
    return String(offset === undefined ? value : BigInt(String(value)) + BigInt(offset))
  })

export function bytesIn(scope: Scope, value: unknown): Buffer {
  if (typeof value === 'string') return Buffer.from(expandIn(scope, value))
  if (Array.isArray(value)) return Buffer.concat(value.map((part) => bytesIn(scope, part)))
  if (isJsonObject(value) && typeof value['$hex'] === 'string') return Buffer.from(value['$hex'], 'hex')
  const fill = isJsonObject(value) ? value['$fill'] : undefined
  if (isJsonObject(fill)) return Buffer.alloc(Number(fill['count']), String(fill['char']), 'latin1')
  throw new Error(`the script has no bytes where it needs some: ${JSON.stringify(value)}`)
}

/** Bytes as the recordings show them. */
export function showBytes(bytes: Buffer): unknown {
  if (bytes.length > 300) {
    return bytes.every((byte) => byte === bytes[0])
      ? { $fill: { char: bytes.toString('latin1', 0, 1), count: bytes.length } }
      : { $sha256: createHash('sha256').update(bytes).digest('hex'), length: bytes.length }
  }
  const isControl = (byte: number): boolean => (byte < 32 && byte !== 9 && byte !== 10) || byte === 127
  const text = bytes.toString()
  return Buffer.from(text).equals(bytes) && !bytes.some(isControl) ? text : { $hex: bytes.toString('hex') }
}

/** Reduces each header to its revision. The IDs and the term of the outer one are shown only if they are wrong. */
export function withoutIds(scope: Scope, value: unknown, isOuter = true): unknown {
  if (Array.isArray(value)) return value.map((item) => withoutIds(scope, item, false))
  if (!isJsonObject(value)) return value
  const header = ({ cluster_id: cluster, member_id: member, raft_term: term, revision }: RecordedCase) => {
    const { variables } = scope
    const isRight =
      `${cluster} ${member}` === `${variables.get('cluster')} ${variables.get('member')}` && Number(term) > 0
    const ids = (cluster ?? member ?? term) === undefined ? false : `${cluster} ${member} ${term}`
    return { ...(revision === undefined ? {} : { revision }), ...(isRight || !isOuter ? {} : { ids }) }
  }
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [
      name,
      name === 'header' && isJsonObject(inner) ? header(inner) : withoutIds(scope, inner, isOuter && name === 'result'),
    ]),
  )
}

/** Every place where `actual` is not what the pattern asks for. */
export function mismatchesIn(scope: Scope, expected: unknown, actual: unknown, at: string): readonly Difference[] {
  const unless = (fits: boolean): readonly Difference[] => (fits ? [] : [{ at, expected, actual }])
  // The revision in a header that should not be there does not matter, and may differ from run to run.
  if (expected === undefined && actual !== undefined && ['response.header', 'body.header'].includes(at))
    return [{ at, expected, actual: 'a header' }]
  if (expected === '<any>') return unless(actual !== undefined)
  if (Array.isArray(expected)) {
    if (!Array.isArray(actual) || expected.length !== actual.length) return unless(false)
    return expected.flatMap((item, index) => mismatchesIn(scope, item, actual[index], `${at}[${index}]`))
  }
  if (typeof expected === 'string') {
    const wanted = expandIn(scope, expected)
    return unless(wanted === actual || (expected.startsWith('{{') && wanted === String(actual)))
  }
  if (!isJsonObject(expected)) return unless(expected === actual)
  const fits = fitsMatcher(scope, expected, actual)
  if (fits !== undefined) return unless(fits)
  if (!isJsonObject(actual)) return unless(false)
  const names = new Set([...Object.keys(expected), ...Object.keys(actual)])
  return [...names].flatMap((name) => mismatchesIn(scope, expected[name], actual[name], `${at}.${name}`))
}

/** Undefined if the pattern is an ordinary object. */
function fitsMatcher(scope: Scope, pattern: RecordedCase, actual: unknown): boolean | undefined {
  const fits = (expected: unknown, item: unknown): boolean => mismatchesIn(scope, expected, item, '').length === 0
  const { $rev, $between, $re, $oneOf, $b64, $hex, $fill, $unordered } = pattern
  if (typeof $rev === 'number') return String(actual) === String(scope.base + $rev)
  if (Array.isArray($between)) return isRemainingTtl(scope, Number(actual ?? 0), $between)
  if (typeof $re === 'string') return typeof actual === 'string' && new RegExp(expandIn(scope, $re)).test(actual)
  if (Array.isArray($oneOf)) return $oneOf.some((one) => fits(one, actual))
  if ($b64 !== undefined) return actual === bytesIn(scope, $b64).toString('base64')
  if (($hex ?? $fill) !== undefined)
    return JSON.stringify(showBytes(bytesIn(scope, pattern))) === JSON.stringify(actual)
  if (!Array.isArray($unordered)) return undefined
  if (!Array.isArray(actual) || actual.length !== $unordered.length) return false
  const left: unknown[] = [...actual]
  return $unordered.every((one) => {
    const index = left.findIndex((item) => fits(one, item))
    return index >= 0 && left.splice(index, 1).length === 1
  })
}

/**
 * The recordings use `$between` only for what remains of a lease's TTL, in whole seconds. Its upper end is the granted
 * TTL, and its lower end assumes a fast machine. A TTL may be below that only by time that has really passed.
 */
const isRemainingTtl = ({ elapsedMs }: Scope, ttl: number, [least = 0, granted = 0]: readonly number[]): boolean =>
  ttl <= granted && ttl >= Math.min(least, granted - Math.ceil(elapsedMs() / 1000))
