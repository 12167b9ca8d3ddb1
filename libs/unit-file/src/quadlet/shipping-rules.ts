/** Rules for the local files that come along with units. `start FILE` and `apply` both follow them. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { containerRunOptionValue, findContainerRunCommands } from '../values/container-run.ts'
import { valuesOfKey } from './folder-unit.ts'

/** A body that ends in `...` within its first line is an example, as in the README of the npm package dotenv. */
const privateKey =
  /-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----(?:\s|\\[nr])+(?![\w+/]{0,64}\.{3})[\w+/:-]{4}|AGE-SECRET-KEY-1[A-Z0-9]{50}|PuTTY-User-Key-File-\d: /

export const holdsPrivateKey = (bytes: Uint8Array): boolean => privateKey.test(new TextDecoder().decode(bytes))

/**
 * The owner (`UID:GID`) that a file in a writable mount gets on the machine; `undefined` for root.
 *
 * The owner of the whole directory is just the person who submits it. It counts only if a container runs as that user,
 * so that two people submit the same units.
 */
export function shippedOwner(
  owner: string | undefined,
  directoryOwner: string | undefined,
  options: readonly UnitOption[],
): string | undefined {
  const users = valuesOfKey(options, 'Service', 'ExecStart')
    .flatMap((command) => findContainerRunCommands(command))
    .map((run) => containerRunOptionValue(run, 'user')?.split(':')[0])
  return owner !== directoryOwner || users.includes(owner?.split(':')[0] ?? '') ? owner : undefined
}
