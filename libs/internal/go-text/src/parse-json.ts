/**
 * Parses JSON like Go 1.19's encoding/json, with its exact error messages: field names are case-insensitive, `null`
 * leaves a field unchanged, and the last duplicate wins. Input and output are byte strings. Sources:
 * docs/rules/etcd-v2.md §3.1, §4.3.
 */
import { type ByteString, byteStringOf, decodeUtf8ByteString, err, map, ok, type Result } from '@cluster/prelude'
import { goQuoteBytes } from './quote.ts'

/** A parsed JSON value. Objects keep their fields in order, with duplicates, as decoding into a Go struct needs. */
export type GoJson =
  | { readonly kind: 'null' }
  | { readonly kind: 'bool'; readonly value: boolean }
  | { readonly kind: 'number'; readonly value: number }
  | { readonly kind: 'string'; readonly value: ByteString }
  | { readonly kind: 'array'; readonly items: readonly GoJson[] }
  | { readonly kind: 'object'; readonly fields: readonly (readonly [name: ByteString, value: GoJson])[] }

/** Go's limit on nesting depth. */
const goDepthMax = 10_000

/** Parses a whole text as one value, like json.Unmarshal. The error is Go's message. */
export function parseGoJson(text: ByteString): Result<GoJson, ByteString> {
  const scanner = new Scanner(text, goDepthMax)
  const value = scanner.value()
  if (!value.ok) return value
  scanner.skipSpace()
  return scanner.isAtEnd ? value : err(scanner.unexpected('after top-level value'))
}

/** Parses only the first JSON value and ignores the rest of the text, like Go's json.Decoder. */
export function parseFirstGoJson(text: ByteString, depthMax: number = goDepthMax): Result<GoJson, ByteString> {
  const scanner = new Scanner(text, depthMax)
  const value = scanner.value()
  if (value.ok || !scanner.isAtEnd) return value
  return err(/^[ \t\r\n]*$/.test(text) ? 'EOF' : 'unexpected EOF')
}

/** Converts to the value that JSON.parse would return. Recursive, so use it only for input with a limited depth. */
export function goJsonToJsValue(json: GoJson): unknown {
  switch (json.kind) {
    case 'null':
      return null
    case 'string':
      return decodeUtf8ByteString(json.value)
    case 'array':
      return json.items.map(goJsonToJsValue)
    case 'object':
      return Object.fromEntries(
        json.fields.map(([name, value]) => [decodeUtf8ByteString(name), goJsonToJsValue(value)]),
      )
    default:
      return json.value
  }
}

type Frame =
  | { readonly kind: 'array'; readonly items: GoJson[] }
  | { readonly kind: 'object'; readonly fields: [ByteString, GoJson][]; key: ByteString }

