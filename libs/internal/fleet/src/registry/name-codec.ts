/** The value of `PREFIX-data/names/NAME`, and of the further pages `NAME.1`, `NAME.2`, … of a large name. Not in fleet. */
import type { NameRecord } from '@cluster/rollout'
import { nameRecordSchema } from '@cluster/rollout'
import { parseStoredJson } from './stored-value.ts'

export const namePageCodec = {
  schema: nameRecordSchema,
  encode: (page: NameRecord): string => JSON.stringify(page),
  decode: (text: string) => parseStoredJson<NameRecord>(nameRecordSchema, text),
}
