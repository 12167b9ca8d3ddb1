/**
 * Parsers for the sandboxing options (directories, mounts, images, credentials, system calls), as in systemd 252 and
 * with its messages.
 */
import { err, type Result } from '@cluster/prelude'
import { isNormalizedPath } from '../names/path-text.ts'
import { byteLength } from '../syntax/byte-text.ts'
import {
  colonParts,
  escapedWords,
  firstWord,
  nextField,
  plainWords,
  quotedRawWords,
  quotedWords,
  splitWords,
  unescapeText,
  wordsUntilError,
} from '../syntax/words.ts'
import { parseBoolean, parseInteger } from './scalars.ts'
import { isErrorName, isSystemCall, isSystemCallGroup } from './system-calls.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  accepted,
  ignored,
  invalidSyntax,
  type ParsedValue,
  type Reader,
  type Readers,
  readPath,
  readRelativePath,
  readWords,
  refused,
  specifierFinding,
  type ValueInput,
  warning,
  withSpecifiersExpanded,
} from './value-reading.ts'

/** The result for one word: the value to keep, a message, and whether the rest of the line is discarded. */
type WordReading = { readonly value?: string; readonly finding?: ValueFinding; readonly ends?: true }

/** Words with colons in them: split once more by `readTuple`. */
function readTuples(input: ValueInput, readTuple: (tuple: string) => WordReading): ParsedValue {
  const { words, error: broken } = wordsUntilError(input.value, quotedRawWords)
  const values: string[] = []
  const findings: ValueFinding[] = []
  for (const tuple of words) {
    const { value, finding, ends } = readTuple(tuple)
    if (value !== undefined) values.push(value)
    if (finding !== undefined) findings.push({ ...finding, part: finding.part ?? tuple })
    if (ends) return { values, findings }
  }
  if (broken !== undefined) {
    findings.push(warning(`Invalid syntax ${input.key}=${input.value}, ignoring: Invalid argument`, 'bad-syntax'))
  }
  return { values, findings }
}

/** A path with specifiers, or what is wrong with it. */
function expandPath(
  { key, expand }: ValueInput,
  written: string,
  read: (key: string, path: string) => string | ValueFinding = readPath,
): string | ValueFinding {
  const path = expand(written)
  if (path.ok) return read(key, path.value)
  return specifierFinding(`"${written}"`, path.error)
}

/** `StateDirectory=` and similar keys: a relative path, for most keys optionally followed by a symlink name. */
const relativeDirectories: Reader = (input) =>
  readTuples(input, (tuple) => {
    const parts = firstParts(tuple, 2)
    if (parts === undefined || parts[0] === undefined) {
      return { finding: warning(`Invalid syntax in ${input.key}=, ignoring: ${tuple}`, 'bad-syntax'), ends: true }
    }
    const [source, link = ''] = parts
    const path = expandPath(input, source, readRelativePath)
    if (typeof path !== 'string') return { finding: path }
    if (path === 'private' || path.startsWith('private/')) {
      return { finding: warning(`${input.key}= path can't be 'private', ignoring assignment: ${tuple}`, 'bad-path') }
    }
    if (link === '') return { value: path }
    if (input.key === 'ConfigurationDirectory') {
      return {
        finding: warning(`Destination parameter is not supported for ConfigurationDirectory, ignoring: ${tuple}`),
      }
    }
    const destination = expandPath(input, link, readRelativePath)
    return typeof destination === 'string' ? { value: `${path}:${destination}` } : { finding: destination }
  })

/** Up to `count` parts between colons; `undefined` where an escape is wrong. */
function firstParts(text: string, count: number): readonly string[] | undefined {
  const parts: string[] = []
  for (let start = 0; parts.length < count; ) {
    const part = firstWord(text, start, colonParts)
    if (!part.ok) return undefined
    if (part.value === undefined) return parts
    parts.push(part.value.word)
    start = part.value.rest
  }
  return parts
}

