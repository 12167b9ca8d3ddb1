/** Where a machine keeps the values of secrets. */

import { isLoginSecret, loginDirectorySuffix, registryOfLogin } from '@cluster/unit-file/internal'
import { blob as base64 } from '../registry/application-codecs.ts'

export type SecretValues = ReadonlyMap<string, Uint8Array>

/** The machine's directories of `${FLEET_SECRETS}`, by the SHA-256 in `SecretSet=`. They outlive fleetd, not a reboot. */
export type SecretSetStorage = {
  /** All sets, also incomplete ones. */
  readonly list: () => Promise<readonly string[]>
  /** The values that a set has, by name; none if it is missing. */
  readonly read: (sha256: string) => Promise<SecretValues>
  /** Rejects if the values would reach a disk. */
  readonly write: (sha256: string, values: SecretValues) => Promise<void>
  /** Deletes a set with all its values. */
  readonly remove: (sha256: string) => Promise<void>
}

/** Keeps the registry logins of a set beside it, with the file from which docker and podman read them. */
export function withLoginFiles(storage: SecretSetStorage): SecretSetStorage {
  const beside = (sha256: string): string => sha256 + loginDirectorySuffix
  return {
    list: async () => (await storage.list()).filter((name) => !name.endsWith(loginDirectorySuffix)),
    async read(sha256) {
      const logins = [...(await storage.read(beside(sha256)))].filter(([name]) => isLoginSecret(name))
      return new Map([...(await storage.read(sha256)), ...logins])
    },
    async write(sha256, values) {
      const logins = [...values].filter(([name]) => isLoginSecret(name))
      await storage.write(sha256, new Map([...values].filter(([name]) => !isLoginSecret(name))))
      // A set is complete once it has all values, so the file comes before them.
      if (logins.length > 0) await storage.write(beside(sha256), new Map([['config.json', render(logins)], ...logins]))
    },
    async remove(sha256) {
      await storage.remove(beside(sha256))
      await storage.remove(sha256)
    },
  }
}

/** @see containers-auth.json(5). docker finds Docker Hub's login only under its old URL, which podman accepts too. */
function render(logins: readonly (readonly [name: string, value: Uint8Array])[]): Uint8Array {
  const auths = logins.map(([name, value]) => [
    registryOfLogin(name).replace(/^docker\.io$/, 'https://index.docker.io/v1/'),
    { auth: base64.encode(value) },
  ])
  return new TextEncoder().encode(JSON.stringify({ auths: Object.fromEntries(auths) }))
}
