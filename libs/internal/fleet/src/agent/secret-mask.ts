/**
 * Masks the values of secrets in text that leaves a machine: log lines and the output of health checks. Pure.
 *
 * An attacker may choose that text and read the result. So only complete matches count: a mask that reacted to a piece of
 * a value would let the attacker extend that piece, character by character.
 */
import { getOrCreate, tryOrUndefined } from '@cluster/prelude'
import { parseEnvironmentFile } from '@cluster/unit-file/internal'

/** What stands in the place of a value. */
const maskText = '[secret]'

/** A shorter value would be masked by chance in most lines, which would also reveal it. */
const valueLengthMin = 4
/** The same for a part of a value, such as `true` in an environment file. */
const partLengthMin = 6
/** The same for a line of binary data. Half of its bytes decode to U+FFFD, so a short one could be guessed. */
const binaryLineLengthMin = 32

/** A value with several lines or words, JSON, or an assignment. In any other, `=` and quotes are part of a password. */
const structuredValue = /\s|^\w+=".*"$|^[{[]+".*[}\]]$|^(?:[A-Z][A-Z\d_]+|[a-z][a-z_.-]+|[a-z]*(?:[A-Z][a-z]{2,})+)=/

/** Settings that environment files have beside their passwords. They are the first guesses, and are in many lines. */
const commonSetting = /^(?:production|development|staging|testing|localhost|enabled|disabled|default|warning)$/i

/** What follows `KEY=` or `KEY: ` in a line, and each quoted string. */
const fieldsOf = (line: string): readonly string[] => [
  /^[^=:]{1,100}(?:=|: )(.*)$/.exec(line)?.[1] ?? '',
  ...Array.from(line.matchAll(/(["'])(.*?)\1(\s*:)?/g), ([, , quoted = '', isKey]) => (isKey ? '' : quoted)),
]

/** The values that a file consists of: its lines, which the journal stores one by one, its fields, and passwords in URLs. */
function partsOf(whole: string): readonly string[] {
  const lines = whole.split(/[\0\r\n]/).map((line) => line.trim())
  const isBinary = whole.split('\ufffd').length - 1 > whole.length / 8
  if (isBinary) return lines.filter(({ length }) => length >= binaryLineLengthMin)
  return [
    ...(structuredValue.test(whole) || lines.length > 1 ? [...lines, ...lines.flatMap(fieldsOf)] : []),
    ...Array.from(whole.matchAll(/:\/\/[^\s:/@]*:([^\s/@]*)@/g)).flatMap(([, password = '']) => [
      password,
      tryOrUndefined(() => decodeURIComponent(password)) ?? password,
    ]),
  ]
}

/** The values that a program gets if systemd reads the secret as an `EnvironmentFile=`: without quotes and escapes. */
const variablesOf = (whole: string): readonly string[] =>
  structuredValue.test(whole) ? [...parseEnvironmentFile(whole).environment.values()] : []

/** The texts by which a value shows in a log: the value, also in the usual encodings, and the values in a file. */
export function findSecretTexts(value: Uint8Array): readonly string[] {
  const whole = new TextDecoder().decode(value).trim()
  const encodings = [value, new TextEncoder().encode(whole)].flatMap((bytes) => {
    const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))
    const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
    const base64url = base64.replaceAll('+', '-').replaceAll('/', '_')
    // The padding is masked too, because it depends on the length. The lines of wrapped base64 are not masked: they are
    // pieces of a value.
    return [...[base64, base64url].flatMap((text) => [text, text.replace(/=+$/, '')]), hex, hex.toUpperCase()]
  })
  const plain = [
    ...(whole.length < valueLengthMin ? [] : [whole]),
    ...[...partsOf(whole), ...variablesOf(whole).flatMap((text) => [text, ...text.split('\n'), ...partsOf(text)])]
      .map((part) => part.trim())
      .filter((part) => part.length >= partLengthMin && !commonSetting.test(part)),
  ]
  const escaped = plain.flatMap((text) => [
    text,
    JSON.stringify(text).slice(1, -1),
    encodeURIComponent(text),
    new URLSearchParams({ '': text }).toString().slice(1),
  ])
  return [...new Set([...escaped, ...(whole.length < valueLengthMin ? [] : encodings)])]
}

/** Returns a function that replaces these texts, also where they overlap. Shorten a line only after masking it. */
export function createSecretMask(secretTexts: Iterable<string>): (text: string) => string {
  // By their first characters, so that the time for a line does not grow with the number of texts.
  const byStart = new Map<string, string[]>()
  const all = [...new Set(secretTexts)]
  for (const secret of all) getOrCreate(byStart, secret.slice(0, valueLengthMin), () => []).push(secret)

  return (text) => {
    if (all.length === 0) return text
    const isMasked = new Uint8Array(text.length)
    for (let at = 0; at + valueLengthMin <= text.length; at++) {
      for (const secret of byStart.get(text.slice(at, at + valueLengthMin)) ?? []) {
        if (text.startsWith(secret, at)) isMasked.fill(1, at, at + secret.length)
      }
    }
    if (!isMasked.includes(1)) return text
    let masked = ''
    for (let at = 0; at < text.length; at++) masked += !isMasked[at] ? text[at] : isMasked[at - 1] ? '' : maskText
    return masked
  }
}
