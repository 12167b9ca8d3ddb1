/** A stack of what-if questions as one line of text: `lose m1 zone=b; relabel m3 role=db`. */
import { err, ok, type Result } from '@cluster/prelude'

/** The arguments of each kind. A MACHINE is a name, an ID, or `KEY=VALUE` for all machines with that metadata. */
const usages = {
  lose: 'MACHINE...',
  drain: 'MACHINE...',
  cordon: 'MACHINE...',
  uncordon: 'MACHINE...',
  /** One new machine with this metadata. Here, in `recover` and in `relabel`, `+memory=4G` sets an amount of its capacity. */
  add: '[KEY=VALUE...]',
  /** A machine that is down returns. One that the cluster does not know is given by its full ID. */
  recover: 'MACHINE [KEY=VALUE...]',
  relabel: 'MACHINE KEY=VALUE|KEY-...',
  start: 'UNIT...',
  stop: 'UNIT...',
  remove: 'UNIT...',
  /** Adds lines to [X-Fleet], or with `-` drops a value or a whole key. */
  edit: 'UNIT KEY=VALUE|-KEY[=VALUE]...',
  move: 'UNIT [MACHINE]',
} as const

type QuestionKind = keyof typeof usages

export const questionKinds: readonly string[] = Object.keys(usages)

/** One hypothetical change, with machines and units as an operator names them. */
export type Question = { readonly kind: QuestionKind; readonly args: readonly string[] }

const isKind = (word: string): word is QuestionKind => Object.hasOwn(usages, word)

/** Parses the text of {@link renderQuestions}. An empty text has no questions. The error is a one-line message. */
export function parseQuestions(text: string): Result<readonly Question[], string> {
  const questions: Question[] = []
  for (const part of text.split(';')) {
    const [kind, ...args] = part.split(/[ \t]+/).filter((word) => word !== '')
    if (kind === undefined) continue
    if (!isKind(kind)) return err(`${kind} is none of ${Object.keys(usages).join(', ')}`)
    const required = usages[kind].split(' ').filter((word) => !word.startsWith('[')).length
    if (args.length < required || (kind === 'move' && args.length > 2)) return err(`${kind} takes ${usages[kind]}`)
    questions.push({ kind, args: args.map(unescapeWord) })
  }
  return ok(questions)
}

/** Renders questions as one line. Spaces and `;` inside an argument are escaped as in unit names: `\x20`. */
export const renderQuestions = (questions: readonly Question[]): string =>
  questions.map(({ kind, args }) => [kind, ...args.map(escapeWord)].join(' ')).join('; ')

// Other escapes are left alone, because they are part of unit names such as `a\x2db.mount`.
const escapeWord = (word: string): string =>
  word.replace(/[ \t;]|\\(?=x(?:09|20|3b|5c))/g, (found) => `\\x${found.charCodeAt(0).toString(16).padStart(2, '0')}`)

const unescapeWord = (word: string): string =>
  word.replace(/\\x(09|20|3b|5c)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
