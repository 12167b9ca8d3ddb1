/** The value of `PREFIX-data/names/NAME`, and of the further pages `NAME.1`, `NAME.2`, … of a large name. Not in fleet. */
import type { NameRecord } from '@cluster/rollout'
import { nameRecordSchema } from '@cluster/rollout/internal'
import { storedAs } from './application-codecs.ts'
import { namePageForm } from './previous-forms.ts'
import { parseStoredJson } from './stored-value.ts'

const storedSchema = storedAs<NameRecord>(nameRecordSchema, namePageForm)

export const namePageCodec = {
  schema: nameRecordSchema,
  encode: (page: NameRecord): string => JSON.stringify(namePageForm.write(page)),
  decode: (text: string) => parseStoredJson(storedSchema, text),
}
