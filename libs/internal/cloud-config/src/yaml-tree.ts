/**
 * Parses YAML into a tree with line numbers, like libyaml: version 1.1, duplicate keys allowed, and `<<` merged at its
 * position. docs/rules/cloud-config.md §3.
 */
import { err, ok, type Result } from '@cluster/prelude'
import { decodeBytes } from '@cluster/unit-file/internal'
import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  Parser,
  type Scalar,
  visit,
} from 'yaml'
import { decodeBase64 } from './base64.ts'
import { readPlainScalar, type ScalarValue } from './plain-scalar.ts'

export type YamlNode = YamlScalar | YamlList | YamlMap

export type YamlScalar = {
  readonly kind: 'scalar'
  readonly line: number
  /** The characters as they are written, without quotes. Bytes that are not UTF-8 are U+DC80…U+DCFF. */
  readonly text: string
  readonly value: ScalarValue
  /** For a literal block scalar: the line on which its text starts. */
  readonly textLine?: number | undefined
}

export type YamlList = { readonly kind: 'list'; readonly line: number; readonly items: readonly YamlNode[] }

export type YamlMap = { readonly kind: 'map'; readonly line: number; readonly entries: readonly YamlEntry[] }

export type YamlEntry = {
  readonly key: string
  readonly line: number
  readonly value: YamlNode
  /** The entry was merged in with `<<`. */
  readonly isMerged: boolean
}

export const isYamlNull = (node: YamlNode): boolean => node.kind === 'scalar' && node.value.type === 'null'

export type YamlError = {
  readonly line: number
  readonly kind: 'yaml' | 'unreadable-key' | 'too-large'
  readonly message: string
  readonly remedy: string
}

/** The YAML library leaves every scalar a string. This module handles types, `<<` merges and duplicate keys itself. */
const composerOptions = {
  version: '1.1',
  schema: 'failsafe',
  uniqueKeys: false,
  merge: false,
  resolveKnownTags: false,
  logLevel: 'silent',
} as const

const sizeMax = 8 * 2 ** 20
/** The YAML library recurses for each level, and much deeper nesting would crash the process. */
const depthMax = 250
/** Limits `<<`, which can double the size of a map on each line. */
const mergedEntriesMax = 10_000

const notCharacters = /[^\t\n\x20-\x7e\xa0-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u

/**
 * The first document of a text; `undefined` if there is none.
 *
 * @param source bytes that are not UTF-8 are U+DC80…U+DCFF
 */
export function readYaml(source: string): Result<YamlNode | undefined, readonly YamlError[]> {
  const text = source.replace(/\r\n?|\x85/g, '\n')
  const fault = (offset: number, message: string, remedy: string, kind: YamlError['kind'] = 'yaml') =>
    err([{ line: text.slice(0, offset).split('\n').length, kind, message, remedy }])
  if (text.length > sizeMax)
    return fault(0, 'the document is too large', `keep it below ${sizeMax} characters`, 'too-large')
  const control = text.search(notCharacters)
  if (control >= 0) {
    const isByte = /[\udc80-\udcff]/.test(text.charAt(control))
    return isByte
      ? fault(control, 'this line is not UTF-8', 'save the document as UTF-8')
      : fault(control, 'control characters are not allowed', 'remove the character, or write it as "\\x07"')
  }
  const lines = new LineCounter()
  const tokens = [...new Parser(lines.addNewLine).parse(text)]
  const deep = tooDeep(tokens)
  if (deep !== undefined) return fault(deep, 'nested too deeply', `use at most ${depthMax} levels`, 'too-large')
  const [first, second] = [...new Composer(composerOptions).compose(tokens)]
  if (first === undefined) return ok(undefined)
  const error = first.errors[0] ?? second?.errors.find(({ code }) => code === 'UNEXPECTED_TOKEN')
  if (error === undefined) return buildTree(first, text, lines)
  return fault(error.pos[0], error.message, remedies[error.code] ?? 'correct the line, or the one above it')
}

const remedies: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'indent with blanks',
  BLOCK_AS_IMPLICIT_KEY: 'put the value in quotes if it contains “: ”, and align the keys of a section',
  BAD_SCALAR_START: 'put the value in quotes',
  BAD_INDENT: 'align the keys of a section, and close brackets',
  MULTILINE_IMPLICIT_KEY: 'write “key: value” on one line, with a space after the colon',
  MISSING_CHAR: 'close the quote or the bracket',
  BAD_DQ_ESCAPE: 'use single quotes, in which a backslash is only a character',
}

/** The offset at which nesting exceeds the limit, if it does. */
function tooDeep(tokens: readonly CST.Token[]): number | undefined {
  const open: { token: CST.Token; depth: number }[] = tokens.map((token) => ({ token, depth: 0 }))
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { token, depth } = next
    if (depth > depthMax) return token.offset
    if (token.type === 'document' && token.value !== undefined) open.push({ token: token.value, depth })
    if ('items' in token)
      for (const { key, value } of token.items)
        for (const inner of [key, value]) if (inner != null) open.push({ token: inner, depth: depth + 1 })
  }
  return undefined
}

