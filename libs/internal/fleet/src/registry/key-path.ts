/**
 * Path templates of registry keys: `/job/{unit}/target`. A template is appended to the prefix, so one that begins with `-`
 * lies beside the prefix, where the registry's watch does not see it. A last part in brackets is optional:
 * `/job/{unit}/order[-{machine}]`.
 */
import type { Key } from '@cluster/kv'
import { getOrCreate } from '@cluster/prelude'

type NamesIn<Path> = Path extends `${string}{${infer Name}}${infer Rest}` ? [Name, ...NamesIn<Rest>] : []
type RequiredNames<Path> = NamesIn<Path extends `${infer Head}[${string}` ? Head : Path>
type OptionalNames<Path> = NamesIn<Path extends `${string}[${infer Tail}]` ? Tail : ''>
type Strings<Names> = { [At in keyof Names]: string }

/** The values for a template's placeholders, in order. */
export type PathArgs<Path> = [...Strings<RequiredNames<Path>>, ...Partial<Strings<OptionalNames<Path>>>]

/** The values of a template's placeholders, by name. */
export type PathParams<Path> = { readonly [Name in RequiredNames<Path>[number]]: string } & {
  readonly [Name in OptionalNames<Path>[number]]?: string
}

/** The template without its optional part, and with it. Both are the same if it has none. */
const variantsOf = (path: string): readonly [short: string, long: string] => [
  path.replace(/\[.*\]$/, ''),
  path.replace(/[[\]]/g, ''),
]

/** The parts between the placeholders, by template. Each loop of each new leader compiles all templates again. */
const literalsByTemplate = new Map<string, readonly (readonly string[])[]>()

/** Compiles a template into a function from the placeholders' values to the key. */
export function compileKeyTemplate(prefix: Key, path: string): (...args: readonly (string | undefined)[]) => Key {
  const root = prefix === '/' && path.startsWith('/') ? '' : prefix
  const [short = [], long = []] = getOrCreate(literalsByTemplate, path, () =>
    variantsOf(path).map((variant) => variant.split(/\{\w+\}/)),
  )
  return (...args) => {
    const literals = args[long.length - 2] === undefined ? short : long
    let key = `${root}${literals[0]}`
    for (let at = 1; at < literals.length; at++) key += `${args[at - 1]}${literals[at]}`
    return key
  }
}

/** Compiles a template below the prefix into a function from a key's segments to the placeholders' values, if it matches. */
export function compileKeyMatcher(path: string): (segments: readonly string[]) => Record<string, string> | undefined {
  const parseSegment = (segment: string) => {
    const [literal = '', name] = segment.split(/[{}]/)
    return { literal, name }
  }
  const variants = [...new Set(variantsOf(path))].map((variant) => variant.slice(1).split('/').map(parseSegment))
  return (segments) => {
    const pattern = variants.find(
      (variant) =>
        variant.length === segments.length &&
        variant.every(({ literal, name }, at) =>
          name === undefined ? segments[at] === literal : segments[at]?.startsWith(literal),
        ),
    )
    if (pattern === undefined) return undefined
    const params: Record<string, string> = {}
    pattern.forEach(({ literal, name }, at) => {
      if (name !== undefined) params[name] = segments[at]?.slice(literal.length) ?? ''
    })
    return params
  }
}
