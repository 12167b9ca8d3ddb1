/** PEM: DER as text between two lines that say what it is (RFC 7468). */
import { malformed } from './errors.ts'

/** More than any chain or list of a cluster needs. */
const sizeBytesMax = 16 * 1024 * 1024

export function renderPem(label: string, der: Uint8Array): string {
  const lines =
    Buffer.from(der)
      .toString('base64')
      .match(/.{1,64}/g) ?? []
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ''].join('\n')
}

/** Concatenates certificates or CRLs into the text of one file. */
export const joinPem = (all: readonly { readonly pem: string }[]): string => all.map(({ pem }) => pem).join('')

/** The contents of all blocks with one of these labels. Text around them and other blocks are skipped. */
function parsePem(text: string, ...labels: readonly string[]): readonly Buffer[] {
  if (text.length > sizeBytesMax) throw malformed(`the text is larger than ${sizeBytesMax} bytes`)
  // Not \s after BEGIN: a file of line breaks would be tried in every way.
  const blocks = text.matchAll(/^-----BEGIN ([A-Z0-9 ]+)-----[ \t]*$([^-]*)^-----END \1-----\s*$/gm)
  const found = [...blocks].filter(([, label = '']) => labels.includes(label))
  return found.map(([, label = '', body = '']) => {
    const base64 = body.replace(/\s/g, '')
    if (!/^[A-Za-z0-9+/]+={0,2}$/.test(base64)) throw malformed(`the text in BEGIN ${label} is not base64`)
    return Buffer.from(base64, 'base64')
  })
}

/** What a file holds that may be PEM or plain DER. */
export function derBlocksOf(data: string | Uint8Array, ...labels: readonly string[]): readonly Buffer[] {
  // Every DER value that X.509 puts into a file is a sequence.
  if (typeof data !== 'string' && data[0] === 0x30) return [Buffer.from(data)]
  const blocks = parsePem(Buffer.from(data).toString('latin1'), ...labels)
  if (blocks.length === 0) throw malformed(`there is no BEGIN ${labels[0]} in it`)
  return blocks
}