const bindFields = { ...quotedWords, separators: ': \t\n\r' }

/** `BindPaths=`: `[-]source[:destination[:rbind|norbind]]`; every blank and colon counts. */
const bindPaths: Reader = (input) => {
  const { key, value } = input
  const values: string[] = []
  const findings: ValueFinding[] = []
  const lost = (finding: ValueFinding): ParsedValue => ({ values, findings: [...findings, finding] })
  for (let start: number | undefined = 0; start !== undefined; ) {
    const source = nextField(value, start, bindFields)
    if (!source.ok) return lost(warning(`Failed to parse ${key}, ignoring: ${value}`, 'bad-syntax'))
    start = source.value.separator === undefined ? undefined : source.value.rest
    const text = input.expand(source.value.word)
    const path = text.ok
      ? readPath(key, text.value.replace(/^-/, ''))
      : specifierFinding(`"${source.value.word}"`, text.error)
    if (typeof path !== 'string') {
      findings.push(path)
      continue
    }
    if (source.value.separator !== ':') {
      values.push(source.value.word)
      continue
    }
    const destination = nextField(value, source.value.rest, bindFields)
    if (!destination.ok) return lost(warning(`Failed to parse ${key}, ignoring: ${value}`, 'bad-syntax'))
    start = destination.value.separator === undefined ? undefined : destination.value.rest
    const target = expandPath(input, destination.value.word)
    if (typeof target !== 'string') {
      findings.push(target)
      continue
    }
    if (destination.value.separator !== ':') {
      values.push(`${source.value.word}:${destination.value.word}`)
      continue
    }
    const options = firstWord(value, destination.value.rest, quotedWords)
    if (!options.ok) return lost(warning(`Failed to parse ${key}: ${value}`, 'bad-syntax'))
    const { word = '', rest = value.length } = options.value ?? {}
    start = rest < value.length ? rest : undefined
    if (/^(?:|rbind|norbind)$/.test(word)) values.push(`${source.value.word}:${destination.value.word}:${word}`)
    else findings.push(warning(`Invalid option string, ignoring setting: ${word}`))
  }
  return { values, findings }
}

/** `TemporaryFileSystem=`: `path[:options]`. */
const temporaryFileSystems: Reader = (input) => {
  const { words, error: broken } = wordsUntilError(input.value, quotedWords)
  const values: string[] = []
  const findings: ValueFinding[] = []
  for (const word of words) {
    const field = nextField(word, 0, { ...plainWords, separators: ':' })
    if (!field.ok) {
      findings.push(warning(`Failed to extract first word, ignoring: ${word}`, 'bad-syntax'))
      continue
    }
    const text = input.expand(field.value.word)
    const path = text.ok ? readPath(input.key, text.value) : specifierFinding(`'${field.value.word}'`, text.error)
    if (typeof path === 'string') values.push(word)
    else findings.push(path)
  }
  if (broken !== undefined)
    findings.push(warning(`Failed to extract first word, ignoring: ${input.value}`, 'bad-syntax'))
  return { values, findings }
}

const partitions = new Set(
  `root root-secondary root-other usr usr-secondary usr-other home srv esp xbootldr swap root-verity
   root-secondary-verity root-other-verity usr-verity usr-secondary-verity usr-other-verity root-verity-sig
   root-secondary-verity-sig root-other-verity-sig usr-verity-sig usr-secondary-verity-sig usr-other-verity-sig tmp
   var`.split(/\s+/),
)