/** Converts the YAML library's document to `YamlNode`s. An alias shares the node of its anchor; it is not copied. */
function buildTree(
  document: Document.Parsed,
  source: string,
  lines: LineCounter,
): Result<YamlNode | undefined, readonly YamlError[]> {
  const anchors = new Map<string, unknown>()
  const cache = new Map<unknown, YamlNode>()
  /** The YAML nodes that are still being converted. An alias to one of them is a cycle. */
  const open = new Set<unknown>()
  const faults: YamlError[] = []
  let mergedEntries = 0

  function fault(line: number, message: string, remedy: string, kind: YamlError['kind'] = 'yaml'): void {
    faults.push({ line, kind, message, remedy })
  }

  function lineOf(node: unknown, otherwise: number): number {
    const range = isNode(node) ? node.range : undefined
    return range == null ? otherwise : lines.linePos(range[0]).line
  }

  /** @param line the fallback for a node without a source range */
  function build(node: unknown, line: number): YamlNode {
    const built = cache.get(node)
    if (built !== undefined) return built
    const place = lineOf(node, line)
    if (isAlias(node)) return resolveAlias(node.source, place)
    open.add(node)
    const made = buildNew(node, place)
    open.delete(node)
    cache.set(node, made)
    return made
  }

  function buildNew(node: unknown, line: number): YamlNode {
    if (isSeq(node)) return { kind: 'list', line, items: node.items.map((item) => build(item, line)) }
    if (!isMap(node)) return isScalar(node) ? buildScalar(node, line) : nothing(line)
    const entries: YamlEntry[] = []
    for (const { key, value } of node.items) addEntry(entries, key, value, line)
    return { kind: 'map', line, entries }
  }

  function resolveAlias(anchor: string, line: number): YamlNode {
    const node = anchors.get(anchor)
    if (node === undefined)
      fault(line, `nothing is named &${anchor}`, `put the value in quotes, or write &${anchor} before a value`)
    else if (open.has(node)) fault(line, `&${anchor} contains itself`, `remove *${anchor}`)
    else return build(node, line)
    return nothing(line)
  }

  function addEntry(entries: YamlEntry[], keyNode: unknown, valueNode: unknown, above: number): void {
    const line = lineOf(keyNode, above)
    const value = build(valueNode, line)
    const isMerge = isScalar(keyNode) && keyNode.type === 'PLAIN' && keyNode.value === '<<' && keyNode.tag === undefined
    const key = build(keyNode, line)
    if (isMerge) merge(entries, value, line)
    else if (key.kind === 'scalar') entries.push({ key: key.text, line, value, isMerged: false })
    else {
      const remedy = 'fill in the template if this is one, or put the text in quotes'
      fault(line, 'a list or a map cannot be a key', remedy, 'unreadable-key')
    }
  }

  function merge(entries: YamlEntry[], from: YamlNode, line: number): void {
    const maps = from.kind === 'list' ? from.items.toReversed() : [from]
    for (const map of maps) {
      if (map.kind !== 'map') {
        fault(line, '<< takes a map, or a list of maps', 'name a map: <<: *name')
        return
      }
      mergedEntries += map.entries.length
      if (mergedEntries > mergedEntriesMax) {
        fault(line, '<< repeats too many keys', `repeat at most ${mergedEntriesMax}`, 'too-large')
        return
      }
      entries.push(...map.entries.map((entry) => ({ ...entry, isMerged: true })))
    }
  }

  function buildScalar(node: Scalar, line: number): YamlScalar {
    const text = textOf(node)
    const tag = node.tag?.replace('tag:yaml.org,2002:', '!!')
    const plain = node.type === 'PLAIN' && tag === undefined
    const textLine = node.type === 'BLOCK_LITERAL' ? line + 1 : undefined
    if (plain) return { kind: 'scalar', line, text, value: readPlainScalar(text) }
    if (tag === '!!binary') {
      const bytes = decodeBase64(text)
      if (bytes !== undefined) return { kind: 'scalar', line, text: decodeBytes(bytes), value: { type: 'text' } }
      fault(line, '!!binary is not followed by base64', 'encode the value with base64, or remove !!binary')
    }
    const wanted = tag === undefined ? undefined : taggedTypes[tag]
    if (wanted === undefined) return { kind: 'scalar', line, text, value: { type: 'text' }, textLine }
    const value = readPlainScalar(text)
    if (value.type !== wanted) fault(line, `the value is not of type ${tag}`, `remove ${tag}`)
    return { kind: 'scalar', line, text, value }
  }

  function textOf(node: Scalar): string {
    const text = String(node.value ?? '')
    const isBlock = node.type === 'BLOCK_LITERAL' || node.type === 'BLOCK_FOLDED'
    // The parser adds a final newline to a block scalar at the end of a file that has none; remove it.
    const isCut = isBlock && !source.endsWith('\n') && (node.range?.[1] ?? 0) >= source.length
    return isCut && text.endsWith('\n') ? text.slice(0, -1) : text
  }

  // Collect all anchors first: an alias resolves to the last anchor of its name, even one later in the file.
  visit(document, {
    Node: (_, node) => {
      if (!isAlias(node) && node.anchor !== undefined) anchors.set(node.anchor, node)
    },
  })
  const root = document.contents === null ? undefined : build(document.contents, 1)
  return faults.length > 0 ? err(faults) : ok(root)
}

const taggedTypes: Readonly<Record<string, ScalarValue['type']>> = {
  '!!int': 'integer',
  '!!float': 'number',
  '!!bool': 'boolean',
  '!!null': 'null',
}

const nothing = (line: number): YamlScalar => ({ kind: 'scalar', line, text: '', value: { type: 'null' } })
