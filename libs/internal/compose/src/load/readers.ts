/** Building blocks that turn YAML nodes into typed values. A reader reports what is wrong, and then returns nothing. */
import { parseGoDuration } from '@cluster/go-text'
import { nearestWord } from '@cluster/prelude'
import type { Place, Problems } from '../problem.ts'
import type { Value } from '../value.ts'
import type { YamlNode } from './yaml-nodes.ts'

export type ReadContext = {
  readonly problems: Problems
  /** Without `.env`, an unset variable is an error: a clone that lacks the file would get empty passwords. */
  readonly hasEnvFile: boolean
}

export type Reader<T> = (node: YamlNode, context: ReadContext) => T | undefined

export type ValueOf<Read> = Read extends Reader<infer T> ? T : never

/** A number or a boolean, with its line. */
export type Located<T> = { readonly value: T; readonly at: Place }

/** Reports a node of the wrong form. It does not quote the value, which may come from a variable. */
export const expected = ({ at, key }: YamlNode, what: string, { problems }: ReadContext): undefined =>
  problems.error(at, `${key || 'the file'} has an invalid value`, `write ${what}`)

export const text: Reader<Value> = (node, context) => {
  if (node.kind !== 'scalar') return expected(node, 'a single value; put it in quotes if it has ": "', context)
  const { problems, hasEnvFile } = context
  for (const { name, source } of node.value.substitutions) {
    if (source !== 'unset') continue
    if (hasEnvFile) problems.warn(node.at, `the variable ${name} is not set, and counts as empty`, 'set it in .env')
    else {
      const remedy =
        'create .env beside the Compose file, even an empty one, or name one with --env-file; the shell is not read'
      problems.error(node.at, `the variable ${name} is not set, and there is no .env`, remedy)
    }
  }
  return node.value
}

/** A scalar that `parse` understands. `what` describes its forms. */
export const parsed =
  <T>(what: string, parse: (value: Value) => T | undefined): Reader<T> =>
  (node, context) => {
    const value = text(node, context)
    return value && (parse(value) ?? expected(node, what, context))
  }

export const matching = (pattern: RegExp, what: string): Reader<Value> =>
  parsed(what, (value) => (pattern.test(value.text) ? value : undefined))

export const oneOf = <const Word extends string>(...words: readonly Word[]): Reader<Located<Word>> =>
  located(words.join(', ').replace(/, (?!.*,)/, ' or '), (text) => words.find((word) => word === text))

const located = <T>(what: string, parse: (text: string) => T | undefined): Reader<Located<T>> =>
  parsed(what, ({ text, at }) => {
    const value = parse(text)
    return value === undefined ? undefined : { value, at }
  })

export const boolean = located('true or false', (text) =>
  /^(?:true|y|yes|on)$/i.test(text) ? true : /^(?:false|n|no|off)$/i.test(text) ? false : undefined,
)

export const integer = located('a whole number', (text) => (/^[-+]?\d{1,15}$/.test(text) ? Number(text) : undefined))

export const decimal = located('a number, such as 1.5', (text) =>
  /^\d{0,9}\.?\d+$/.test(text) ? Number(text) : undefined,
)

/** In bytes. Every suffix is binary, as in docker. */
export const size = located('a size, such as 512m', (text) => {
  const [, amount, unit = ''] = /^(-1|\d{1,15}(?:\.\d+)?) ?(?:([kmgt])i?)?b?$/i.exec(text) ?? []
  return amount === undefined ? undefined : Math.floor(Number(amount) * 1024 ** ' kmgt'.indexOf(unit.toLowerCase()))
})

/** In milliseconds. Compose adds days and weeks to Go's units. */
export const duration = located('a duration, such as 1m30s', (text) =>
  parseGoDuration(text.replace(/(\d{1,9})([dw])/g, (_, count, unit) => `${count * (unit === 'd' ? 24 : 168)}h`)),
)

