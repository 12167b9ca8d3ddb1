/** Encodes and decodes the values of gRPC headers. */

/** Formats a `grpc-timeout` value: at most eight digits and a unit. */
export function renderTimeout(timeoutMs: number): string {
  const wholeMs = Math.max(1, Math.ceil(timeoutMs))
  return wholeMs < 1e8 ? `${wholeMs}m` : `${Math.min(99_999_999, Math.ceil(wholeMs / 1000))}S`
}

/** Decodes a `grpc-message` value, which is percent-encoded UTF-8. Invalid escapes are kept. */
export function decodeGrpcMessageHeader(text: string): string {
  const bytes = text.replace(/%[0-9a-f]{2}/gi, (found) => String.fromCharCode(Number.parseInt(found.slice(1), 16)))
  return Buffer.from(bytes, 'latin1').toString('utf8')
}
