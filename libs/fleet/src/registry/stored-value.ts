/**
 * Checks values that others wrote to the store. Whoever can write there is a stranger. So here, and only here, their
 * values get limits of size and depth, the types and ranges that readers rely on, and lose control characters. A value
 * that cannot be used is reported as damaged or left out; nothing throws.
 */
import type { UnitReason, UnitReport } from '@cluster/fleet-api'
import { decodeReport } from '@cluster/fleet-api/internal'
import { err, excerpt, ok, type Result, visibleControls } from '@cluster/prelude'

/** Why a stored value cannot be used. */
export type DecodeError = { readonly message: string }

/** Members of a JSON object by their names in lower case; of two that differ in case only the later counts, as in fleet. */
export type StoredFields = ReadonlyMap<string, unknown>

/** What is read of the registry, in UTF-16 units. docs/operating.md shows these numbers. */
export const registryLimits = {
  /** Far more than any of our own values has. */
  valueLengthMax: 256 * 1024,
  /** The largest unit, with every byte spelled in six characters. */
  unitLengthMax: 6.5 * 1024 * 1024,
  nameLengthMax: 256,
} as const
const lineLengthMax = 1000
const logLinesMax = 10
const entriesMax = 1000

/** The members of a stored object. */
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
    ? ok(foldNames(parsed))
    : err({ message: `no JSON object: ${excerpt(value)}` })
}

export const foldNames = (value: object): StoredFields =>
  new Map(Object.entries(value).map(([name, field]) => [name.toLowerCase(), field]))

/** One line for people, or an identity; `''` for what is no text. */
export function lineOr(value: unknown): string {
  if (typeof value !== 'string') return ''
  return visibleControls(value.length > lineLengthMax ? `${value.slice(0, lineLengthMax - 1)}…` : value)
}

/** A count or a time: a whole number that is not negative, else 0. */
export const countOr = (value: unknown): number =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : 0

/** The time in milliseconds since 1970; 0 for one that no calendar has. */
export const timeOr = (value: unknown): number => (countOr(value) <= 8.64e15 ? countOr(value) : 0)

export const objectOr = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : {}

/** Names and texts of an object; what is no text is left out. */
export const textsOf = (value: unknown): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(objectOr(value))
      .filter(([, text]) => typeof text === 'string')
      .slice(0, entriesMax)
      .map(([name, text]) => [lineOr(name), lineOr(text)]),
  )

/** A list of lines; `undefined` for anything else. */
export const linesOr = (value: unknown): readonly string[] | undefined =>
  Array.isArray(value) && value.length <= entriesMax && value.every((each) => typeof each === 'string')
    ? value.map(lineOr)
    : undefined

/** What a machine says of a unit beyond its states; `undefined` for what is none. */
export function reportOr(value: unknown): UnitReport | undefined {
  const report = decodeReport(value)
  return report && sanitizeReport(report)
}

/** The report as everybody reads it. Written so, too: it is compared with what stands there. */
export const sanitizeReport = ({ invocation, job, order, hasEnded, reason, start }: UnitReport): UnitReport => ({
  invocation: lineOf(invocation),
  job: job && { kind: job.kind, result: lineOr(job.result) },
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
  kind: lineOr(reason.kind),
  text: lineOr(reason.text),
  about: lineOf(reason.about),
  line: lineOf(reason.line),
  hint: lineOf(reason.hint),
  log: reason.log?.slice(0, logLinesMax).map(lineOr),
})

const lineOf = (text: string | undefined): string | undefined => (text === undefined ? undefined : lineOr(text))

/** The IDs of orders are times in milliseconds since 1970. */
export const isOrderId = (id: string): boolean => /^\d{1,13}$/.test(id)

const dayMs = 86_400_000

/** Whether an order can have been given by now, by the clock of any machine: none comes after one from the far future. */
export const isTimelyOrder = (id: string, nowMs: number): boolean => Number(id) <= nowMs + dayMs

/** Whether a part of a key can be the name of a unit, a machine or a piece of metadata. */
export const isPlainName = (name: string): boolean =>
  name.length <= registryLimits.nameLengthMax && !name.includes('\t') && visibleControls(name) === name
