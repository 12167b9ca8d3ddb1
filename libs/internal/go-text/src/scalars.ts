/** Parses booleans and integers like Go's strconv, for flags, environment variables and query parameters. */

/** `strconv.ParseBool`; `undefined` for any other text. */
export function parseGoBoolean(text: string): boolean | undefined {
  // A `switch` for speed: the store calls this for every request.
  switch (text) {
    case 'true':
    case '1':
    case 't':
    case 'T':
    case 'TRUE':
    case 'True':
      return true
    case 'false':
    case '0':
    case 'f':
    case 'F':
    case 'FALSE':
    case 'False':
      return false
    default:
      return undefined
  }
}

/**
 * `strconv.ParseInt` with base 0: decimal, `0x…`, `0o…`, `0b…`, or octal after a plain zero, within 64 bits; `undefined`
 * for any other text.
 */
export function parseGoInteger(text: string): bigint | undefined {
  const match = /^([+-]?)(0[xX][0-9a-fA-F]+|0[bB][01]+|0[oO]?[0-7]+|0|[1-9]\d*)$/.exec(text)
  if (match === null) return undefined
  const [, sign, digits = ''] = match
  const size = BigInt(/^0[0-7]/.test(digits) ? `0o${digits.slice(1)}` : digits)
  const value = sign === '-' ? -size : size
  return BigInt.asIntN(64, value) === value ? value : undefined
}
