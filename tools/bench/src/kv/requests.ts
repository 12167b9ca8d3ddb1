/** The requests of the benchmark, byte for byte the same for both servers. */
import type { LoadTarget, RequestMaker } from './load.ts'

export type KeySpace = {
  readonly keys: number
  readonly valueBytes: number
  /** Keys in one directory. */
  readonly perDirectory: number
}

/** The path of key n: `/bench/d0042/k004217`. */
export function keyPath(n: number, { keys, perDirectory }: KeySpace): string {
  const key = n % keys
  return `/bench/d${String(Math.floor(key / perDirectory)).padStart(5, '0')}/k${String(key).padStart(8, '0')}`
}

/** Form-encoded PUT requests that visit every key in a scattered order. */
export function putRequests(target: LoadTarget, space: KeySpace): RequestMaker {
  const value = 'v'.repeat(space.valueBytes)
  const body = `value=${value}`
  return (n) =>
    Buffer.from(
      `PUT /v2/keys${keyPath(spread(n, space.keys), space)} HTTP/1.1\r\nHost: ${target.host}:${target.port}\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
      'latin1',
    )
}

export function getRequests(target: LoadTarget, space: KeySpace, query = ''): RequestMaker {
  return (n) =>
    Buffer.from(
      `GET /v2/keys${keyPath(spread(n, space.keys), space)}${query} HTTP/1.1\r\nHost: ${target.host}:${target.port}\r\n\r\n`,
      'latin1',
    )
}

/** Builds the requests in advance, so that building them is not measured. */
export function prebuildRequests(make: RequestMaker, space: KeySpace): RequestMaker {
  const requests = Array.from({ length: space.keys }, (_, n) => make(n))
  const [first = Buffer.alloc(0)] = requests
  return (n) => requests[n % space.keys] ?? first
}

/** PUT requests that write every key once, in key order. */
export function fillRequests(target: LoadTarget, space: KeySpace): RequestMaker {
  const value = 'v'.repeat(space.valueBytes)
  const body = `value=${value}`
  return (n) =>
    Buffer.from(
      `PUT /v2/keys${keyPath(n, space)} HTTP/1.1\r\nHost: ${target.host}:${target.port}\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
      'latin1',
    )
}

/** A permutation of the keys: a prime step visits each. */
const spread = (n: number, keys: number): number => (n * 7919) % keys
