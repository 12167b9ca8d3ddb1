/** Parsers for free text, URLs and names with simple rules, as in systemd 252. */

import { quotedRawWords, unescapeText } from '../syntax/words.ts'
import { isInterfaceName } from './address.ts'
import { isDocumentationUrl } from './scalars.ts'
import {
  accepted,
  anyText,
  eachWord,
  ignored,
  invalidSyntax,
  singleValue,
  specifierFinding,
  type ValueParsers,
  warning,
  withSpecifiers,
} from './value-parser.ts'

const logNamespace = singleValue(
  'Specified log namespace name is not valid',
  (name) => /^[\w:.@-]{1,222}$/.test(name) && !/^\.\.?$/.test(name),
)

const rebootArgument = withSpecifiers((text) =>
  /^[\0-\x7f]{1,255}$/.test(text) ? accepted(text) : ignored(`Invalid reboot parameter '${text}', ignoring.`),
)

const urlWords = eachWord(quotedRawWords, (word) => word, invalidSyntax, specifierFinding)

/**
 * Whether this is a D-Bus name: two or more elements of letters, digits, `-` and `_`. Only in a unique name may they
 * begin with digits.
 */
const isBusName = (name: string): boolean =>
  name.length <= 255 && /^(?::[\w-]+(?:\.[\w-]+)+|[A-Za-z_-][\w-]*(?:\.[A-Za-z_-][\w-]*)+)$/.test(name)

export const textParsers: ValueParsers = {
  string: (input) => {
    if (input.key === 'LogNamespace') return logNamespace(input)
    return input.section === 'Unit' && input.key.endsWith('RebootArgument') ? rebootArgument(input) : anyText(input)
  },
  text: (input) => {
    const value = unescapeText(input.value)
    if (value !== undefined) return withSpecifiers(accepted)({ ...input, value })
    return ignored(`Failed to decode C escaped text '${input.value}', ignoring: Invalid argument`)
  },
  URLs: (input) => {
    const { values = [], findings } = urlWords(input)
    // systemd validates the URLs only after it has split the whole line.
    const bad = values.filter((url) => !isDocumentationUrl(url)).map((url) => warning(`Invalid URL, ignoring: ${url}`))
    return { values: values.filter(isDocumentationUrl), findings: [...findings, ...bad] }
  },
  'bus name': singleValue('Invalid bus name', isBusName),
  interface: singleValue('Invalid interface name', isInterfaceName),
  name: singleValue('Invalid file descriptor name', (name) => /^[ -9;-~]{1,255}$/.test(name)),
}
