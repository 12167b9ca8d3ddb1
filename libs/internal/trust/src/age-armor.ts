/**
 * The ASCII armor of age files (https://age-encryption.org/v1, "ASCII armor"). The library's own has no streaming form,
 * and takes seconds for a large file without yielding.
 */

const armorBegin = '-----BEGIN AGE ENCRYPTED FILE-----'
const armorEnd = '-----END AGE ENCRYPTED FILE-----'
const bytesPerLine = 48

const renderLines = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n')

/** Armors an age file. */
export const armor = (file: Uint8Array): string => `${armorBegin}\n${renderLines(file)}${armorEnd}\n`

/** The age file in an armored text. */
export const dearmor = (text: string): Uint8Array => Buffer.from(text.replace(/^-----.*$/gm, ''), 'base64')

/** `armor` for a stream. */
export async function* armorStream(file: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let [head, rest] = [`${armorBegin}\n`, Buffer.alloc(0)]
  for await (const chunk of file) {
    const bytes = Buffer.concat([rest, chunk])
    const end = bytes.length - (bytes.length % bytesPerLine)
    if (end > 0) {
      yield Buffer.from(head + renderLines(bytes.subarray(0, end)))
      head = ''
    }
    rest = bytes.subarray(end)
  }
  yield Buffer.from(`${head}${renderLines(rest)}${armorEnd}\n`)
}

/** `dearmor` for a stream. @throws the result of `notArmored` if the text does not begin as an armored file does */
export async function* dearmorStream(
  text: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  notArmored: () => Error,
): AsyncGenerator<Uint8Array> {
  let [expected, digits] = [armorBegin, '']
  for await (const chunk of text) {
    const piece = Buffer.from(chunk).toString('latin1')
    if (!expected.startsWith(piece.slice(0, expected.length))) throw notArmored()
    const [body = '', after] = piece.slice(expected.length).split('-', 2)
    expected = expected.slice(piece.length)
    digits += body.replace(/\s/g, '')
    if (after !== undefined) break
    const end = digits.length - (digits.length % 4)
    yield Buffer.from(digits.slice(0, end), 'base64')
    digits = digits.slice(end)
  }
  if (expected !== '') throw notArmored()
  yield Buffer.from(digits, 'base64')
}
