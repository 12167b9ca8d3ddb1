/**
 * The identity of a unit's content in a fleet cluster: SHA-1 over its rendered options. Rules:
 * docs/rules/fleet.md §2.4.
 */
import { sha1 } from '@noble/hashes/legacy.js'
import { encodeText } from '../syntax/byte-text.ts'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'

/** The 20 bytes of the hash, as stored in fleet's `job/NAME/object`. */
export const hashBytes = (options: readonly UnitOption[]): Uint8Array => sha1(encodeText(renderOptions(options)))

/** The hash in 40 lower-case hex digits. */
export const hashOptions = (options: readonly UnitOption[]): string => hexOf(hashBytes(options))

/** The hash of a unit as it is stored: a text that `renderOptions` has written. */
export const hashStored = (text: Uint8Array): string => hexOf(sha1(text))

function hexOf(bytes: Uint8Array): string {
  let hex = ''
  for (const byte of bytes) hex += byte.toString(16).padStart(2, '0')
  return hex
}

/** The form that fleet prints: the first 7 digits. */
export const shortHash = (hash: string): string => hash.slice(0, 7)