/** `MountImages=` and `ExtensionImages=`: a path, for the former a second one, then partitions with mount options. */
const images: Reader = (input) => {
  const pathCount = input.key === 'MountImages' ? 2 : 1
  const findings: ValueFinding[] = []
  const reading = readTuples(input, (tuple) => {
    const paths = firstParts(tuple, pathCount)
    if (paths === undefined) {
      return { finding: warning(`Invalid syntax in ${input.key}=, ignoring: ${tuple}`, 'bad-syntax'), ends: true }
    }
    const [source, second = ''] = paths
    if (source === undefined) return {}
    const image = expandPath(input, source.replace(/^-/, ''))
    if (typeof image !== 'string') return { finding: image }
    if (pathCount === 2) {
      if (second === '') return { finding: warning(`Missing destination in ${input.key}, ignoring: ${input.value}`) }
      const destination = expandPath(input, second)
      if (typeof destination !== 'string') return { finding: destination }
    }
    const parts = firstParts(tuple, Number.POSITIVE_INFINITY)
    if (parts === undefined)
      return { finding: warning(`Failed to parse ${input.key}: ${tuple}`, 'bad-syntax'), ends: true }
    for (const finding of partitionFindings(input, parts.slice(pathCount))) findings.push(finding)
    return { value: tuple }
  })
  return findings.length === 0 ? reading : { ...reading, findings: [...reading.findings, ...findings] }
}

/** Validates pairs of partition and mount options. A single part is taken as options. */
function partitionFindings(input: ValueInput, parts: readonly string[]): readonly ValueFinding[] {
  const findings: ValueFinding[] = []
  for (let index = 0; index < parts.length; index += 2) {
    const [first = '', second] = parts.slice(index, index + 2)
    const options = second ?? first
    const text = input.expand(options)
    if (second !== undefined && !partitions.has(first)) {
      findings.push(warning(`Invalid partition name ${first}, ignoring`))
    } else if (!text.ok) {
      findings.push(specifierFinding(options, text.error))
    }
  }
  return findings
}

/** `RootImageOptions=`: `[partition:]options`. */
const imageOptions: Reader = (input) => {
  const words = splitWords(input.value, quotedRawWords)
  const pairs = words.ok ? words.value.map((word) => firstParts(word, 3)) : []
  if (!words.ok || pairs.some((pair) => pair === undefined || pair.length > 2)) {
    return ignored(`Failed to parse ${input.key}, ignoring: ${input.value}`)
  }
  return {
    values: words.value,
    findings: pairs.flatMap((pair) => partitionFindings(input, pair ?? [])),
  }
}

/** `AppArmorProfile=` and its like: a `-` in front makes failures harmless. */
const label: Reader = ({ value, expand }) => {
  const tolerated = value.startsWith('-')
  const written = tolerated ? value.slice(1) : value
  const text = expand(written)
  if (text.ok) return accepted(value)
  return tolerated
    ? ignored(specifierFinding(`'${written}'`, text.error))
    : refused(specifierFinding(`'${written}'`, text.error, 'refused'))
}

/** Whether a credential may have this name: a file name of printable ASCII without colon. */
const isCredentialName = (name: string): boolean => name !== '.' && name !== '..' && /^[ -.0-9;-~]{1,255}$/.test(name)

/** Splits a credential into its ID and the text after the first colon. */
function readCredential(input: ValueInput): Result<{ readonly id: string; readonly rest?: string }, ValueFinding> {
  const field = nextField(input.value, 0, { ...plainWords, separators: ':' })
  if (!field.ok) return err(warning(invalidSyntax(input.value), 'bad-syntax'))
  const { word, separator, rest } = field.value
  const id = input.expand(word)
  if (!id.ok) {
    return err(specifierFinding(`"${word}"`, id.error))
  }
  if (!isCredentialName(id.value)) return err(warning(`Credential name "${id.value}" not valid, ignoring.`))
  return {
    ok: true,
    value: separator === undefined ? { id: id.value } : { id: id.value, rest: input.value.slice(rest) },
  }
}

