/**
 * Tokenizes a command line like Go's flag package: one or two dashes, a value after `=` or in the next argument, and
 * the first non-flag argument ends the flags.
 */

export type GoFlag =
  /** A boolean flag without a value has the text `true`. `next` is the index of the next argument. */
  | { readonly kind: 'flag'; readonly name: string; readonly text: string; readonly next: number }
  /** An unknown flag. `typed` is its spelling on the command line, without a value. */
  | { readonly kind: 'unknown'; readonly name: string; readonly typed: string }
  /** A flag that needs a value but is the last argument. */
  | { readonly kind: 'no-value'; readonly name: string; readonly typed: string }

/** Looks up whether a flag is boolean (`switch`) or takes a value; `undefined` for an unknown flag. */
export type GoFlagKind = (name: string) => 'switch' | 'value' | undefined

/** Reads the flag at index `at`; `undefined` if that argument is not a flag. */
export function readGoFlag(words: readonly string[], at: number, kindOf: GoFlagKind): GoFlag | undefined {
  const word = words[at] ?? ''
  const [, name, , attached] = /^--?([^-=][^=]*)(=(.*))?$/s.exec(word) ?? []
  if (name === undefined) return undefined
  const typed = word.replace(/=.*$/s, '')
  const kind = kindOf(name)
  if (kind === undefined) return { kind: 'unknown', name, typed }
  if (attached !== undefined) return { kind: 'flag', name, text: attached, next: at + 1 }
  if (kind === 'switch') return { kind: 'flag', name, text: 'true', next: at + 1 }
  const text = words[at + 1]
  return text === undefined ? { kind: 'no-value', name, typed } : { kind: 'flag', name, text, next: at + 2 }
}

/** The positional arguments: from the first non-flag on, or everything after `--`. */
export type GoRest = { readonly kind: 'rest'; readonly words: readonly string[]; readonly isBehindDashes: boolean }

/**
 * Yields the flags one by one, so that the caller can stop where Go would. Ends with `rest` or with an invalid flag.
 */
export function* readGoFlags(words: readonly string[], kindOf: GoFlagKind): Generator<GoFlag | GoRest, undefined> {
  let at = 0
  while (at < words.length) {
    const flag = readGoFlag(words, at, kindOf)
    if (flag === undefined) break
    yield flag
    if (flag.kind !== 'flag') return
    at = flag.next
  }
  const isBehindDashes = words[at] === '--'
  yield { kind: 'rest', words: words.slice(isBehindDashes ? at + 1 : at), isBehindDashes }
}
