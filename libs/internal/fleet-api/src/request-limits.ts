/** Schemas with a size limit. Every string, list and record of a request has one; `request-limits.test.ts` checks that. */
import * as v from 'valibot'
import type { Schema } from './wire.ts'

// `decode` adds the field's path to a message that begins with "Invalid".
const tooLong = (max: number, unit: string): string => `Invalid length: send at most ${max} ${unit}`

/** `message` is the error for a value that is no string. The default limit is that of a path in Linux. */
export const limitedString = (max = 4096, message?: string): v.GenericSchema<string> =>
  v.pipe(v.string(message), v.maxLength(max, tooLong(max, 'characters')))

/** `message` is the error for a value that is no list. */
export const limitedArray = <Item>(item: Schema<Item>, max: number, message?: string): Schema<Item[]> =>
  v.pipe(v.array(item, message), v.maxLength(max, tooLong(max, 'items')))

/** A unit file or a part of one. Its comments are not stored, so the handler applies the limit of 1 MiB. */
export const unitText = limitedString(4 * 1024 * 1024)

/** As many as fit into a unit of 1 MiB. */
export const unitOptionsMax = 512 * 1024

/** The most operations in one `PATCH machines`. */
export const metadataChangesMax = 10_000

/** A count from 1 to `max`. `name` is that of its field, for the error. */
export function wholeNumber(name: string, max: number) {
  const invalid = `"${name}" is a whole number from 1 to ${max}`
  return v.pipe(v.number(invalid), v.integer(invalid), v.minValue(1, invalid), v.maxValue(max, invalid))
}
