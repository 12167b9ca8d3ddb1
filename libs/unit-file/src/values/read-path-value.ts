/** Parsers for paths, path lists and listen addresses, as in systemd 252 and with its messages. */

import { nextField, plainWords, quotedWords, wordsUntilError } from '../syntax/words.ts'
import { isNetlinkAddress, listenAddressKind } from './address.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  accepted,
  ignored,
  invalidSyntax,
  type ParsedValue,
  type Reader,
  type Readers,
  readPath,
  readWords,
  refused,
  specifierFinding,
  warning,
  withSpecifiersExpanded,
} from './value-reading.ts'

/** A single path. An invalid `RootDirectory=` or `RootImage=` is fatal. */
const pathOption: Reader = (input) => {
  const { key, value, expand } = input
  // Fatal, because ignoring the value would run the program outside its root directory.
  const fatal = key === 'RootDirectory' || key === 'RootImage' || key === 'RootVerity'
  const ending = fatal ? '' : ', ignoring'
  const text = expand(value)
  const complaint = (finding: ValueFinding): ParsedValue => (fatal ? refused(finding) : ignored(finding))
  if (!text.ok) return complaint(specifierFinding(`'${value}'`, text.error, fatal ? 'refused' : 'ignored'))
  if (key === 'PIDFile') {
    const path = readPath(key, text.value.startsWith('/') ? text.value : `/run/${text.value}`)
    if (typeof path !== 'string') return { findings: [path], stop: 'error' }
    return accepted(path.replace(/^\/var\/run\//, '/run/'))
  }
  const path = readPath(key, text.value, ending)
  return typeof path === 'string' ? accepted(path) : complaint(path)
}

/** A path or `~`; with `-` before it, one that need not exist. */
const workingDirectory: Reader = ({ key, value, expand }) => {
  const tolerated = value.startsWith('-')
  const written = tolerated ? value.slice(1) : value
  if (written === '~') return accepted(value)
  const ending = tolerated ? ', ignoring' : ''
  const text = expand(written)
  if (!text.ok) {
    const shown = `working directory path '${written}'`
    return tolerated
      ? ignored(specifierFinding(shown, text.error))
      : refused(specifierFinding(shown, text.error, 'refused'))
  }
  const path = readPath(key, text.value, ending)
  if (typeof path === 'string') return accepted(tolerated ? `-${path}` : path)
  return tolerated ? ignored(path) : refused(path)
}

/** A path; with `-` before it, one that need not exist. */
const environmentFile: Reader = (input) =>
  withSpecifiersExpanded(input, (text) => {
    const prefix = text.startsWith('-') ? '-' : ''
    const path = readPath(input.key, text.slice(prefix.length))
    return typeof path === 'string' ? accepted(prefix + path) : ignored(path)
  })

/** `PathExists=` and its like: one path for each assignment. */
const pathTrigger: Reader = (input) =>
  withSpecifiersExpanded(input, (text) => {
    const path = readPath(input.key, text)
    return typeof path === 'string' ? accepted(path) : ignored(path)
  })

/** A list of paths. For `Symlinks=`, an invalid path discards the rest of the line. */
const paths: Reader = (input) => {
  const { key, value } = input
  const isOne = key === 'IPIngressFilterPath' || key === 'IPEgressFilterPath'
  if (isOne) return pathTrigger(input)
  const reading = readWords(input, quotedWords, invalidSyntax, (word) => readPath(key, word))
  if (key !== 'Symlinks' || reading.findings.length === 0) return reading
  const values: string[] = []
  for (const word of wordsUntilError(value, quotedWords).words) {
    const text = input.expand(word)
    const path = text.ok ? readPath(key, text.value) : undefined
    if (typeof path !== 'string') break
    values.push(path)
  }
  return { values, findings: reading.findings.slice(0, 1) }
}

/** Paths with colons between them; those before a bad one are kept. */
const colonSeparatedPaths: Reader = (input) => {
  const { key, value } = input
  const values: string[] = []
  for (let start: number | undefined = 0; start !== undefined; ) {
    const field = nextField(value, start, { ...plainWords, separators: ':' })
    if (!field.ok)
      return { values, findings: [warning(`Failed to extract first word, ignoring: ${value}`, 'bad-syntax')] }
    const { word, rest, separator } = field.value
    const text = input.expand(word)
    const path = text.ok ? readPath(key, text.value) : specifierFinding(`'${word}'`, text.error)
    if (typeof path !== 'string') return { values, findings: [path] }
    values.push(path)
    start = separator === undefined ? undefined : rest
  }
  return { values, findings: [] }
}

/** Paths that may have `-` (need not exist) and `+` (below the root directory) before them. */
const pathsWithPrefixes: Reader = (input) =>
  readWords(
    input,
    quotedWords,
    (value) => `Failed to extract first word, ignoring: ${value}`,
    (word) => {
      const prefix = /^-?\+?/.exec(word)?.[0] ?? ''
      const path = readPath(input.key, word.slice(prefix.length))
      return typeof path === 'string' ? prefix + path : path
    },
    specifierFinding,
  )

/** What a socket listens on: an address, a path or a netlink family. */
const listenAddress: Reader = (input) =>
  withSpecifiersExpanded(input, (text) => {
    const badAddress = ignored(`Failed to parse address value in '${text}', ignoring: Invalid argument`)
    if (input.key === 'ListenNetlink') return isNetlinkAddress(text) ? accepted(text) : badAddress
    if (!/^Listen(?:Stream|Datagram|SequentialPacket)$/.test(input.key)) {
      const path = readPath(input.key, text)
      return typeof path === 'string' ? accepted(path) : ignored(path)
    }
    const kind = listenAddressKind(text)
    if (kind === undefined) return badAddress
    if (kind !== 'unix' && input.key === 'ListenSequentialPacket') {
      return ignored(`Address family not supported, ignoring: ${input.value}`)
    }
    return accepted(text)
  })

/** The parsers by option type. */
export const pathReaders: Readers = {
  paths,
  path: pathOption,
  'path, ~ or - prefix': workingDirectory,
  'path with - prefix': environmentFile,
  'paths with - and + prefixes': pathsWithPrefixes,
  'paths, colon separated': colonSeparatedPaths,
  'listen address': listenAddress,
  'path trigger': pathTrigger,
}
