/** `LoadCredential=ID:PATH`, as in systemd.exec(5). */
import { chownSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ensureVolatileDirectory, writeFileAtomicSync } from '@cluster/fs'
import type { ServiceDefinition } from '@cluster/unit-manager'

/**
 * Copies a service's credentials into its directory, where only its user can read them.
 *
 * @param uid that of `User=`
 * @throws the system's errors
 */
export function writeCredentials(
  { directory, files }: NonNullable<ServiceDefinition['credentials']>,
  uid: number | undefined,
): void {
  ensureVolatileDirectory(dirname(directory), 0o711)
  // The directory stays the supervisor's, so that the unit's user cannot replace a file by a link before `chown`.
  ensureVolatileDirectory(directory, 0o711)
  for (const { id, path } of files) {
    writeFileAtomicSync(join(directory, id), readFileSync(path), { mode: 0o400 })
    if (uid !== undefined) chownSync(join(directory, id), uid, -1)
  }
}
