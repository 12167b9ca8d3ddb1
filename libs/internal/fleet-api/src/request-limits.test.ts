import * as v from 'valibot'
import { expect, it } from 'vitest'
import type { Route } from './route.ts'
import { routes } from './routes.ts'
import { decode } from './wire.ts'

type Shape = {
  readonly type: string
  readonly requirement?: unknown
  readonly pipe?: readonly Shape[]
  readonly entries?: Readonly<Record<string, Shape>>
  readonly options?: readonly Shape[]
} & { readonly [Part in 'wrapped' | 'item' | 'key' | 'value']?: Shape }

const stepsOf = (shape: Shape): readonly Shape[] => shape.pipe?.flatMap(stepsOf) ?? [shape]

/** A pattern is a limit if it is anchored, and has no open repetition outside of classes and lookaheads. */
const isLimit = ({ type, requirement }: Shape): boolean =>
  requirement instanceof RegExp
    ? /^\^(?!.*([*+]|,\})).*\$$/.test(requirement.source.replace(/\[.*?\]|\(\?!.*?\)|\\./g, ''))
    : ['max_length', 'max_entries'].includes(type)

/** The paths of the parts that have no limit. A type of schema that is unknown here needs one. */
function findUnlimited(shape: Shape | undefined, path: string): readonly string[] {
  if (shape === undefined || ['boolean', 'number', 'literal', 'picklist'].includes(shape.type)) return []
  const { type, entries, options, wrapped, item, key, value } = shape
  const isBounded = ['object', 'strict_object', 'optional', 'union', 'variant'].includes(type)
  const parts = [...Object.entries(entries ?? options ?? { wrapped, item, key, value })]
  return [
    ...(isBounded || stepsOf(shape).some(isLimit) ? [] : [path]),
    ...parts.flatMap(([name, part]) => findUnlimited(part, `${path}.${name}`)),
  ]
}

it('every string, list and record of every request has a limit', () => {
  const unlimited = Object.entries<Route>(routes).flatMap(([routeName, { name, query, body }]) =>
    [name, query, body].flatMap((schema) => findUnlimited(schema, routeName)),
  )
  expect(unlimited).toEqual([])
})

it('a missing limit is found at any depth', () => {
  const schema = v.object({ a: v.array(v.record(v.pipe(v.string(), v.regex(/^a+$/)), v.unknown())) })
  expect(findUnlimited(schema, '')).toEqual(['.a', '.a.item', '.a.item.key', '.a.item.value'])
})

it('the refusal names the field and its limit', () => {
  const error = '"roles": Invalid length: send at most 256 items'
  expect(decode(routes.putUser.body, { roles: Array(257).fill('viewer') })).toEqual({ ok: false, error })
})
