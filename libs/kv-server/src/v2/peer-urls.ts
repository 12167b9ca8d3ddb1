/**
 * Reads the body that adds or changes a member: `{"peerURLs":[…]}`, with the errors of Go's decoder
 * (docs/rules/etcd-v2.md §3.1).
 */
import { parseGoJson, renderUnmarshalTypeError, stringSliceFieldReader, unmarshalGoStruct } from '@cluster/go-text'
import { type ByteString, err, type Result } from '@cluster/prelude'
import { parseMemberUrls } from './go-url.ts'

/** Returns the sorted peer URLs in a body, or etcd's error message. */
export function decodePeerUrls(body: ByteString): Result<readonly ByteString[], ByteString> {
  const parsed = parseGoJson(body)
  if (!parsed.ok) return parsed
  let urls: readonly ByteString[] = []
  const peerURLs = stringSliceFieldReader((texts) => {
    urls = texts ?? []
  })
  // The last argument is the Go type name that etcd's JSON error messages quote.
  const misfit = unmarshalGoStruct(parsed.value, { peerURLs }, 'struct { PeerURLs []string "json:\\"peerURLs\\"" }')
  return misfit === undefined ? parseMemberUrls(urls) : err(renderUnmarshalTypeError(misfit))
}
