/** Usage errors, printed alike by every program in two lines: the mistake, then a suggestion and where to get help. */
import { exitCodes } from './exit.ts'
import type { Io } from './io.ts'

/** A mistake on the command line. */
export type UsageError = {
  /** For example `unknown flag: --nosuch`. */
  readonly message: string
  /** The flag as it was typed, if the mistake is that no such flag exists. */
  readonly unknownFlag?: string
  /** Words that the user may have meant, closest first. */
  readonly suggestions?: readonly string[]
}

const suggestionsMax = 3

/**
 * Prints a usage error and returns exit code 2. Nothing goes to stdout, where a script would read it as a result.
 *
 * @param helpCommand the command line that prints the correct usage
 */
export function printUsageError(
  { stderr }: Pick<Io, 'stderr'>,
  { message, suggestions = [] }: UsageError,
  helpCommand: string,
): number {
  const words = suggestions.slice(0, suggestionsMax)
  const last = words.pop()
  const question =
    last === undefined ? '' : `Did you mean ${[...(words.length > 0 ? [words.join(', ')] : []), last].join(' or ')}? `
  stderr.write(`Error: ${message}\n${question}See "${helpCommand}"\n`)
  return exitCodes.usage
}
