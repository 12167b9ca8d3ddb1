/** Splits command-line arguments into flags and operands, in Go or GNU syntax. Every parser uses this tokenizer. */
import type { Flag } from './flags.ts'

/** The differences between the flag syntaxes of our programs. All of them accept both `-flag` and `--flag`. */
export type FlagSyntax = {
  /** Flags may follow operands. If false, the first operand ends the flags, as in Go's flag package. */
  readonly interspersed: boolean
  /** One-letter flags can be bundled: `-fn100` is `-f -n 100`. */
  readonly bundling: boolean
  /** A negative number such as `-5` is an operand. */
  readonly negativeOperands: boolean
}

/** The syntax of Go's flag package, which etcd, flannel and fleetd use. */
export const goSyntax: FlagSyntax = { interspersed: false, bundling: false, negativeOperands: false }

/** GNU-style syntax that also accepts Go's `-no-legend`, as every fleetctl up to 0.11 did. */
export const gnuSyntax: FlagSyntax = { interspersed: true, bundling: true, negativeOperands: false }

/** One token of a command line. `name` is a flag as it was spelled, without dashes; `typed` includes the dashes. */
export type ArgumentToken =
  /** A flag with its value. A boolean flag that was given without a value has the text `true`. */
  | { readonly kind: 'flag'; readonly name: string; readonly text: string }
  | { readonly kind: 'unknown' | 'no-value'; readonly name: string; readonly typed: string }
  /** An argument that starts with a dash but cannot be a flag: `---x`, `-=x`. */
  | { readonly kind: 'malformed'; readonly typed: string }
  /** `index` is the position in `argv`. */
  | { readonly kind: 'operand'; readonly text: string; readonly index: number }
  /** `--`: all later arguments are operands. */
  | { readonly kind: 'terminator'; readonly index: number }

/** Finds a flag by the name with which it was spelled. */
export type FlagLookup = (name: string) => Pick<Flag, 'isSwitch'> | undefined

/** Yields the tokens lazily, so that a caller can stop at the first error or at `--help`, as Go does. */
export function* scanArguments(
  argv: readonly string[],
  lookup: FlagLookup,
  syntax: FlagSyntax,
): Generator<ArgumentToken> {
  let hasFlagsEnded = false
  for (let index = 0; index < argv.length; index += 1) {
    const argument = argv[index] ?? ''
    if (!hasFlagsEnded && argument === '--') {
      hasFlagsEnded = true
      yield { kind: 'terminator', index }
    } else if (hasFlagsEnded || !looksLikeFlag(argument, syntax)) {
      hasFlagsEnded ||= !syntax.interspersed
      yield { kind: 'operand', text: argument, index }
    } else yield* scanFlag(argument, () => argv[++index], lookup, syntax)
  }
}

const looksLikeFlag = (argument: string, { negativeOperands }: FlagSyntax): boolean =>
  argument.startsWith('-') && argument !== '-' && !(negativeOperands && /^-\.?\d/.test(argument))

function scanFlag(
  argument: string,
  takeNext: () => string | undefined,
  lookup: FlagLookup,
  { bundling }: FlagSyntax,
): readonly ArgumentToken[] {
  const [, dashes, name, attached] = /^(--?)([^-=][^=]*)(?:=(.*))?$/s.exec(argument) ?? []
  if (name === undefined) return [{ kind: 'malformed', typed: argument }]
  const typed = `${dashes}${name}`
  const withValue = (flag: string, value: string | undefined): ArgumentToken => {
    const text = value ?? takeNext()
    return text === undefined ? { kind: 'no-value', name: flag, typed } : { kind: 'flag', name: flag, text }
  }
  const flag = lookup(name)
  if (flag !== undefined) return [withValue(name, attached ?? (flag.isSwitch ? 'true' : undefined))]
  const unknown: readonly ArgumentToken[] = [{ kind: 'unknown', name, typed }]
  if (!bundling || dashes === '--') return unknown
  const bundle: ArgumentToken[] = []
  for (let at = 1; at < argument.length; at += 1) {
    const letter = argument.charAt(at)
    const short = lookup(letter)
    if (short === undefined) return unknown
    if (!short.isSwitch) return [...bundle, withValue(letter, argument.slice(at + 1) || undefined)]
    bundle.push(withValue(letter, 'true'))
  }
  return bundle
}
