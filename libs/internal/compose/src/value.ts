/** Text that remembers its line, and which of its parts came from variables: those may be passwords. */
import type { Place } from './problem.ts'

/** The part of a text, from `start` to before `end`, that has replaced a variable. */
export type Substitution = {
  readonly name: string
  readonly start: number
  readonly end: number
  /** `file`: `.env` or an env file sets it. `default`: the text is that of `${NAME:-default}`. */
  readonly source: 'file' | 'default' | 'unset'
}

/** A scalar of a Compose file, after interpolation. */
export type Value = { readonly text: string; readonly at: Place; readonly substitutions: readonly Substitution[] }

export const literal = (text: string, at: Place): Value => ({ text, at, substitutions: [] })

/** A part of a value, with the substitutions that reach into it. */
export function sliceValue({ text, at, substitutions }: Value, start: number, end = text.length): Value {
  const inside = substitutions.filter((each) =>
    each.start === each.end ? each.start >= start && each.end <= end : each.start < end && each.end > start,
  )
  const moved = inside.map((each) => ({ ...each, start: Math.max(each.start - start, 0), end: each.end - start }))
  return { text: text.slice(start, end), at, substitutions: moved }
}

/** Text that is made from values, and that counts as a whole as coming from their variables. */
export const derive = (text: string, first: Value, ...others: readonly Value[]): Value => ({
  text,
  at: first.at,
  substitutions: [first, ...others]
    .flatMap(({ substitutions }) => substitutions)
    .map((each) => ({ ...each, start: 0, end: text.length })),
})
