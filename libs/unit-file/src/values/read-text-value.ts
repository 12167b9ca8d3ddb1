/** Parsers for free text, URLs and names with simple rules, as in systemd 252. */

import { decodeCEscapes, quotedKeepEscapesSyntax } from '../syntax/words.ts'
import { isInterfaceName } from './address.ts'
import { isDocumentationUrl } from './scalars.ts'
import {
  acceptedValue,
  createSingleValueParser,
  createWordListParser,
  ignoredValue,
  invalidSyntaxMessage,
  parseAnyText,
  specifierErrorFinding,
  type ValueParsers,
  warningFinding,
  withExpandedSpecifiers,
} from './value-parser.ts'

const logNamespace = createSingleValueParser(
  'Specified log namespace name is not valid',
  (name) => /^[\w:.@-]{1,222}$/.test(name) && !/^\.\.?$/.test(name),
)

const rebootArgument = withExpandedSpecifiers((text) =>
  /^[\0-\x7f]{1,255}$/.test(text) ? acceptedValue(text) : ignoredValue(`Invalid reboot parameter '${text}', ignoring.`),
)

const urlWords = createWordListParser(
  quotedKeepEscapesSyntax,
  (word) => word,
  invalidSyntaxMessage,
  specifierErrorFinding,
)

/**
 * Whether this is a D-Bus name: two or more elements of letters, digits, `-` and `_`. Only in a unique name may they
 * begin with digits.
 */
const isBusName = (name: string): boolean =>
  name.length <= 255 && /^(?::[\w-]+(?:\.[\w-]+)+|[A-Za-z_-][\w-]*(?:\.[A-Za-z_-][\w-]*)+)$/.test(name)

export const textParsers: ValueParsers = {
  string: (input) => {
    if (input.key === 'LogNamespace') return logNamespace(input)
    return input.section === 'Unit' && input.key.endsWith('RebootArgument')
      ? rebootArgument(input)
      : parseAnyText(input)
  },
  text: (input) => {
    const value = decodeCEscapes(input.value)
    if (value !== undefined) return withExpandedSpecifiers(acceptedValue)({ ...input, value })
    return ignoredValue(`Failed to decode C escaped text '${input.value}', ignoring: Invalid argument`)
  },
  URLs: (input) => {
    const { values = [], findings } = urlWords(input)
    // systemd validates the URLs only after it has split the whole line.
    const bad = values
      .filter((url) => !isDocumentationUrl(url))
      .map((url) => warningFinding(`Invalid URL, ignoring: ${url}`))
    return { values: values.filter(isDocumentationUrl), findings: [...findings, ...bad] }
  },
  'bus name': createSingleValueParser('Invalid bus name', isBusName),
  interface: createSingleValueParser('Invalid interface name', isInterfaceName),
  name: createSingleValueParser('Invalid file descriptor name', (name) => /^[ -9;-~]{1,255}$/.test(name)),
}
