/** The value of `PREFIX-data/names/NAME`, and of the further pages `NAME.1`, `NAME.2`, … of a large name. Not in fleet. */
import type { NameRecord } from '@cluster/rollout'
import * as v from 'valibot'
import { parseStoredJson } from './stored-value.ts'

const schema: v.GenericSchema<unknown, NameRecord> = v.object({
  groups: v.array(v.string()),
  application: v.optional(v.string()),
  conflicts: v.optional(v.array(v.string())),
  instances: v.array(
    v.object({
      label: v.pipe(v.string(), v.regex(/^[a-z\d-]{1,63}$/)),
      unit: v.string(),
      machine: v.string(),
      addresses: v.array(v.pipe(v.string(), v.regex(/^[\da-f.:]{2,45}$/i))),
      ports: v.array(
        v.object({
          name: v.pipe(v.string(), v.regex(/^[a-z\d-]{1,62}$/)),
          protocol: v.picklist(['tcp', 'udp']),
          port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
        }),
      ),
      status: v.picklist(['ready', 'draining', 'unready']),
    }),
  ),
})

export const namePageCodec = {
  encode: (page: NameRecord): string => JSON.stringify(page),
  decode: (text: string) => parseStoredJson(schema, text),
}
