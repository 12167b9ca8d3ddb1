/** PEM: DER in base64 between a BEGIN and an END line (RFC 7468). */
import { rules, validate } from './arguments.ts'
import { malformedError } from './errors.ts'

/** Size limit of a PEM file, far above any chain or CRL of a cluster. */
const sizeBytesMax = 16 * 1024 * 1024

export function renderPem(label: string, der: Uint8Array): string {
  const base64 = Buffer.from(der).toString('base64')
  return [`-----BEGIN ${label}-----`, ...(base64.match(/.{1,64}/g) ?? []), `-----END ${label}-----`, ''].join('\n')
}

/** Concatenates certificates or CRLs into the text of one file. */
export const joinPem = (all: readonly { readonly pem: string }[]): string => all.map(({ pem }) => pem).join('')

/** The contents of all blocks with one of these labels. Text around them and other blocks are skipped. */
function parsePem(text: string, ...labels: readonly string[]): readonly Buffer[] {
  if (text.length > sizeBytesMax) throw malformedError(`the text is larger than ${sizeBytesMax} bytes`)
  // `[ \t]` and not `\s` after BEGIN: with `\s`, a file of line breaks causes quadratic backtracking.
  const blocks = text.matchAll(/^-----BEGIN ([A-Z0-9 ]+)-----[ \t]*$([^-]*)^-----END \1-----\s*$/gm)
  const found = [...blocks].filter(([, label = '']) => labels.includes(label))
  return found.map(([, label = '', body = '']) => {
    const base64 = body.replace(/\s/g, '')
    if (!/^[A-Za-z0-9+/]+={0,2}$/.test(base64)) throw malformedError(`the text in BEGIN ${label} is not base64`)
    return Buffer.from(base64, 'base64')
  })
}

/** The DER values in a file that is either PEM or DER. @throws `pki/malformed` */
export function extractDerBlocks(data: string | Uint8Array, ...labels: readonly string[]): readonly Buffer[] {
  validate.argument('data', data, rules.data)
  // Certificates, requests and CRLs in DER all begin with the SEQUENCE tag.
  if (typeof data !== 'string' && data[0] === 0x30) return [Buffer.from(data)]
  const blocks = parsePem(Buffer.from(data).toString('latin1'), ...labels)
  if (blocks.length === 0) throw malformedError(`there is no BEGIN ${labels[0]} in it`)
  return blocks
}
