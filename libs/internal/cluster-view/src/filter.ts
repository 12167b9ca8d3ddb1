/**
 * The filter of a list: `web@* state:failed,waiting -zone=b`. An item matches if every term holds.
 *
 * - `word` is a part of a name; with `*` or `?` it is a glob for the whole name.
 * - `field:value` compares a field, and `key=value` a machine's metadata. The value is a glob; commas separate
 *   alternatives.
 * - A leading `-` negates a term, and double quotes keep spaces. Case is ignored, except in metadata keys.
 * - A term that is still being typed, such as `state:` or `-`, is ignored.
 */
import { matchGlob } from '@cluster/unit-file/internal'

/** How a filter reads the items of one list. */
export type FilterSchema<Item> = {
  readonly names: (item: Item) => readonly string[]
  readonly fields: Readonly<Record<string, (item: Item) => readonly string[]>>
  /** The metadata of each machine that the item is on. */
  readonly metadata?: (item: Item) => readonly Readonly<Record<string, string>>[]
}

/** Compiles a filter. Every text is valid: `a:b` with an unknown field is part of a name, as in `disk:a.mount`. */
export function compileFilter<Item>(text: string, schema: FilterSchema<Item>): (item: Item) => boolean {
  const tests = (text.match(/(?:[^\s"]|"[^"]*"?)+/g) ?? []).flatMap((word) => {
    const isNegated = word.startsWith('-')
    const test = compileTerm(word.slice(isNegated ? 1 : 0).replaceAll('"', ''), schema)
    return test === undefined ? [] : [(item: Item) => test(item) !== isNegated]
  })
  return (item) => tests.every((test) => test(item))
}

function compileTerm<Item>(term: string, schema: FilterSchema<Item>): ((item: Item) => boolean) | undefined {
  const read = (values: (item: Item) => readonly string[], matches: ((value: string) => boolean) | undefined) =>
    matches && ((item: Item) => values(item).some((value) => matches(value.toLowerCase())))
  const [, field = '', fieldValue = ''] = /^(\w+):(.*)$/s.exec(term.toLowerCase()) ?? []
  const fieldOf = Object.hasOwn(schema.fields, field) ? schema.fields[field] : undefined
  if (fieldOf !== undefined) return read(fieldOf, compileAlternatives(fieldValue))
  const [, key, value = ''] = /^([^=]+)=(.*)$/s.exec(term) ?? []
  const { metadata } = schema
  if (key !== undefined && metadata !== undefined)
    return read(
      (item) => metadata(item).flatMap((each) => (Object.hasOwn(each, key) ? (each[key] ?? []) : [])),
      compileAlternatives(value.toLowerCase()),
    )
  const part = term.toLowerCase()
  if (part === '') return undefined
  return read(schema.names, isGlob(part) ? compileGlob(part) : (name) => name.includes(part))
}

function compileAlternatives(text: string): ((value: string) => boolean) | undefined {
  const globs = text.split(',').flatMap((glob) => (glob === '' ? [] : [compileGlob(glob)]))
  return globs.length === 0 ? undefined : (value) => globs.some((matches) => matches(value))
}

const isGlob = (text: string): boolean => /[*?]/.test(text)

function compileGlob(glob: string): (value: string) => boolean {
  if (!isGlob(glob)) return (value) => value === glob
  // Unit names contain backslashes, and Go's `*` stops at the slashes that metadata may contain.
  const pattern = glob.replace(/[\\[]/g, '\\$&').replaceAll('/', '\0')
  return (value) => matchGlob(pattern, value.replaceAll('/', '\0'))
}
