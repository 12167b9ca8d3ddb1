/** Detects host units that have the same name as one of ours. */
import { join } from 'node:path'
import { unitNameTakenError } from '@cluster/unit-manager'
import { unitMaskedError } from './bus-errors.ts'
import { findGeneratorSource, findHostUnitFile, isImplicitSlice, resolveSymlinks } from './host-unit-files.ts'
import { isActiveWithoutUnitFile } from './systemd-bus.ts'
import type { SystemdClient } from './systemd-client.ts'

export type UnitNameConflictChecker = ReturnType<typeof createNameConflictChecker>

/** The file that an administrator has to remove: a generated one would only come back. */
const originOf = async (path: string): Promise<string> => (await findGeneratorSource(path)) ?? path

/** @param directory the real path of our unit directory, with symlinks resolved */
export function createNameConflictChecker(directory: string, { folders, connection }: SystemdClient) {
  const realPathOf = (name: string): string => join(directory, name)

  /** Returns the host's file if systemd loaded the unit from that instead of ours. */
  async function ownerOf(name: string, fragmentPath: string): Promise<string | undefined> {
    const target = fragmentPath === '' ? undefined : await resolveSymlinks(fragmentPath)
    return target === undefined || target === realPathOf(name) ? undefined : await originOf(fragmentPath)
  }

  /**
   * Asserts that the host has no unit called `name`, which is `unitName` itself or one of its aliases.
   *
   * @throws SystemdError `systemd/name-taken`, or `systemd/refused` if the name is masked
   */
  async function requireFree(name: string, unitName: string): Promise<void> {
    const owner = await findHostUnitFile(name, { folders: folders(), ownPath: realPathOf(unitName) })
    if (owner?.isMask === true) throw unitMaskedError(`load of ${unitName}`, name, owner.path)
    if (owner !== undefined) throw unitNameTakenError(name, await originOf(owner.path))
    if (!isImplicitSlice(name) && (await isActiveWithoutUnitFile(connection(), name)))
      throw unitNameTakenError(name, undefined)
  }

  return { ownerOf, requireFree }
}
