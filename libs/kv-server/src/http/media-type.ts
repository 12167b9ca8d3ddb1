/**
 * Reads content types as Go 1.19's mime package does, with its errors. The server refuses a PUT or POST if its type
 * cannot be parsed, whatever its body is (docs/rules/etcd-v2.md §1.3).
 */

export type MediaType = {
  /** Lower case, without parameters; empty if the type itself is invalid. */
  readonly type: string
  /** Go's error message; undefined if the header is valid. */
  readonly error: string | undefined
}

const token = /[!#$%&'*+\-.0-9A-Z^_`a-z{|}~]+/.source
const spaces = /[\t\n\v\f\r ]*/.source
/** A backslash escapes only characters that are not allowed in a token. */
const special = /[()<>@,;:\\"/[\]?=]/.source
const quoted = String.raw`"(?:\\${special}|\\(?!${special})|[^"\\\r\n])*"`

const tokenStart = new RegExp(`^${token}`)
/** `; name=value`, with the name as its group. */
const parameterStart = new RegExp(`^;${spaces}(${token})${spaces}=${spaces}(?:${quoted}|${token})`)

/** Splits a token off the beginning of `text`. */
const takeToken = (text: string): string => tokenStart.exec(text)?.[0] ?? ''

const trimStart = (text: string): string => text.replace(/^[\t\n\v\f\r ]+/, '')
const trim = (text: string): string => trimStart(text).replace(/[\t\n\v\f\r ]+$/, '')

/** Parses a `Content-Type` header. If it has several errors, reports the one that Go finds first. */
export function parseMediaType(header: string): MediaType {
  const semicolon = header.indexOf(';')
  const type = trim((semicolon === -1 ? header : header.slice(0, semicolon)).toLowerCase())
  const typeError = checkType(type)
  if (typeError !== undefined) return { type: '', error: typeError }
  return parseParameters(type, semicolon === -1 ? '' : header.slice(semicolon))
}

function checkType(type: string): string | undefined {
  const main = takeToken(type)
  if (main === '') return 'mime: no media type'
  const rest = type.slice(main.length)
  if (rest === '') return undefined
  if (!rest.startsWith('/')) return 'mime: expected slash after first token'
  const sub = takeToken(rest.slice(1))
  if (sub === '') return 'mime: expected token after slash'
  return rest.length === sub.length + 1 ? undefined : 'mime: unexpected content after media subtype'
}

function parseParameters(type: string, text: string): MediaType {
  const seen = new Set<string>()
  for (let rest = trimStart(text); rest !== ''; rest = trimStart(rest)) {
    const [parameter = '', name] = parameterStart.exec(rest) ?? []
    if (name === undefined) {
      // One trailing semicolon is allowed.
      return trim(rest) === ';' ? { type, error: undefined } : { type, error: 'mime: invalid media parameter' }
    }
    if (seen.has(name.toLowerCase())) return { type: '', error: 'mime: duplicate parameter name' }
    seen.add(name.toLowerCase())
    rest = rest.slice(parameter.length)
  }
  return { type, error: undefined }
}
