/**
 * Sanitizes values from the store, which are untrusted. This is the only place that limits their size, checks their
 * types and ranges, and escapes control characters. An invalid value is reported or left out; nothing throws.
 */
import type { UnitReason, UnitReport } from '@cluster/fleet-api'
import { decodeReport } from '@cluster/fleet-api/internal'
import { err, excerpt, ok, type Result, visibleControls } from '@cluster/prelude'

/** Why a stored value cannot be decoded. */
export type DecodeError = { readonly message: string }

/**
 * The fields of a JSON object by lower-case name. As in fleet, the later of two names that differ only in case wins.
 */
export type StoredFields = ReadonlyMap<string, unknown>

/** Size limits for registry values and names, in UTF-16 code units. docs/operating.md shows these numbers. */
export const registryLimits = {
  /** Far larger than any value that fleetd writes. */
  valueLengthMax: 256 * 1024,
  /** Fits the largest unit file even if every byte is escaped as `\uXXXX`. */
  unitLengthMax: 6.5 * 1024 * 1024,
  nameLengthMax: 256,
} as const
const lineLengthMax = 1000
const logLinesMax = 10
const entriesMax = 1000

/** Parses a stored value as a JSON object. */
export function readFields(
  value: string,
  lengthMax: number = registryLimits.valueLengthMax,
): Result<StoredFields, DecodeError> {
  if (value.length > lengthMax) return err({ message: `${value.length} characters, at most ${lengthMax} are read` })
  let parsed: unknown
  try {
    parsed = JSON.parse(value)
  } catch {
    return err({ message: `no JSON: ${excerpt(value)}` })
  }
  return typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed)
    ? ok(lowerCaseFields(parsed))
    : err({ message: `no JSON object: ${excerpt(value)}` })
}

export const lowerCaseFields = (value: object): StoredFields =>
  new Map(Object.entries(value).map(([name, field]) => [name.toLowerCase(), field]))

/** The value as one line of limited length with visible control characters; `''` if it is not a string. */
export function sanitizeLine(value: unknown): string {
  if (typeof value !== 'string') return ''
  return visibleControls(value.length > lineLengthMax ? `${value.slice(0, lineLengthMax - 1)}…` : value)
}

/** The value if it is a non-negative safe integer, otherwise 0. */
export const sanitizeCount = (value: unknown): number =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : 0

/** The value as milliseconds since 1970; 0 if it is outside the range of `Date`. */
export const sanitizeTime = (value: unknown): number => (sanitizeCount(value) <= 8.64e15 ? sanitizeCount(value) : 0)

export const asObject = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : {}

/** The string fields of an object, sanitized. Other fields are dropped. */
export const textsOf = (value: unknown): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(asObject(value))
      .filter(([, text]) => typeof text === 'string')
      .slice(0, entriesMax)
      .map(([name, text]) => [sanitizeLine(name), sanitizeLine(text)]),
  )

/** The value as a list of sanitized lines; `undefined` if it is not an array of strings. */
export const sanitizeLines = (value: unknown): readonly string[] | undefined =>
  Array.isArray(value) && value.length <= entriesMax && value.every((each) => typeof each === 'string')
    ? value.map(sanitizeLine)
    : undefined

/** The value as a sanitized unit report; `undefined` if it is not one. */
export function parseReport(value: unknown): UnitReport | undefined {
  const report = decodeReport(value)
  return report && sanitizeReport(report)
}

/** Sanitizes a report. The writer applies it too, so that a report compares equal to its stored copy. */
export const sanitizeReport = ({ invocation, job, order, hasEnded, reason, start }: UnitReport): UnitReport => ({
  invocation: lineOf(invocation),
  job: job && { kind: job.kind, result: sanitizeLine(job.result) },
  order: order !== undefined && isOrderId(order) ? order : undefined,
  hasEnded,
  reason: reason && sanitizeReason(reason),
  start: start && {
    status: start.status,
    outcome: start.outcome,
    reason: start.reason && sanitizeReason(start.reason),
  },
})

const sanitizeReason = (reason: UnitReason): UnitReason => ({
  kind: sanitizeLine(reason.kind),
  text: sanitizeLine(reason.text),
  about: lineOf(reason.about),
  line: lineOf(reason.line),
  hint: lineOf(reason.hint),
  log: reason.log?.slice(0, logLinesMax).map(sanitizeLine),
})

const lineOf = (text: string | undefined): string | undefined => (text === undefined ? undefined : sanitizeLine(text))

/** The IDs of orders are times in milliseconds since 1970. */
export const isOrderId = (id: string): boolean => /^\d{1,13}$/.test(id)

const dayMs = 86_400_000

/**
 * Whether an order's time is plausible, allowing a day of clock skew. An order from the far future would block all
 * later ones.
 */
export const isTimelyOrder = (id: string, nowMs: number): boolean => Number(id) <= nowMs + dayMs

/** Whether a key segment is acceptable as a unit name, machine ID or metadata name. */
export const isPlainName = (name: string): boolean =>
  name.length <= registryLimits.nameLengthMax && !name.includes('\t') && visibleControls(name) === name
