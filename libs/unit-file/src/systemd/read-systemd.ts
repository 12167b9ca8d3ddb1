/**
 * Parses one file as systemd 252 does: the assignments by section, and PID 1's messages about invalid lines.
 * evaluate-unit.ts interprets the assignments. Rules: docs/rules/unit-files.md §1.
 */

import type { UnitType } from '../names/unit-name.ts'
import { isValidUtf8, toPrintable } from '../syntax/byte-text.ts'
import { isRemovedOption, knownOption } from '../syntax/known-options.ts'
import { type Position, parseUnitFile } from '../syntax/source.ts'
import type { LineErrorKind, MessagePriority, UnitMessage } from '../values/unit-message.ts'

/** A file of a unit, main file or drop-in. */
export type SystemdFile = {
  /** The path that messages about this file mention. */
  readonly path?: string | undefined
  /** Bytes, or text in which U+DC80…U+DCFF stand for bytes that are not UTF-8. */
  readonly text: string | Uint8Array
}

/** An assignment to a key that systemd knows in that section. */
export type SystemdAssignment = {
  readonly section: string
  readonly key: string
  /** Joined and stripped; not unquoted, not expanded. */
  readonly value: string
  /** The last physical line of the assignment, which is the one that systemd's messages mention. */
  readonly line: number
  readonly keyAt: Position
  readonly file?: string | undefined
}

/** An item of a parsed file: an assignment or a message. */
export type AssignmentOrMessage =
  | { readonly kind: 'assignment'; readonly assignment: SystemdAssignment }
  | { readonly kind: 'message'; readonly message: UnitMessage }

/** The errno text with which parsing was aborted. */
export type ParseAbortErrno = 'Invalid argument' | 'Bad message' | 'No buffer space available'

/** The parsed items in order, and in `stop` the reason if parsing was aborted. */
export type ParsedSections = { readonly events: readonly AssignmentOrMessage[]; readonly stop?: ParseAbortErrno }

/** The type-specific section: `Service` for a service. */
export const typeSpecificSectionName = (type: UnitType): string => `${type.charAt(0).toUpperCase()}${type.slice(1)}`

/** Sections that a unit of a type may have; those of targets and devices have no keys. */
export const sectionsForUnitType = (type: UnitType): ReadonlySet<string> =>
  new Set(['Unit', typeSpecificSectionName(type), 'Install'])

/** Parses the assignments of one file, with a message for each invalid line. Every file starts outside any section. */
export function readSections(file: SystemdFile, type: UnitType): ParsedSections {
  const known = sectionsForUnitType(type)
  const events: AssignmentOrMessage[] = []
  const origin = file.path === undefined ? {} : { file: file.path }
  const say = (kind: LineErrorKind, line: number, text: string, priority: MessagePriority = 'warning'): void => {
    events.push({ kind: 'message', message: { kind, priority, line, text, ...origin } })
  }
  let section: string | undefined
  let skipping = false
  for (const block of parseUnitFile(file.text).blocks) {
    if (block.kind === 'comment' || block.kind === 'blank') continue
    if (block.kind === 'overlong') return { events, stop: 'No buffer space available' }
    if (!isValidUtf8(block.text)) {
      say('not-utf-8', block.lastLine, `String is not UTF-8 clean, ignoring assignment: ${toPrintable(block.text)}`)
      return { events, stop: 'Invalid argument' }
    }
    if (block.kind === 'junk' && block.reason === 'broken-header') {
      say('bad-header', block.lastLine, `Invalid section header '${block.text}'`, 'error')
      return { events, stop: 'Bad message' }
    }
    if (block.kind === 'header') {
      if (/[\0-\x1f"'\\\x7f]/.test(block.name)) {
        say('bad-header', block.lastLine, `Bad characters in section header '${block.text}'`, 'error')
        return { events, stop: 'Bad message' }
      }
      section = known.has(block.name) ? block.name : undefined
      skipping = section === undefined
      if (skipping && !block.name.startsWith('X-')) {
        say('unknown-section', block.lastLine, `Unknown section '${block.name}'. Ignoring.`)
      }
      continue
    }
    if (section === undefined) {
      if (!skipping) say('no-section', block.lastLine, 'Assignment outside of section. Ignoring.')
      continue
    }
    if (block.kind === 'assignment' && isRemovedOption(section, block.key)) {
      say('removed-key', block.lastLine, `Support for option ${block.key}= has been removed and it is ignored`, 'info')
      continue
    }
    if (block.kind === 'junk') {
      if (block.reason === 'no-key') say('no-key', block.lastLine, "Missing key name before '=', ignoring line.")
      else say('no-equals-sign', block.lastLine, "Missing '=', ignoring line.")
      continue
    }
    if (knownOption(section, block.key) === undefined) {
      const text = `Unknown key '${block.key}' in section [${section}], ignoring.`
      if (!block.key.startsWith('X-')) say('unknown-key', block.lastLine, text)
      continue
    }
    const { key, value, lastLine: line, at: keyAt } = block
    events.push({ kind: 'assignment', assignment: { section, key, value, line, keyAt, ...origin } })
  }
  return { events }
}
