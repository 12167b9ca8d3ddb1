/** bcrypt in the calling thread: used inside the worker, and by tests. */
import type { ByteString } from '@cluster/prelude'
import { compareSync, genSaltSync, hashSync } from 'bcryptjs'
import type { PasswordHasher } from './passwords.ts'

/** The same cost as in etcd. Each increment doubles the hashing time. */
export const bcryptCost = 10

/** A new hash as etcd writes it, `$2a$`. bcrypt looks at the first 72 bytes of a password. */
export function hashPassword(password: ByteString, cost: number = bcryptCost): string {
  return hashSync(utf8Of(password), genSaltSync(cost).replace(/^\$2b\$/, '$2a$'))
}

/** Whether the password matches the hash (`$2a$`, `$2b$`, `$2y$`). */
export function verifyPassword(password: ByteString, hash: string): boolean {
  const text = utf8Of(password)
  // bcryptjs takes strings. Passwords are set through JSON, so bytes that are not valid UTF-8 cannot match any hash.
  if (Buffer.from(text, 'utf8').toString('latin1') !== password) return false
  return /^\$2[aby]\$\d\d\$/.test(hash) && compareSync(text, hash)
}

const utf8Of = (bytes: ByteString): string => Buffer.from(bytes, 'latin1').toString('utf8')

/** A hasher that blocks the event loop while it hashes: for tests and tools. */
export const createBlockingHasher = ({ cost = bcryptCost }: { readonly cost?: number } = {}): PasswordHasher => ({
  hash: async (password) => hashPassword(password, cost),
  verify: async (password, hash) => verifyPassword(password, hash),
})
