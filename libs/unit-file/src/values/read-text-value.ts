/** Parsers for free text, URLs and names with simple rules, as in systemd 252. */

import { quotedRawWords, unescapeText } from '../syntax/words.ts'
import { isInterfaceName } from './address.ts'
import { logNamespace } from './read-sandbox-value.ts'
import { isDocumentationUrl } from './scalars.ts'
import {
  accepted,
  ignored,
  invalidSyntax,
  type Reader,
  type Readers,
  readWords,
  specifierFinding,
  warning,
  withSpecifiersExpanded,
} from './value-reading.ts'

/** Free text. Some keys have an additional check. */
const plainText: Reader = (input) => {
  if (input.key === 'LogNamespace') return logNamespace(input)
  if (input.section === 'Unit' && input.key.endsWith('RebootArgument')) return rebootArgument(input)
  return input.option.specifiers ? withSpecifiersExpanded(input, accepted) : accepted(input.value)
}

const rebootArgument: Reader = (input) =>
  withSpecifiersExpanded(input, (argument) =>
    /^[\0-\x7f]{1,255}$/.test(argument)
      ? accepted(argument)
      : ignored(`Invalid reboot parameter '${argument}', ignoring.`),
  )

/** Text with C escapes. */
const escapedText: Reader = (input) => {
  const text = unescapeText(input.value)
  if (text === undefined) {
    return ignored(`Failed to decode C escaped text '${input.value}', ignoring: Invalid argument`)
  }
  return withSpecifiersExpanded({ ...input, value: text }, accepted)
}

/** The URLs of `Documentation=`. */
const urls: Reader = (input) => {
  const { values = [], findings } = readWords(input, quotedRawWords, invalidSyntax, (word) => word, specifierFinding)
  // systemd validates the URLs only after it has split the whole line.
  const bad = values.filter((url) => !isDocumentationUrl(url))
  return {
    values: values.filter(isDocumentationUrl),
    findings: [...findings, ...bad.map((url) => warning(`Invalid URL, ignoring: ${url}`))],
  }
}

/** Elements of letters, digits, `-` and `_`, at least two; only those of a unique name begin with digits. */
const isBusName = (name: string): boolean =>
  name.length <= 255 && /^(?::[\w-]+(?:\.[\w-]+)+|[A-Za-z_-][\w-]*(?:\.[A-Za-z_-][\w-]*)+)$/.test(name)

/** A D-Bus name. */
const busName: Reader = (input) =>
  withSpecifiersExpanded(input, (name) =>
    isBusName(name) ? accepted(name) : ignored(`Invalid bus name, ignoring: ${name}`),
  )

/** The name of a file descriptor that systemd passes to a service. */
const descriptorName: Reader = (input) =>
  withSpecifiersExpanded(input, (name) =>
    /^[ -9;-~]{1,255}$/.test(name) ? accepted(name) : ignored(`Invalid file descriptor name, ignoring: ${name}`),
  )

/** The name of a network interface. */
const interfaceName: Reader = ({ value }) =>
  isInterfaceName(value) ? accepted(value) : ignored(`Invalid interface name, ignoring: ${value}`)

/** The parsers by option type. */
export const textReaders: Readers = {
  URLs: urls,
  text: escapedText,
  'bus name': busName,
  interface: interfaceName,
  name: descriptorName,
  string: plainText,
}
