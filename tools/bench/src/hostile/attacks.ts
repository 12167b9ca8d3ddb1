/** The kinds of malicious or broken clients. */
export const attackNames = ['bodies', 'readers', 'watchers', 'handshakes'] as const
export type AttackName = (typeof attackNames)[number]

export type Attack = {
  /** What the clients do, for the report. */
  readonly what: string
  /** Each client sends this, and then stops sending and reading. */
  readonly request: string
  /** When a value of 10 MB is written to `/bench-large`, if at all. */
  readonly writesLarge: 'never' | 'before' | 'meanwhile'
}

const get = (target: string): string => `GET /v2/keys${target} HTTP/1.1\r\nHost: localhost\r\n\r\n`

export const attacks: Readonly<Record<AttackName, Attack>> = {
  bodies: {
    what: 'send 200 KB of a 10 MB body, then stop',
    request: `PUT /v2/keys/bench-slow HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 10000000\r\n\r\nvalue=${'x'.repeat(200_000)}`,
    writesLarge: 'never',
  },
  readers: { what: 'ask for a value of 10 MB and do not read', request: get('/bench-large'), writesLarge: 'before' },
  watchers: {
    what: 'watch a key that gets 10 MB and do not read',
    request: get('/bench-large?wait=true&stream=true'),
    writesLarge: 'meanwhile',
  },
  handshakes: {
    what: 'begin a TLS handshake, then stop',
    request: '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03',
    writesLarge: 'never',
  },
}
