/**
 * A stand-in for age that is deterministic and needs no other thread, as virtual time demands. Its files hide their
 * content from a search, and open only for their recipients. It protects nothing.
 */
import type { AgeCipher, AgeKey } from '@cluster/fleet'

const identityPrefix = 'AGE-SECRET-KEY-1'

/** The key with this name, which has up to 57 small letters and digits. Its recipient does not show the identity. */
export function fakeAgeKey(name: string): AgeKey {
  const body = name.padStart(58, 'q')
  return { identity: `${identityPrefix}${body.toUpperCase()}`, recipient: `age1${[...body].reverse().join('')}` }
}

const recipientOf = (identity: string): string | undefined =>
  /^AGE-SECRET-KEY-1[A-Z\d]{58}$/.test(identity)
    ? fakeAgeKey(identity.slice(identityPrefix.length).toLowerCase()).recipient
    : undefined

/** Creates a cipher. Ciphers with different names generate different keys. */
export function createFakeAgeCipher(name: string): AgeCipher {
  let generated = 0
  return {
    generateKey: async () => fakeAgeKey(`${name}k${++generated}`),
    recipientOf: async (identity) => recipientOf(identity),
    encrypt: async (plain, recipients) =>
      `${recipients.join()}\n${btoa(Array.from(plain, (byte) => String.fromCharCode(byte ^ 0x5a)).join(''))}`,
    async decrypt(sealed, identities) {
      const [, header = '', body = ''] = /^(.+)\n((?:[A-Za-z\d+/]{2,}={0,2})?)$/.exec(sealed) ?? []
      const opens = identities.some((identity) => header.split(',').includes(recipientOf(identity) ?? '-'))
      return opens ? Uint8Array.from(atob(body), (character) => character.charCodeAt(0) ^ 0x5a) : undefined
    },
  }
}
