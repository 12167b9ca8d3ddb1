/**
 * Sanitizes values from the store, which are untrusted. This is the only place that limits their size, checks their
 * types and ranges, and escapes control characters. An invalid value is reported or left out; nothing throws.
 */

import type { AgentUnitReport, UnitFailureReason } from '@cluster/fleet-api'
import { agentUnitReportSchema, decodeWire, invocationPattern } from '@cluster/fleet-api'
import { err, escapeControlCharacters, excerpt, ok, type Result } from '@cluster/prelude'
import * as v from 'valibot'

/** Why a stored value cannot be decoded. */
export type DecodeError = { readonly message: string }

/** Size limits for registry values and names, in UTF-16 code units. docs/reference/store.md shows these numbers. */
export const registryLimits = {
  /** Far larger than any value that fleetd writes. */
  valueLengthMax: 256 * 1024,
  /** Fits the largest unit file even if every byte is escaped as `\uXXXX`. */
  unitLengthMax: 6.5 * 1024 * 1024,
  nameLengthMax: 256,
} as const

/** Size limits of the values that a machine writes, in UTF-8 bytes. The store enforces them for agents. */
export const agentValueLimits = {
  /** A machine's presence, a unit's state and a completion record. */
  recordBytesMax: 16 * 1024,
  /** About 500 volumes and directories. */
  inventoryBytesMax: 64 * 1024,
} as const

/** The length of a text in UTF-8. */
export const utf8Length = (text: string): number => new TextEncoder().encode(text).length

/** How to read a registry that is too large as a whole. A unit whose file is left out is unreadable, and keeps running. */
export const registryRangeOptions = { omitValuesAboveBytes: 64 * 1024 } as const

const lineLengthMax = 1000
const logLinesMax = 10
const entriesMax = 1000

/** Parses a stored JSON object with a schema. The error is the message of the first field that is invalid. */
export function parseStoredJson<Value>(
  schema: v.GenericSchema<unknown, Value>,
  text: string,
  lengthMax: number = registryLimits.valueLengthMax,
): Result<Value, DecodeError> {
  if (text.length > lengthMax) return err({ message: `${text.length} characters, and the limit is ${lengthMax}` })
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch {
    return err({ message: `no JSON: ${excerpt(text)}` })
  }
  if (!isJsonObject(json)) return err({ message: `no JSON object: ${excerpt(text)}` })
  const parsed = v.safeParse(schema, json, { abortEarly: true })
  return parsed.success ? ok(parsed.output) : err({ message: parsed.issues[0].message })
}

/** Whether a parsed JSON value is an object, and not an array or `null`. */
export const isJsonObject = (json: unknown): json is object =>
  typeof json === 'object' && json !== null && !Array.isArray(json)

const entriesOf = (json: unknown): [string, unknown][] => (isJsonObject(json) ? Object.entries(json) : [])
const mapOf = (json: unknown) => new Map(entriesOf(json))

/** A schema that accepts any value, and converts it with `read`. */
const lenientSchema = <Value>(read: (json: unknown) => Value) => v.pipe(v.unknown(), v.transform(read))

/**
 * The schema of an object whose field names match in any case, as in fleet; of two such names the later one wins. Any
 * other value counts as an empty object.
 */
export function caseInsensitiveObjectSchema<Entries extends v.ObjectEntries>(entries: Entries) {
  const names = Object.keys(entries)
  const spellings = new Map(names.map((name) => [name.toLowerCase(), name]))
  const respell = (json: unknown) => {
    const fields: Record<string, unknown> = {}
    for (const name of names) fields[name] = undefined
    for (const [given, value] of entriesOf(json)) {
      const name = spellings.get(given.toLowerCase())
      if (name !== undefined) fields[name] = value
    }
    return fields
  }
  return v.pipe(v.unknown(), v.transform(respell), v.object(entries))
}

/** The schema of an object as a `Map`. Unlike `v.record` it keeps names such as `constructor`. */
export const objectAsMapSchema = <Value>(value: v.GenericSchema<unknown, Value>) =>
  v.pipe(v.unknown(), v.transform(mapOf), v.map(v.string(), value))

