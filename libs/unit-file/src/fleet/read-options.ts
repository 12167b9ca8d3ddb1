/**
 * Parses a unit file into its list of options, the canonical form in which units are stored, hashed and sent. Rules:
 * docs/rules/unit-files.md §2; differences from fleet 1.0: docs/compatibility/fleet-v1.md.
 */

import { err, ok, type Result, valueOr } from '@cluster/prelude'
import { byteStringOfText } from '../syntax/byte-text.ts'
import {
  type AssignmentBlock,
  type InvalidLineBlock,
  isComment,
  longLineBytesMax,
  type OverlongLineBlock,
  parseUnitFile,
  type UnitFileBlock,
} from '../syntax/source.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { type FleetParseError, fleetParseError, readAsFleet } from './read-fleet.ts'

/** The parser: `cluster` splits and joins lines as systemd does; `fleet` is fleet 1.0's, bugs included. */
export type UnitParserDialect = 'cluster' | 'fleet'

/**
 * The options of a unit file in file order, repeats and empty values kept. Continued values keep their line ends, as
 * fleet's do. Where systemd and fleet 1.0 agree on the lines of a file, both dialects give the same options.
 *
 * @param text bytes of the file, or its text in which U+DC80…U+DCFF stand for bytes that are not UTF-8
 */
export function readOptions(
  text: string | Uint8Array,
  rules: UnitParserDialect = 'cluster',
): Result<readonly UnitOption[], FleetParseError> {
  if (rules === 'fleet') return readAsFleet(text)
  const options: UnitOption[] = []
  for (const block of parseUnitFile(text).blocks) {
    if (isUnparsableBlock(block)) return err(blockToParseError(block))
    const option = blockToUnitOption(block)
    if (option !== undefined) options.push(option)
  }
  return ok(options)
}

/** The options of a unit file in their order, as fleet parses them. A text that cannot be parsed has none. */
export const readOptionsOrEmpty = (text: string | Uint8Array): readonly UnitOption[] => valueOr(readOptions(text), [])

/** A part of a unit file that makes the cluster reject the unit. */
export type UnparsableBlock = OverlongLineBlock | InvalidLineBlock

/** Whether this block makes the cluster reject the unit. Text before the first section is not part of the unit. */
export const isUnparsableBlock = (block: UnitFileBlock): block is UnparsableBlock =>
  block.kind === 'overlong' ||
  (block.kind === 'junk' &&
    (block.reason === 'broken-header' || (block.reason === 'no-equals-sign' && block.section !== undefined)))

/** The option that a block assigns, if any. */
export function blockToUnitOption(block: UnitFileBlock): UnitOption | undefined {
  if (block.kind === 'assignment') {
    const { section, key } = block
    return section === undefined ? undefined : { section, name: trimmed(key), value: writtenValue(block) }
  }
  // fleet keeps an option with an empty name, and it is part of the unit's hash.
  if (block.kind !== 'junk' || block.reason !== 'no-key' || block.section === undefined) return undefined
  return { section: block.section, name: '', value: trimmed(block.text.slice(1)) }
}

/** Leading or trailing characters that are white space to Go but not to systemd. fleet trims them before hashing. */
const goSpace = /[\t-\r \u0085\u00a0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]/.source
// Without the lookbehind, a run of spaces inside a value would take quadratic time.
const edgeSpaces = new RegExp(`^${goSpace}+|(?<!${goSpace})${goSpace}+$`, 'g')

const isPlainEdge = (code: number): boolean => code > 0x20 && code < 0x80

/** Trims Go's white space from a text that is already stripped of systemd's. */
const trimmed = (text: string): string =>
  text === '' || (isPlainEdge(text.charCodeAt(0)) && isPlainEdge(text.charCodeAt(text.length - 1)))
    ? text
    : text.replace(edgeSpaces, '')

/** The value as written, with the line breaks of its continuation lines. */
function writtenValue({ lines, lastLine, line, value }: AssignmentBlock): string {
  if (lastLine === line) return trimmed(value)
  const first = lines[0]?.text ?? ''
  const equals = first.indexOf('=')
  // The key itself is continued on the next line.
  if (equals === -1) return trimmed(value)
  // fleet 1.0 continues a value past a comment only if the comment ends in a backslash.
  const others = lines.slice(1).filter(({ text }) => !isComment(text) || text.endsWith('\\'))
  const written = trimmed([first.slice(equals + 1), ...others.map(({ text }) => text)].join('\n'))
  // Keep the newline after a dangling backslash, so that the rendered value does not swallow the next option.
  return written.endsWith('\\') ? `${written}\n` : written
}

/** Joins the continuation lines of an option's value as systemd does, dropping the comments between them. */
export function joinContinuationLines(value: string): string {
  if (!/\n|\\$/.test(value)) return value
  const [block] = parseUnitFile(`Key=${value}`).blocks
  return block?.kind === 'assignment' ? block.value : value
}

/** The values of a key of [Service] after its last empty assignment, with continuation lines joined. */
export function serviceValues(options: readonly UnitOption[], key: string) {
  const own = options.filter(({ section, name }) => section === 'Service' && name === key)
  return own
    .slice(own.findLastIndex(({ value }) => value === '') + 1)
    .map((option) => ({ option, value: joinContinuationLines(option.value) }))
}

/** The parse error for a block, with fleet's message, which scripts may depend on. */
export function blockToParseError(block: UnparsableBlock): FleetParseError {
  const { line } = block
  if (block.kind === 'overlong') return fleetParseError('line-too-long', line, String(longLineBytesMax))
  if (block.reason !== 'broken-header') {
    return fleetParseError(block.lines[0]?.end === '' ? 'end-in-option-name' : 'newline-in-option-name', line)
  }
  const close = block.text.indexOf(']')
  if (close === -1) return fleetParseError('section-not-closed', line)
  return fleetParseError('garbage-after-section', line, byteStringOfText(trimmed(block.text.slice(close + 1))))
}
