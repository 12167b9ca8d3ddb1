/** Replaces `$NAME` and `${NAME…}`. Rules: the Compose specification, "Interpolation". */
import { textBytesMax } from '../directory.ts'
import type { Place, Problems } from '../problem.ts'
import type { Substitution, Value } from '../value.ts'

export type Lookup = (name: string) => string | undefined

const depthMax = 32

/** An invalid expression and a required variable without a value are errors. The caller reports unset variables. */
export function interpolate(template: string, at: Place, lookup: Lookup, problems: Problems): Value {
  let text = ''
  const substitutions: Substitution[] = []

  function substitute(name: string, operator: string, argument: string, depth: number): void {
    const [value, start] = [lookup(name), text.length]
    const isSet = operator.startsWith(':') ? Boolean(value) : value !== undefined
    const kind = operator.at(-1)
    if (kind === '?' && !isSet) {
      const message = `the variable ${name} is required${argument && `: ${argument}`}`
      problems.error(at, message, 'set it in .env; the variables of the shell are not read')
    }
    const isArgument = kind === '+' || (kind === '-' && !isSet)
    if (!isArgument) text += value ?? ''
    else if (kind === '-' || isSet) expand(argument, depth + 1)
    const source = isArgument ? 'default' : value === undefined ? 'unset' : 'file'
    substitutions.push({ name, start, end: text.length, source })
  }

  function expand(input: string, depth: number): undefined {
    const pattern = /\$(?:(\$)|([A-Za-z_]\w*)|\{(?:([A-Za-z_]\w*)(\}|:?[-+?]))?)/g
    let position = 0
    for (let found = pattern.exec(input); found !== null; found = pattern.exec(input)) {
      const [, dollar, bare, braced, operator = ''] = found
      text += input.slice(position, found.index)
      position = pattern.lastIndex
      const end = operator.length === 0 || operator === '}' ? position - 1 : closingBraceOf(input, position)
      if (depth > depthMax || text.length > textBytesMax)
        return problems.error(at, 'the value is too large', 'simplify it')
      if (dollar !== undefined) text += '$'
      else if (bare !== undefined) substitute(bare, '', '', depth)
      else if (braced === undefined || end === -1)
        return problems.error(at, 'a "${" does not begin a valid variable', `write \${NAME}, or $$ for a literal $`)
      else substitute(braced, operator, input.slice(position, Math.max(end, position)), depth)
      position = pattern.lastIndex = end + 1
    }
    text += input.slice(position)
  }

  expand(template, 0)
  return { text, at, substitutions }
}

/** The brace that closes an expression on its line. Like Compose, it takes the last one if they are unbalanced. */
function closingBraceOf(input: string, start: number): number {
  let [open, last] = [1, -1]
  for (let index = start; index < input.length && input[index] !== '\n' && open > 0; index++) {
    if (input[index] === '}') [open, last] = [open - 1, index]
    // Compose skips the character after an opening brace, so `{}` counts as open.
    else if (input[index] === '{')
      [open, index, last] = [open + 1, index + 1, input[index + 1] === '}' ? index + 1 : last]
  }
  return last
}
