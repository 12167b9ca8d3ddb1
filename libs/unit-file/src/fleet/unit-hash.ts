/** The identity of a unit's content in a fleet cluster: SHA-1 over its rendered options (docs/rules/fleet.md §2.4). */
import { sha1 } from '@noble/hashes/legacy.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { encodeText } from '../syntax/byte-text.ts'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'

/** The unit's content hash: the SHA-1 of its rendered options, as 40 lower-case hex digits. */
export const hashOptions = (options: readonly UnitOption[]): string =>
  hashRenderedUnit(encodeText(renderOptions(options)))

/** The same hash as `hashOptions`, computed from a unit's stored text (the output of `renderOptions`). */
export const hashRenderedUnit = (text: Uint8Array): string => bytesToHex(sha1(text))

/** Abbreviates a unit hash to its first 7 digits, as fleet prints it. */
export const shortHash = (hash: string): string => hash.slice(0, 7)