/** The schema of a field that counts as absent if it is invalid. */
export const absentIfInvalid = <Schema extends v.GenericSchema>(schema: Schema) =>
  v.fallback(v.optional(schema), undefined)

/** A field as one sanitized line; `''` if it is not a string. Not `v.fallback`, which is slow for a missing field. */
export const sanitizedLineSchema = lenientSchema((json) => (typeof json === 'string' ? sanitizeLine(json) : ''))
/** A field as a non-negative safe integer; 0 if it is anything else. */
export const nonNegativeIntegerSchema = v.fallback(v.pipe(v.number(), v.safeInteger(), v.minValue(0)), 0)
/** A field as milliseconds since 1970; 0 if it is outside the range of `Date`. */
export const epochMsSchema = v.fallback(v.pipe(nonNegativeIntegerSchema, v.maxValue(8.64e15)), 0)
export const booleanOrFalseSchema = v.fallback(v.boolean(), false)

/** A field as a list of sanitized lines. It is invalid, with this message, unless it is a short array of strings. */
export const sanitizedLinesSchema = (message?: string, lengthMax = entriesMax) =>
  v.pipe(
    v.array(v.pipe(v.string(message), v.transform(sanitizeLine)), message),
    v.maxLength(lengthMax, message),
    v.readonly(),
  )

/** A field as a record of sanitized lines. Entries that are not strings are dropped. */
export const metadataSchema = lenientSchema((json) => {
  const lines = entriesOf(json).flatMap(([name, value]) => (typeof value === 'string' ? [[name, value] as const] : []))
  return Object.fromEntries(
    lines.slice(0, entriesMax).map(([name, value]) => [sanitizeLine(name), sanitizeLine(value)]),
  )
})

/** A field as a sanitized unit report; `undefined` if it is not one. */
export const unitReportSchema = lenientSchema((json) => {
  const decoded = json === undefined ? undefined : decodeWire(agentUnitReportSchema, json)
  const report = decoded?.ok ? decoded.value : undefined
  return report && sanitizeUnitReport(report)
})

/** The text as one line of limited length, with visible control characters. */
export function sanitizeLine(text: string): string {
  return escapeControlCharacters(text.length > lineLengthMax ? `${text.slice(0, lineLengthMax - 1)}…` : text)
}

/** `status` advises root to append the checksum to the record, so an agent must not choose either freely. */
const isOfSeedScript = ({ checksum, record }: { readonly checksum: string; readonly record: string }): boolean =>
  /^(?:[0-9a-f]{64}|other|directory)$/.test(checksum) &&
  /\.state\/[0-9a-f]+\.record\.earlier$/.test(record.slice(0, 200))

/** Sanitizes a report. The writer applies it too, so that a report compares equal to its stored copy. */
function sanitizeUnitReport(report: AgentUnitReport): AgentUnitReport {
  const { fetch, health, job, lastFailure, order, ports, reason, restartLoop, start, startedAtMs } = report
  return {
    anonymousVolumes: report.anonymousVolumes?.slice(0, 10).map((path) => sanitizeLine(path.slice(0, 100))),
    fetch: fetch && { hash: sanitizeLine(fetch.hash), reason: fetch.reason && sanitizeReason(fetch.reason) },
    fileConflicts: report.fileConflicts
      ?.filter(isOfSeedScript)
      .slice(0, 3)
      .map(({ path, checksum, record }) => ({
        path: sanitizeLine(path.slice(0, 200)),
        checksum: sanitizeLine(checksum.slice(0, 64)),
        record: sanitizeLine(record.slice(0, 200)),
      })),
    health: health && { status: health.status, text: lineOf(health.text) },
    ignoredKeys: report.ignoredKeys?.slice(0, 50).map((key) => sanitizeLine(key.slice(0, 30))),
    isInspecting: report.isInspecting,
    isStoppedByTarget: report.isStoppedByTarget,
    isOutdated: report.isOutdated,
    machineText: lineOf(report.machineText),
    optionsHash: lineOf(report.optionsHash),
    ports: ports && Object.fromEntries(Object.entries(ports).map(([name, port]) => [sanitizeLine(name), port])),
    // `JSON.parse` reads 1e999 as Infinity, which the API would send as `null`, and no client could decode.
    startedAtMs: Number.isFinite(startedAtMs) ? startedAtMs : undefined,
    timer: report.timer,
    quiesced: report.quiesced?.filter(Number.isSafeInteger).slice(0, 250),
    invocation: lineOf(report.invocation),
    job: job && { kind: job.kind, result: sanitizeLine(job.result) },
    order: order !== undefined && isUnitCommandId(order) ? order : undefined,
    hasEnded: report.hasEnded,
    wasStopped: report.wasStopped,
    reason: reason && sanitizeReason(reason),
    refusedText: lineOf(report.refusedText),
    lastFailure: lastFailure && sanitizeReason(lastFailure),
    restartLoop: restartLoop && sanitizeReason(restartLoop),
    restarts: report.restarts,
    start: start && {
      status: start.status,
      outcome: start.outcome,
      reason: start.reason && sanitizeReason(start.reason),
    },
  }
}

