/** Splits a `command` or `entrypoint` that is written as one string. Compose runs no shell, and expands nothing. */
import { partitionPoint } from '@cluster/prelude'
import type { Problems } from '../problem.ts'
import type { Value } from '../value.ts'

/** Follows go-shellwords, which Compose uses: outside single quotes, a backslash escapes any character, and makes `\n` and `\t`. */
export function splitShellWords(command: Value, problems: Problems): readonly Value[] | undefined {
  const { text, at } = command
  const words: Value[] = []
  /** `sources` has the index in the command of each character. */
  let word: { text: string; readonly sources: number[] } | undefined
  /** The character that ends the open quote. The quotes of a command substitution stay in the word. */
  let closing: string | undefined
  const end = (): void => {
    if (word === undefined) return
    const { sources } = word
    const offsetOf = (index: number): number => partitionPoint(sources, (source) => source < index)
    const moved = command.substitutions.map((each) => ({
      ...each,
      start: offsetOf(each.start),
      end: offsetOf(each.end),
    }))
    words.push({ text: word.text, at, substitutions: moved.filter(({ start, end }) => start < end) })
    word = undefined
  }
  const refuse = (what: string) =>
    problems.error(at, `the command has ${what}`, 'correct the quotes, or write the command as a list of words')
  for (let index = 0; index < text.length; index++) {
    const character = text.charAt(index)
    if (closing === undefined && /[ \t\r\n]/.test(character)) {
      end()
      continue
    }
    if (closing === undefined && /[;&|<>]/.test(character)) {
      if (character === '>' && /^\d/.test(word?.text ?? '')) word = undefined
      const message = `Compose ignores the command from "${character}" on, because no shell runs it`
      problems.warn(at, message, 'write sh -c "…", or quote the character')
      end()
      return words
    }
    word ??= { text: '', sources: [] }
    if (character === '\\' && closing !== "'") {
      if (++index === text.length) return refuse('a backslash at its end')
      word.text += { n: '\n', t: '\t' }[text.charAt(index)] ?? text.charAt(index)
    } else if (character === closing) {
      if (/[`)]/.test(closing)) word.text += closing
      closing = undefined
    } else if (closing !== undefined) word.text += character
    else if (/["']/.test(character)) closing = character
    else if (character === ')' || (character === '(' && !word.text.endsWith('$'))) return refuse('a bare parenthesis')
    else {
      closing = { '`': '`', '(': ')' }[character]
      word.text += character
    }
    if (word.sources.length < word.text.length) word.sources.push(index)
  }
  end()
  return closing === undefined ? words : refuse('a quote that is not closed')
}
