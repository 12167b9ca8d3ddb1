/** A node of the v2 tree, as snapshots of etcd 0.4 to 3.5 write it in JSON. Pure. */
import * as v from 'valibot'

/** Validates one level, so that a deep tree cannot overflow the stack. `Children` is null for a file. */
const nodeSchema = v.object({
  Path: v.optional(v.string(), ''),
  Value: v.optional(v.string(), ''),
  CreatedIndex: v.optional(v.number(), 0),
  ModifiedIndex: v.optional(v.number(), 0),
  ExpireTime: v.optional(v.string(), ''),
  // Not `v.record`, which drops the names `constructor` and `__proto__`: they are valid keys.
  Children: v.nullish(v.custom<Readonly<Record<string, unknown>>>((input) => typeof input === 'object')),
})

export type EtcdNode = v.InferOutput<typeof nodeSchema> & { readonly expiresMs: number | undefined }

/** Parses one node of the v2 tree from a snapshot's JSON. @returns `undefined` if the value is not a node */
export function parseEtcdNode(json: unknown): EtcdNode | undefined {
  const { success, output } = v.safeParse(nodeSchema, json)
  if (!success) return undefined
  // An `ExpireTime` of Go's zero time, in the year 1, means that the key never expires.
  const expiresMs = output.ExpireTime.startsWith('0001-') ? Number.NaN : Date.parse(output.ExpireTime)
  return { ...output, expiresMs: Number.isNaN(expiresMs) ? undefined : expiresMs }
}

const storeSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    Root: v.optional(v.unknown()),
    CurrentIndex: v.optional(v.number(), 0),
    /** etcd 0.4 may wrap the store's JSON, as base64. */
    state: v.optional(v.string()),
  }),
)

/** Parses the JSON of a store; `undefined` if the text is something else. */
export function parseEtcdStoreJson(text: string): v.InferOutput<typeof storeSchema> | undefined {
  const { success, output } = v.safeParse(storeSchema, text)
  return success ? output : undefined
}
