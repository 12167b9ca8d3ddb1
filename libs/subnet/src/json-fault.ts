/**
 * Locates a JSON syntax error and suggests a fix for common causes, such as pasted typographic quotes or shell quoting.
 * `JSON.parse` gives no such help.
 */
import { formatCodePoint } from '@cluster/prelude'

/** The first syntax error in a text. */
export type JsonSyntaxError = {
  /** `line 1, column 2: expected a name in double quotes, found “ (U+201C)` */
  readonly text: string
  /** A suggested fix, if there is one. */
  readonly hint?: string | undefined
}

/** Formats an offset as line and column, both counted from 1. */
export function lineAndColumn(text: string, offset: number): string {
  const before = text.slice(0, offset).split('\n')
  return `line ${before.length}, column ${[...(before.at(-1) ?? '')].length + 1}`
}

/** Quotes that word processors, web pages and chats put in place of `"`. */
const typographic = /[\u00ab\u00bb\u2018-\u201f\u2032-\u2037\u2039\u203a\u301d-\u301f\uff02]/u

/** A hint for each kind of unexpected character. */
const remedies: readonly (readonly [found: RegExp, hint: string])[] = [
  [/[\r\n]/, 'write the text on one line'],
  [typographic, 'write straight double quotes (") in place of typographic ones'],
  [/'/, 'write double quotes (") in place of single ones'],
  [/[\s\u200b-\u200f\u2060\ufeff]/u, 'remove this character: it only looks like a space, or like nothing'],
  [/[/#]/, 'JSON has no comments: remove it'],
  [/[}\]]/, 'remove the comma before it, or write what is missing'],
  [/[\p{L}\d._-]/u, 'put names and texts in double quotes; in a shell, put single quotes around the whole text'],
]

/** Finds the first syntax error; `undefined` for valid JSON. */
export function findJsonSyntaxError(text: string): JsonSyntaxError | undefined {
  const stop = scan(text)
  if (stop === undefined) return undefined
  // A typographic quote inside a string causes an error only later, so report the quote itself.
  const wrongQuote = text.slice(0, stop.at).search(typographic)
  const at = wrongQuote < 0 ? stop.at : wrongQuote
  const found = String.fromCodePoint(text.codePointAt(at) ?? 0)
  const expected = wrongQuote < 0 ? stop.expected : 'a double quote'
  if (at >= text.length) return { text: `${lineAndColumn(text, at)}: expected ${expected}, found the end of the text` }
  const hint = remedies.find(([words]) => words.test(found))?.[1]
  return { text: `${lineAndColumn(text, at)}: expected ${expected}, found ${named(found)}`, hint }
}

/** Describes a character, with its code point unless it is printable ASCII. */
function named(character: string): string {
  if (character === '\n') return 'a line break'
  if (/^[!-~]$/.test(character)) return character
  const number = formatCodePoint(character)
  return /^[\p{L}\p{N}\p{P}\p{S}]$/u.test(character) ? `${character} (${number})` : number
}

type Stop = { readonly at: number; readonly expected: string }

const literal = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const plainText = /[^"\\\u0000-\u001f]*/y
const escaped = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
const space = /[ \t\r\n]*/y

/** Scans with an explicit stack, because deep nesting would overflow the call stack. */
function scan(text: string): Stop | undefined {
  const open: ('{' | '[')[] = []
  let at = 0
  let next: 'value' | 'name' | 'colon' | 'more' = 'value'
  /** An object or a list has just begun, and may end at once. */
  let isFirst = false
  const skip = (words: RegExp): boolean => {
    words.lastIndex = at
    const isThere = words.test(text)
    if (isThere) at = words.lastIndex
    return isThere
  }
  for (;;) {
    skip(space)
    const word = text[at]
    const inside = open.at(-1)
    const end = inside === '{' ? '}' : ']'
    if (inside !== undefined && word === end && (isFirst || next === 'more')) {
      open.pop()
      at += 1
      next = 'more'
      isFirst = false
      continue
    }
    const orEnd = isFirst ? ` or ${end}` : ''
    isFirst = false
    if (next === 'more') {
      if (inside === undefined) return at >= text.length ? undefined : { at, expected: 'nothing more' }
      if (word !== ',') return { at, expected: `a comma or ${end}` }
      at += 1
      next = inside === '{' ? 'name' : 'value'
    } else if (next === 'colon') {
      if (word !== ':') return { at, expected: 'a colon' }
      at += 1
      next = 'value'
    } else if (word === '"') {
      const begin = at
      at += 1
      while (skip(plainText) && skip(escaped));
      if (text[at] !== '"') return { at, expected: `the end of the text that begins in ${lineAndColumn(text, begin)}` }
      at += 1
      next = next === 'name' ? 'colon' : 'more'
    } else if (next === 'name') {
      return { at, expected: `a name in double quotes${orEnd}` }
    } else if (word === '{' || word === '[') {
      open.push(word)
      at += 1
      next = word === '{' ? 'name' : 'value'
      isFirst = true
    } else if (skip(literal)) {
      next = 'more'
    } else {
      return { at, expected: `a value${orEnd}` }
    }
  }
}
