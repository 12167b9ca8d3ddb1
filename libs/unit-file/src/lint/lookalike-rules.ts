/** UF018: typographic spaces, quotes and dashes, pasted from web pages, which systemd does not recognize. */

import { formatCodePoint } from '@cluster/prelude'
import { knownOption } from '../syntax/known-options.ts'
import type { AssignmentBlock } from '../syntax/source.ts'
import { relaxedEscapeWordSyntax } from '../syntax/words.ts'
import { sectionsForUnitType } from '../systemd/read-systemd.ts'
import { findInlineShellScript } from './command-rules.ts'
import type { LintFix, LintRange, RuleFinding } from './finding.ts'
import type { LintedFile } from './linted-unit.ts'
import { keyRange, rangeWithinBlock, replaceRange, valueRange } from './ranges.ts'
import type { LintRules } from './rule.ts'
import { tokenizeExec, tokenizeValue, type WordToken } from './tokens.ts'

const names: Readonly<Record<string, string>> = {
  '\u00a0': 'a no-break space',
  '\u00ad': 'a soft hyphen',
  '\u200b': 'a zero-width space',
  '\u200c': 'a zero-width non-joiner',
  '\u200d': 'a zero-width joiner',
  '\u202f': 'a narrow no-break space',
  '\u2060': 'a word joiner',
  '\u3000': 'an ideographic space',
  '\ufeff': 'a byte order mark',
  '\u2010': 'a typographic hyphen',
  '\u2011': 'a no-break hyphen',
  '\u2013': 'an en dash',
  '\u2014': 'an em dash',
  '\u2212': 'a minus sign',
}

const isQuote = (character: string): boolean => /[\u2018-\u201f\u00ab\u00bb]/.test(character)

/** Names a character for a message: `an en dash (U+2013)`. */
export const nameOfCharacter = (character: string): string => {
  const code = formatCodePoint(character)
  const name = names[character] ?? (isQuote(character) ? 'a typographic quote' : undefined)
  return name === undefined ? code : `${name} (${code})`
}

/** Characters that look like a space or are invisible. */
const blank = /[\u00a0\u00ad\u1680\u2000-\u200d\u202f\u205f\u2060\u3000\ufeff]/g
/** Typographic quotes and dashes in positions where a real quote or an option's hyphen was probably meant. */
const quoteOrDash = /^[\u2018-\u201f\u00ab\u2010-\u2015\u2212]|(?<=[=:])[\u2018-\u201f\u00ab]|[\u2018-\u201f\u00bb]$/g

/** A look-alike character and its position. */
type Pasted = { readonly character: string; readonly at: number; readonly word: string }

function pastedIn({ raw, from }: WordToken, isScript: boolean): readonly Pasted[] {
  const isQuoted = /^["']/.test(raw)
  // Quoted text may contain any typography, unless it is a shell script.
  const patterns = isQuoted ? (isScript ? [blank] : []) : [blank, quoteOrDash]
  return patterns.flatMap((pattern) =>
    [...raw.matchAll(pattern)].map(({ 0: character, index }) => ({ character, at: from + index, word: raw })),
  )
}

function pastedInValue(block: AssignmentBlock): readonly Pasted[] {
  if (!/[^\0-\x7f]/.test(block.value)) return []
  if (knownOption(block.section ?? '', block.key)?.type !== 'command') {
    return tokenizeValue(block, relaxedEscapeWordSyntax).flatMap((word) => pastedIn(word, false))
  }
  return tokenizeExec(block).flatMap((command) => {
    const script = findInlineShellScript(command)
    return [command.first, ...command.args].flatMap((word) => pastedIn(word, word === script))
  })
}

function* pastedCharacters({ source, type }: LintedFile): Iterable<RuleFinding> {
  const sections = sectionsForUnitType(type)
  for (const block of source.blocks) {
    if (block.kind === 'header') {
      const [character] = block.name.match(blank) ?? block.name.match(/[\u2010-\u2015\u2212]/) ?? []
      const at = character === undefined ? 0 : block.text.indexOf(character)
      if (character !== undefined) yield complaint(rangeWithinBlock(block, at, at + 1), character, block.text)
    }
    if (block.kind !== 'assignment' || block.section === undefined) continue
    if (!sections.has(block.section) && block.section !== 'X-Fleet') continue
    const [inKey] = block.key.match(blank) ?? []
    if (inKey !== undefined) yield complaint(keyRange(block), inKey, block.key)
    // A description may contain any character.
    if (block.key === 'Description') continue
    const pasted = pastedInValue(block)
    const repair = repairOf(block, pasted)
    for (const { character, at, word } of pasted) {
      yield { ...complaint(valueRange(block, at, at + 1), character, word), fix: repair }
    }
  }
}

const complaint = (range: LintRange, character: string, word: string): RuleFinding => ({
  id: 'UF018',
  range,
  message: `${nameOfCharacter(character)} is part of “${word}”: it only looks like ${looksLike(character)}`,
  remedy: `write ${looksLike(character)}`,
})

const looksLike = (character: string): string =>
  isQuote(character) ? 'a quote' : /[\u2010-\u2015\u2212]/.test(character) ? 'a hyphen, or two' : 'a blank'

/** Fixes paired quotes and spaces between words, but not dashes, because a dash may stand for one hyphen or two. */
function repairOf(block: AssignmentBlock, pasted: readonly Pasted[]): LintFix | undefined {
  const type = knownOption(block.section ?? '', block.key)?.type
  if (type !== 'command' && type !== 'unit names' && block.section !== 'X-Fleet') return undefined
  const quotes = pasted.filter(({ character }) => isQuote(character))
  if (quotes.length % 2 === 1 || (quotes.length > 0 && /["']/.test(block.value))) return undefined
  if (pasted.some(({ character }) => !isQuote(character) && character !== '\u00a0')) return undefined
  return {
    title: 'write plain blanks and quotes',
    edits: pasted.map(({ character, at }) =>
      replaceRange(valueRange(block, at, at + 1), isQuote(character) ? '"' : ' '),
    ),
  }
}

/** The lint rules for look-alike characters. */
export const lookalikeRules: LintRules = { file: [pastedCharacters] }
