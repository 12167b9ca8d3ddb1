/** Encodes and decodes the values of gRPC headers. */

/** Whether a `content-type` is gRPC's, with or without a subtype. The first comparison saves the pattern for most calls. */
export const isGrpcContentType = (text: string): boolean =>
  text === 'application/grpc' || /^application\/grpc[+;]/.test(text)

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

const unitsMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }

/** Parses a `grpc-timeout` value into milliseconds; `undefined` if it is malformed. */
export const parseTimeout = (text: string): number | undefined =>
  /^\d{1,8}[HMSmun]$/.test(text) ? Math.ceil(Number.parseInt(text, 10) * (unitsMs[text.slice(-1)] ?? 0)) : undefined

/** Encodes a `grpc-message` value. It is cut at 1,024 characters, because clients limit the size of trailers. */
export const encodeGrpcMessageHeader = (text: string): string =>
  Buffer.from(text.slice(0, 1024))
    .toString('latin1')
    .replace(/[^ -$&-~]/g, (found) => `%${found.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`)