const blanks = /[ \t\r\n]*/y
const digits = /\d*/y
const plainText = /[^"\\\x00-\x1f]*/y
/** A `\u` escape from its `u` on, as far as it is valid. A surrogate pair is taken together, to become one character. */
const unicodeEscape = /u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{0,2}|u[\da-fA-F]{0,4}/y

class Scanner {
  readonly #text: ByteString
  readonly #depthMax: number
  #at = 0

  constructor(text: ByteString, depthMax: number) {
    this.#text = text
    this.#depthMax = depthMax
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#text.length
  }

  skipSpace(): void {
    this.#take(blanks)
  }

  /** Consumes and returns the pattern's match at the current position, which may be empty. */
  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const found = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += found.length
    return found
  }

  /** Consumes the current character if it is one of `characters`. */
  #accept(characters: string): boolean {
    const isHere = !this.isAtEnd && characters.includes(this.#text.charAt(this.#at))
    if (isHere) this.#at += 1
    return isHere
  }

  /** Go's error for the current character, between tokens or in a string. */
  unexpected(context: string): ByteString {
    return this.isAtEnd ? 'unexpected end of JSON input' : this.#unexpectedInToken(context)
  }

  /** Go's error for the current character inside a token. Go reports the end of input there as a space. */
  #unexpectedInToken(context: string): ByteString {
    const character = this.isAtEnd ? ' ' : this.#text.charAt(this.#at)
    return `invalid character ${quoteCharacter(character)} ${context}`
  }

  /** Parses one value. Iterative, because a client controls the nesting depth. */
  value(): Result<GoJson, ByteString> {
    const open: Frame[] = []
    for (;;) {
      this.skipSpace()
      const begun = this.#begin(open)
      if (!begun.ok) return begun
      let complete = begun.value
      while (complete !== undefined) {
        const frame = open.at(-1)
        if (frame === undefined) return ok(complete)
        const ended = this.#continue(frame, complete)
        if (!ended.ok) return ended
        if (!ended.value) break
        open.pop()
        complete = closed(frame)
      }
    }
  }

  /** Parses a scalar or an empty array or object. A non-empty one is pushed on `open`, and the result is undefined. */
  #begin(open: Frame[]): Result<GoJson | undefined, ByteString> {
    const character = this.#text.charAt(this.#at)
    switch (character) {
      case '{':
      case '[': {
        if (open.length >= this.#depthMax) return err('exceeded max depth')
        this.#at += 1
        this.skipSpace()
        const frame: Frame = character === '[' ? { kind: 'array', items: [] } : { kind: 'object', fields: [], key: '' }
        if (this.#accept(character === '[' ? ']' : '}')) return ok(closed(frame))
        open.push(frame)
        return this.#key(frame)
      }
      case '"':
        return map(this.#string(), (value) => ({ kind: 'string', value }))
      case 't':
        return this.#literal('true', { kind: 'bool', value: true })
      case 'f':
        return this.#literal('false', { kind: 'bool', value: false })
      case 'n':
        return this.#literal('null', { kind: 'null' })
      default:
        return /^[-0-9]$/.test(character) ? this.#number() : err(this.unexpected('looking for beginning of value'))
    }
  }

  /** Adds a value to its array or object and reads the next delimiter. Returns true if that is the closing bracket. */
  #continue(frame: Frame, value: GoJson): Result<boolean, ByteString> {
    if (frame.kind === 'array') frame.items.push(value)
    else frame.fields.push([frame.key, value])
    this.skipSpace()
    if (this.#accept(frame.kind === 'array' ? ']' : '}')) return ok(true)
    if (!this.#accept(',')) {
      return err(this.unexpected(frame.kind === 'array' ? 'after array element' : 'after object key:value pair'))
    }
    return map(this.#key(frame), () => false)
  }

  /** For an object, reads the key of its next value into the frame. */
  #key(frame: Frame): Result<undefined, ByteString> {
    if (frame.kind === 'array') return ok(undefined)
    this.skipSpace()
    if (this.#text.charAt(this.#at) !== '"') return err(this.unexpected('looking for beginning of object key string'))
    const key = this.#string()
    if (!key.ok) return key
    frame.key = key.value
    this.skipSpace()
    return this.#accept(':') ? ok(undefined) : err(this.unexpected('after object key'))
  }

  #literal(word: string, value: GoJson): Result<GoJson, ByteString> {
    for (const expected of word) {
      if (this.#accept(expected)) continue
      return err(this.#unexpectedInToken(`in literal ${word} (expecting ${quoteCharacter(expected)})`))
    }
    return ok(value)
  }

  #number(): Result<GoJson, ByteString> {
    const from = this.#at
    this.#accept('-')
    if (!this.#accept('0') && this.#take(digits) === '') return err(this.#unexpectedInToken('in numeric literal'))
    if (this.#accept('.') && this.#take(digits) === '') {
      return err(this.#unexpectedInToken('after decimal point in numeric literal'))
    }
    if (this.#accept('eE')) {
      this.#accept('+-')
      if (this.#take(digits) === '') return err(this.#unexpectedInToken('in exponent of numeric literal'))
    }
    return ok({ kind: 'number', value: Number(this.#text.slice(from, this.#at)) })
  }

  #string(): Result<ByteString, ByteString> {
    this.#at += 1
    let text = ''
    for (;;) {
      text += this.#take(plainText)
      if (this.#accept('"')) return ok(byteStringOf(decodeUtf8ByteString(text)))
      if (!this.#accept('\\')) return err(this.unexpected('in string literal'))
      const letter = this.#text.charAt(this.#at)
      if (letter === 'u') {
        const escaped = this.#take(unicodeEscape)
        if (!/u.{4}$/.test(escaped)) return err(this.#unexpectedInToken('in \\u hexadecimal character escape'))
        text += byteStringOf(JSON.parse(`"\\${escaped}"`))
        continue
      }
      const plain = escapes.get(letter)
      if (plain === undefined) return err(this.#unexpectedInToken('in string escape code'))
      text += plain
      this.#at += 1
    }
  }
}

const closed = (frame: Frame): GoJson =>
  frame.kind === 'array' ? { kind: 'array', items: frame.items } : { kind: 'object', fields: frame.fields }

const escapes = new Map(Object.entries({ '"': '"', '\\': '\\', '/': '/', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }))

/** Quotes a byte for a syntax error as Go does, which treats the byte's value as a Unicode code point. */
function quoteCharacter(character: string): ByteString {
  if (character === "'") return "'\\''"
  if (character === '"') return `'"'`
  return `'${goQuoteBytes(byteStringOf(character)).slice(1, -1)}'`
}

/** Go's `UnmarshalTypeError`: the JSON type found, the field (empty for the top level) and the Go type wanted. */
export type UnmarshalTypeError = { readonly found: string; readonly field: string; readonly wanted: string }

/** Decodes one field. A type mismatch does not stop the decoding of other fields; the first one is reported. */
export type FieldReader = (value: GoJson) => UnmarshalTypeError | undefined

/**
 * Decodes an object field by field, like json.Unmarshal into a struct.
 *
 * @param fields the reader for each field name, matched case-insensitively; unknown fields are skipped
 * @param wanted the name of the Go type, for the error message
 */
export function unmarshalGoStruct(
  value: GoJson,
  fields: Readonly<Record<string, FieldReader>>,
  wanted: string,
): UnmarshalTypeError | undefined {
  if (value.kind === 'null') return undefined
  if (value.kind !== 'object') return { found: value.kind, field: '', wanted }
  const readers = new Map(Object.entries(fields).map(([name, read]) => [foldGoFieldName(name), { name, read }]))
  let first: UnmarshalTypeError | undefined
  for (const [name, field] of value.fields) {
    const reader = readers.get(foldGoFieldName(decodeUtf8ByteString(name)))
    const typeError = reader?.read(field)
    if (reader === undefined || typeError === undefined) continue
    first ??= { ...typeError, field: typeError.field === '' ? reader.name : `${reader.name}.${typeError.field}` }
  }
  return first
}

/** A reader for a Go `string` field. For null, `take` is not called. */
export const stringFieldReader =
  (take: (text: ByteString) => void): FieldReader =>
  (value) => {
    if (value.kind === 'string') take(value.value)
    else if (value.kind !== 'null') return { found: value.kind, field: '', wanted: 'string' }
    return undefined
  }

/** A reader for a Go `[]string` field. Null is passed on as null; a null item becomes an empty string. */
export const stringSliceFieldReader =
  (take: (texts: readonly ByteString[] | null) => void): FieldReader =>
  (value) => {
    if (value.kind === 'null') {
      take(null)
      return undefined
    }
    if (value.kind !== 'array') return { found: value.kind, field: '', wanted: '[]string' }
    const typeError = value.items.find((item) => item.kind !== 'string' && item.kind !== 'null')
    take(value.items.map((item) => (item.kind === 'string' ? item.value : '')))
    return typeError === undefined ? undefined : { found: typeError.kind, field: '', wanted: 'string' }
  }

/** Go's error message for a type mismatch in an anonymous struct. */
export const renderUnmarshalTypeError = ({ found, field, wanted }: UnmarshalTypeError): ByteString =>
  field === ''
    ? `json: cannot unmarshal ${found} into Go value of type ${wanted}`
    : `json: cannot unmarshal ${found} into Go struct field .${field} of type ${wanted}`

/** Case-folds a field name as Go does, including the two non-ASCII letters that fold to ASCII (long s, Kelvin sign). */
export const foldGoFieldName = (name: string): string =>
  name.replaceAll('\u017f', 's').replaceAll('\u212a', 'k').toLowerCase()