/** `LoadCredential=`: `id[:path]`. */
const credentialPath: Reader = (input) => {
  const read = readCredential(input)
  if (!read.ok) return ignored(read.error)
  const { id, rest = '' } = read.value
  if (rest === '') return accepted(id)
  const path = input.expand(rest)
  if (!path.ok) {
    return ignored(specifierFinding(`"${rest}"`, path.error))
  }
  const isSource = path.value.startsWith('/')
    ? isNormalizedPath(path.value) && !/\/(?:\/|\.(?:\/|$))/.test(path.value)
    : isCredentialName(path.value)
  return isSource ? accepted(`${id}:${path.value}`) : ignored(`Credential source "${path.value}" not valid, ignoring.`)
}

/** `SetCredential=`: `id:text`. */
const credentialText: Reader = (input) => {
  if (!/^(?:[^:\\]|\\.)*:./s.test(input.value)) return ignored(warning(invalidSyntax(input.value), 'bad-syntax'))
  const read = readCredential(input)
  if (!read.ok) return ignored(read.error)
  const { rest = '' } = read.value
  if (input.key === 'SetCredentialEncrypted') {
    return isBase64(rest)
      ? accepted(input.value)
      : ignored('Encrypted credential data not valid Base64 data, ignoring.')
  }
  if (unescapeText(rest, 'allowed') !== undefined) return accepted(input.value)
  return ignored(`Can't unescape "${rest}", ignoring: Invalid argument`)
}

const isBase64 = (text: string): boolean =>
  /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/][AQgw]==|[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=)?$/.test(
    text.replaceAll(/[ \t\n\r]/g, ''),
  )

/** `StandardInputData=`. */
const base64: Reader = ({ value }) =>
  isBase64(value) ? accepted(value) : ignored(`Failed to decode base64 data, ignoring: ${value}`)

/** `RootHash=`: an absolute path, or at least 16 bytes in hexadecimal figures. */
const rootHash: Reader = (input) => {
  if (input.value.startsWith('/')) return accepted(input.value)
  const figures = input.value.replaceAll(/[ \t\n\r]/g, '')
  if (!/^(?:[\da-fA-F]{2})+$/.test(figures)) {
    return ignored(`Failed to decode RootHash=, ignoring: ${input.value}`)
  }
  return figures.length >= 32 ? accepted(figures) : ignored(`RootHash= is too short, ignoring: ${input.value}`)
}

/** `RootHashSignature=`: an absolute path, or `base64:` and data. */
const rootHashSignature: Reader = (input) => {
  const { value } = input
  if (value.startsWith('/')) return accepted(value)
  if (!value.startsWith('base64:')) {
    const what = "not a path but doesn't start with 'base64:'"
    return ignored(`Failed to decode RootHashSignature=, ${what}, ignoring: ${value}`)
  }
  return isBase64(value.slice('base64:'.length))
    ? accepted(value)
    : ignored(`Failed to decode RootHashSignature=, ignoring: ${value}`)
}

/** `LogExtraFields=`. */
export const logFields: Reader = (input) =>
  readWords(input, escapedWords, invalidSyntax, (word) => {
    if (!word.includes('=')) return warning(`Log field lacks '=' character, ignoring: ${word}`)
    return /^[A-Z][A-Z0-9_]{0,63}=/.test(word) ? word : warning(`Log field name is invalid, ignoring: ${word}`)
  })

const logNamespaceBytesMax = 222

/** `LogNamespace=`. */
export const logNamespace: Reader = (input) =>
  withSpecifiersExpanded(input, (name) =>
    /^[A-Za-z0-9:_.@-]+$/.test(name) && !/^\.\.?$/.test(name) && byteLength(name) <= logNamespaceBytesMax
      ? accepted(name)
      : ignored(`Specified log namespace name is not valid, ignoring: ${name}`),
  )

const coredumpParts = new Set(
  `private-anonymous shared-anonymous private-file-backed shared-file-backed elf-headers private-huge shared-huge
   private-dax shared-dax default all`.split(/\s+/),
)

