/**
 * The identity of a unit's content in a fleet cluster: SHA-1 over its rendered options. Rules:
 * docs/rules/fleet.md §2.4.
 */
import { sha1 } from '@noble/hashes/legacy.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { encodeText } from '../syntax/byte-text.ts'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'

/** The hash in 40 lower-case hex digits. */
export const hashOptions = (options: readonly UnitOption[]): string =>
  hashRenderedUnit(encodeText(renderOptions(options)))

/** The hash of a unit as it is stored: a text that `renderOptions` has written. */
export const hashRenderedUnit = (text: Uint8Array): string => bytesToHex(sha1(text))

/** The form that fleet prints: the first 7 digits. */
export const shortHash = (hash: string): string => hash.slice(0, 7)
