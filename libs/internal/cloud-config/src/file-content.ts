/** Decodes the `content` of `write_files` entries. docs/rules/cloud-config.md §7. */

import { goQuote } from '@cluster/go-text'
import { tryOrUndefined } from '@cluster/prelude'
import { decodeBytes, encodeText } from '@cluster/unit-file/internal'
import { decodeBase64 } from './base64.ts'
import type { CloudConfig, WriteFilesEntry } from './fields.ts'
import type { FindingReporter } from './finding.ts'
import type { ParsedConfig } from './read-config.ts'

/** Decompresses gzip and throws on invalid data, like `gunzipSync` of node:zlib. */
export type Gunzip = (packed: Uint8Array) => Uint8Array

/** Returns the document with its files decoded. A file that fails to decode is reported as an error and left as is. */
export function decodeWriteFiles(
  { config, places }: ParsedConfig,
  gunzip: Gunzip | undefined,
  report: FindingReporter,
): CloudConfig {
  const files = config.write_files?.map((file) => {
    const { content, encoding, ...others } = file
    const decoded = decodeContent(file, gunzip)
    if (decoded === undefined || (encoding !== undefined && content === undefined)) {
      const line = places.lineOf(file, content === undefined ? 'encoding' : 'content')
      const remedy = gunzip === undefined ? 'use base64 here' : 'encode the content so, or remove encoding'
      report.error('undecodable-content', line, `content cannot be decoded as ${goQuote(encoding ?? '')}`, remedy)
    }
    return decoded === undefined ? file : { ...others, ...(decoded === '' ? {} : { content: decoded }) }
  })
  return files === undefined ? config : { ...config, write_files: files }
}

/** Returns `undefined` if the content does not match its encoding, or needs a `gunzip` that was not given. */
function decodeContent({ content = '', encoding = '' }: WriteFilesEntry, gunzip?: Gunzip): string | undefined {
  const parts = encoding.split('+')
  const isPacked = /^gz(ip)?$/.test(parts[0] ?? '')
  const isBase64 = /^b(ase)?64$/.test(parts.at(-1) ?? '')
  if (encoding === '') return content
  if (parts.length !== Number(isPacked) + Number(isBase64)) return undefined
  const bytes = isBase64 ? decodeBase64(content) : encodeText(content)
  if (bytes === undefined || !isPacked) return bytes && decodeBytes(bytes)
  return tryOrUndefined(() => gunzip && decodeBytes(gunzip(bytes)))
}