/**
 * Encodes a value with its report, shortened to fit `agentValueLimits.recordBytesMax`: first without the oldest log lines,
 * then with shorter texts.
 */
export function encodeWithReport(report: AgentUnitReport, encode: (report: AgentUnitReport) => string): string {
  const whole = sanitizeUnitReport(report)
  let text = encode(whole)
  for (let lines = logLinesMax - 1; utf8Length(text) > agentValueLimits.recordBytesMax && lines >= -1; lines--) {
    text = encode(mapReasons(whole, (reason) => (lines < 0 ? briefReason(reason) : withLastLogLines(reason, lines))))
  }
  return text
}

/** The report with only the kind and the beginning of its reasons. */
export const briefUnitReport = (report: AgentUnitReport): AgentUnitReport => mapReasons(report, briefReason)

const briefReason = ({ kind, text }: UnitFailureReason): UnitFailureReason => ({ kind, text: text.slice(0, 200) })

const withLastLogLines = (reason: UnitFailureReason, lines: number): UnitFailureReason => ({
  ...reason,
  log: lines === 0 ? undefined : reason.log?.slice(-lines),
})

const mapReasons = (
  report: AgentUnitReport,
  change: (reason: UnitFailureReason) => UnitFailureReason,
): AgentUnitReport => ({
  ...report,
  reason: report.reason && change(report.reason),
  lastFailure: report.lastFailure && change(report.lastFailure),
  restartLoop: report.restartLoop && change(report.restartLoop),
  start: report.start && { ...report.start, reason: report.start.reason && change(report.start.reason) },
})

const sanitizeReason = (reason: UnitFailureReason): UnitFailureReason => ({
  kind: reason.kind,
  text: sanitizeLine(reason.text),
  about: lineOf(reason.about),
  line: lineOf(reason.line),
  hint: lineOf(reason.hint),
  log: reason.log?.slice(0, logLinesMax).map(sanitizeLine),
  invocation: invocationPattern.test(reason.invocation ?? '') ? reason.invocation : undefined,
})

const lineOf = (text: string | undefined): string | undefined => (text === undefined ? undefined : sanitizeLine(text))

/** The ID of a start, stop or restart command is its time in milliseconds since the Unix epoch, padded so that IDs sort as text. */
export const isUnitCommandId = (id: string): boolean => /^\d{13}$/.test(id)

const dayMs = 86_400_000

/**
 * Whether the time in the ID of a start, stop or restart command is plausible, allowing a day of clock skew. A command
 * from the far future would block all later ones.
 */
export const isCommandTimePlausible = (id: string, nowMs: number): boolean => Number(id) <= nowMs + dayMs

/**
 * Whether later commands must get higher IDs than this one, which a machine says it has carried out. The bound is lower
 * than that of `isCommandTimePlausible`, so that a false report cannot push new IDs out of the range that agents accept.
 */
export const isTakenCommandPlausible = (id: string, nowMs: number): boolean =>
  isUnitCommandId(id) && Number(id) <= nowMs + dayMs / 2

/** Whether a key segment is acceptable as a unit name, machine ID or metadata name. */
export const isValidKeySegment = (name: string): boolean =>
  name.length <= registryLimits.nameLengthMax && !name.includes('\t') && escapeControlCharacters(name) === name