/** Of items with the same `identityOf`, the last one counts, in the position of the first. */
export const listOf =
  <T>(read: Reader<T>, identityOf?: (item: T) => string): Reader<readonly T[]> =>
  (node, context) => {
    if (node.kind !== 'list') return expected(node, 'a list, with "- " before each item', context)
    const items = node.items.flatMap((item) => [read(item, context)].filter((each) => each !== undefined))
    return identityOf === undefined ? items : [...new Map(items.map((item) => [identityOf(item), item])).values()]
  }

export const texts = listOf(text, (value) => value.text)

export const mapOf =
  <T>(read: Reader<T>): Reader<ReadonlyMap<string, T>> =>
  (node, context) => {
    if (node.kind !== 'map') return expected(node, 'a mapping of names to values, or a list of plain items', context)
    const entries = [...node.entries].map(([key, child]) => [key, read(child, context)] as const)
    return new Map(entries.flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])))
  }

/** Refuses a key that is no plain name. It becomes part of the names of files. The pattern is that of Compose's schema. */
export function checkName({ key, at }: YamlNode, kind: string, { problems }: ReadContext): void {
  if (!/^[\w.-]+$/.test(key))
    problems.error(at, `${key} cannot be the name of a ${kind}`, 'use letters, digits, ".", "_" and "-"')
}

/** The top-level definitions of one kind, by name. */
export const definitionsOf = <T>(kind: string, read: Reader<T>): Reader<ReadonlyMap<string, T>> =>
  mapOf((node, context) => {
    checkName(node, kind, context)
    return read(node, context)
  })

/** Chooses a reader by the form of the node. */
export const either =
  <T>(scalar: Reader<T>, other: Reader<T>): Reader<T> =>
  (node, context) =>
    (node.kind === 'scalar' ? scalar : other)(node, context)

export const mapped =
  <T, U>(read: Reader<T>, convert: (value: T, context: ReadContext, node: YamlNode) => U | undefined): Reader<U> =>
  (node, context) => {
    const value = read(node, context)
    return value === undefined ? undefined : convert(value, context, node)
  }

/** The values of a mapping's keys. A key whose reader gives nothing is not part of the type. */
export type Fields<Readers> = { readonly at: Place } & {
  readonly [Key in keyof Readers as [ValueOf<Readers[Key]>] extends [never] ? never : Key]?: ValueOf<Readers[Key]>
}

/** A mapping with these keys, and any that start with `x-`. An empty mapping may be null, and so may each value. */
export const fields =
  <const Readers extends Readonly<Record<string, Reader<unknown>>>>(readers: Readers): Reader<Fields<Readers>> =>
  (node, context) => {
    if (node.kind !== 'map' && node.kind !== 'null')
      return expected(node, 'a mapping, with one key on each line', context)
    const values: Record<string, unknown> = { at: node.at }
    for (const [key, child] of node.kind === 'map' ? node.entries : []) {
      if (Object.hasOwn(readers, key)) values[key] = child.kind === 'null' ? undefined : readers[key]?.(child, context)
      else if (key === 'x-fleet')
        context.problems.error(child.at, 'x-fleet belongs to a service', 'move it below services.NAME')
      else if (!key.startsWith('x-')) {
        const near = nearestWord(key, Object.keys(readers))
        const remedy = near === undefined ? 'remove it, or correct its indentation' : `write ${near}`
        context.problems.error(child.at, `${node.key || 'a Compose file'} has no key ${key}`, remedy)
      }
    }
    // The compiler cannot relate each value to the reader of its key.
    return values as Fields<Readers>
  }

/** A key whose absence changes nothing here. */
export const noEffect: Reader<never> = () => undefined

/** A key that has an effect under Compose, and none here. */
export const ignored =
  (remedy = 'remove it'): Reader<never> =>
  ({ at, key }, { problems }) =>
    problems.warn(at, `${key} is ignored`, remedy)

/** A key without which the service would not work as meant. */
export const refused =
  (remedy: string): Reader<never> =>
  ({ at, key }, { problems }) =>
    problems.error(at, `${key} is not supported`, remedy)

/** The same reader for several keys. */
export const each = <const Key extends string, T>(keys: readonly Key[], read: Reader<T>) =>
  Object.fromEntries(keys.map((key) => [key, read])) as Record<Key, Reader<T>>
