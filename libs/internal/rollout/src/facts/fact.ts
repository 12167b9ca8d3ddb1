/**
 * A fact is a `kind` with fields. One schema gives its type, its stored form and its form in the API, and one function
 * renders it (docs/decisions/037-facts-are-data.md).
 */
import * as v from 'valibot'

/** Gives the name under which a message shows the machine with this ID. */
export type MachineNamer = (id: string) => string

type DeepReadonly<Value> = { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> }

/** The type of the stored value that a schema decodes. */
export type Stored<Schema extends v.GenericSchema> = DeepReadonly<v.InferOutput<Schema>>

/** The schema of facts of these kinds, which have the same fields. */
export const fact = <const Kind extends string, Fields extends v.ObjectEntries>(kinds: Kind[], fields: Fields) =>
  v.object({ kind: v.picklist(kinds), ...fields })

/** A union of facts. One from a newer version decodes as `unknown`, so that the record around it stays readable. */
export function factUnion<const Options extends v.VariantOptions<'kind'>>(
  ...options: Options
): v.GenericSchema<unknown, Readonly<v.InferOutput<Options[number]> | { kind: 'unknown' }>> {
  return v.fallback(v.variant('kind', [...options, fact(['unknown'], {})]), { kind: 'unknown' })
}

/** The rendering of the kind `unknown`. */
export const unknownFactText = 'a reason that this version does not know'

/** A text that is equal for equal facts, whatever the order of their fields. */
export function factKey(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value ?? null)
  if (Array.isArray(value)) return `[${value.map(factKey).join()}]`
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  const texts = fields.map(([name, field]) => `${JSON.stringify(name)}:${factKey(field)}`)
  return `{${texts.sort().join()}}`
}
