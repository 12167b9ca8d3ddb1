/** Escapes a text for any key, by the syntax with which systemd reads that key. Rules: docs/rules/unit-files.md §3.1. */
import { checkString } from '../arguments.ts'
import { UnitFileError } from '../errors.ts'
import { escapeSpecifiers } from '../names/specifiers.ts'
import { isValidUtf8 } from '../syntax/byte-text.ts'
import { type KnownOption, knownOption, type OptionType, type ValueSplitMode } from '../syntax/known-options.ts'
import { endsInBackslash } from '../syntax/source.ts'
import { escapeCharacters, hexEscapeBytes, isPlainWord, quoteWord } from '../syntax/words.ts'
import { checkLiteral, escapeArgument, hideFromApply } from './command-line.ts'

/**
 * Escapes a text so that systemd reads it literally in this key: as one item if the key takes a list, and as one argument
 * if it takes a command. For a whole command, with its program, use `renderCommandLine`. Whether the text is a valid value
 * of the key is not checked.
 *
 * @example escapeLiteralValue('Service', 'Environment', 'MOTTO=100% up') // "MOTTO=100%% up", with the quotes
 * @throws UnitFileError `unit-file/bad-value` if the key has no way to write the text, such as a line end in
 *   `Description=`; `unit-file/bad-key` if the text may need escapes and systemd 252 has no such key in that section
 */
export function escapeLiteralValue(section: string, key: string, text: string): string {
  checkString('section', section)
  checkString('key', key)
  checkLiteral(text, 'text')
  const option = knownOption(section, key)
  if (option?.type === 'command') return escapeArgument(text)
  const refuse = (what: string): never => {
    throw new UnitFileError('unit-file/bad-value', `${key}= has no way to write ${what}`, {
      hint: 'remove that from the text, or pass the text in Environment= or as an argument',
    })
  }
  if (option === undefined) checkForUnknownKey(section, key, text)
  const [syntax] = (option && syntaxWithoutEscape[option.type]?.exec(text)) ?? []
  if (syntax !== undefined) refuse(`${JSON.stringify(syntax)} at this place of a value`)
  const { write, forbidden } = writers[key === 'Symlinks' ? 'quoted' : (option?.split ?? 'line')]
  const [character] = forbidden?.exec(text) ?? []
  if (character !== undefined) refuse(JSON.stringify(character))
  const written = write(option !== undefined && expandsSpecifiers(option) ? escapeSpecifiers(text) : text)
  if (/[\r\n]/.test(written)) refuse('a line end')
  if (/^[ \t]|[ \t]$/.test(written)) refuse('a blank at the start or end of a value')
  if (endsInBackslash(written)) refuse('a backslash at the end of a value')
  if (!isValidUtf8(written)) refuse('a Unicode noncharacter')
  if (/\$\{FLEET_(?:FILES|SECRETS)\}/.test(written)) refuse('a placeholder of fleetctl apply')
  return written
}

/** `StandardOutput=file:PATH` expands specifiers in its path, although the key as a whole does not. */
const expandsSpecifiers = ({ specifiers, type }: KnownOption): boolean =>
  specifiers || type === 'output' || type === 'input' || type === 'type:path'

/** systemd ignores sections and keys that begin with `X-`. Any other unknown key has a reader with an unknown syntax. */
function checkForUnknownKey(section: string, key: string, text: string): void {
  const isIgnored = section !== 'X-Fleet' && (section.startsWith('X-') || key.startsWith('X-'))
  if (isIgnored || !/[\s%$"'\\]/.test(text)) return
  throw new UnitFileError(
    'unit-file/bad-key',
    `systemd 252 has no ${key}= in [${section}], so its escapes are unknown`,
    {
      hint: 'check the section and the key, or use a text without blanks, quotes, backslashes, % and $',
    },
  )
}

type Writer = { readonly write: (text: string) => string; readonly forbidden?: RegExp }

const asItIs = (text: string): string => text
const cEscapedWord: Writer = { write: (text) => hideFromApply(quoteWord(text)) }

const writers: Readonly<Record<ValueSplitMode, Writer>> = {
  line: { write: asItIs },
  'line, escaped': { write: (text) => hideFromApply(escapeCharacters(text).replace(/^ | $/g, hexEscapeBytes)) },
  plain: { write: (text) => text.replace(/[ \t\\]/g, '\\$&') },
  'plain-raw': { write: asItIs, forbidden: /[ \t]/ },
  // In `BindPaths=`, a colon outside quotes begins the destination.
  quoted: {
    write: (text) => (isPlainWord(text) && !text.includes(':') ? text : `"${text.replace(/["\\]/g, '\\$&')}"`),
  },
  'quoted-raw': { write: (text) => (isPlainWord(text) ? text : `"${text.replaceAll('"', `"'"'"`)}"`) },
  escaped: cEscapedWord,
  'escaped, relaxed': cEscapedWord,
}

/** Prefixes and separators that no quote protects, because systemd reads the value in several passes or has no quotes there. */
const syntaxWithoutEscape: Readonly<Partial<Record<OptionType, RegExp>>> = {
  condition: /^[|!]/,
  'condition path': /^[|!]/,
  'bind paths': /^-/,
  'path with - prefix': /^-/,
  'paths with - and + prefixes': /^[-+]/,
  'path, ~ or - prefix': /^-|^~$/,
  'paths, colon separated': /[:\\]/,
  'path:options': /[:\\]/,
  'relative directories': /[:\\]/,
  'id:path': /^[^:]*?\\/,
  'id:text': /^[^:]*?[%"\\]/,
  interfaces: /[\s"'\\]/,
  'unit names': /[\s"']/,
  'mount options': /[\s"'\\]/,
  images: /[\s:"'\\]|^-/,
}