/** `CoredumpFilter=`: names and hexadecimal masks. */
const coredumpFilter: Reader = ({ key, value }) => {
  const words = splitWords(value, plainWords)
  const isMask = (word: string): boolean => /^\+?(?:0[xX])?0*[\da-fA-F]{1,16}$/.test(word)
  return words.ok && words.value.every((word) => coredumpParts.has(word) || isMask(word))
    ? { values: words.value, findings: [] }
    : ignored(`Failed to parse the ${key}=${value}, ignoring: Invalid argument`)
}

/** `RestrictNamespaces=`. */
const namespaces: Reader = ({ value }) => {
  if (parseBoolean(value) !== undefined) return accepted(value)
  const words = splitWords(value.replace(/^~/, ''), plainWords)
  return words.ok && words.value.every((word) => /^(?:cgroup|ipc|net|mnt|pid|user|uts|time)$/.test(word))
    ? accepted(value)
    : ignored(`Failed to parse namespace type string, ignoring: ${value}`)
}

const siblings: Readonly<Record<string, string>> = { 'x86-64': 'x86', arm64: 'arm', ppc64: 'ppc', s390x: 's390' }

/** `Personality=`: the machine's architecture, or its 32 bit sibling. */
const personality: Reader = ({ value, expand }) => {
  const own = expand('%a')
  const isOwn = own.ok && (value === own.value || value === siblings[own.value])
  return isOwn ? accepted(value) : ignored(`Failed to parse personality, ignoring: ${value}`)
}

const errorNumberMax = 4095

function isErrorNumber(text: string): boolean {
  return isErrorName(text) || parseInteger(text, { min: 0, max: errorNumberMax }).ok
}

/** `SystemCallErrorNumber=`. */
const errorNumber: Reader = ({ value }) => {
  if (value !== 'kill' && !isErrorNumber(value)) {
    return ignored(`Failed to parse error number, ignoring: ${value}`)
  }
  const number = parseInteger(value, { min: 0, max: 0 })
  return number.ok ? ignored(`Invalid error number, ignoring: ${value}`) : accepted(value)
}

/** `SystemCallFilter=` and `SystemCallLog=`: names and groups, of which those of a `~` list may have an error. */
const systemCalls: Reader = (input) => {
  const isDenied = input.value.startsWith('~')
  const names = { ...input, value: isDenied ? input.value.slice(1) : input.value }
  return readWords(
    names,
    plainWords,
    () => invalidSyntax(input.value),
    (word) => {
      const colon = input.key === 'SystemCallLog' ? -1 : word.indexOf(':')
      const name = colon === -1 ? word : word.slice(0, colon)
      const failure = colon === -1 ? undefined : word.slice(colon + 1)
      if (failure !== undefined && (name === '' || !(failure === 'kill' || isErrorNumber(failure)))) {
        return warning(`Failed to parse syscall:errno, ignoring: ${word}`)
      }
      if (!isDenied && failure !== undefined) {
        return warning(`Allow-listed system calls cannot take error number, ignoring: ${word}`)
      }
      if (name.startsWith('@')) {
        if (!isSystemCallGroup(name)) return warning(`Unknown system call group, ignoring: ${name}`)
      } else if (!isSystemCall(name)) return warning(`Failed to parse system call, ignoring: ${name}`)
      return isDenied ? `~${word}` : word
    },
  )
}

/** The parsers by option type. */
export const sandboxReaders: Readers = {
  'relative directories': relativeDirectories,
  'system calls': systemCalls,
  base64,
  'bind paths': bindPaths,
  'errno or kill': errorNumber,
  flags: coredumpFilter,
  'id:path': credentialPath,
  'id:text': credentialText,
  images,
  architecture: personality,
  'boolean or namespaces': namespaces,
  label,
  'mount options': imageOptions,
  'path or base64': rootHashSignature,
  'path or hex': rootHash,
  'path:options': temporaryFileSystems,
}
