/** Reads the systemd units that were installed outside fleet, and lets fleetd adopt one without restarting it. */

import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, readdir, readFile, rename, rm, stat, symlink } from 'node:fs/promises'
import { basename, join, relative } from 'node:path'
import { promisify } from 'node:util'
import { ensureDirectoryAsync, writeFileAtomic } from '@cluster/fs'
import { parseEnvAssignments } from '@cluster/unit-file/internal'
import {
  type HostUnit,
  type HostUnitFile,
  SystemdError,
  stripLocalUnitEdits,
  withContainerCleanup,
} from '@cluster/unit-manager'
import { findGeneratorSource } from './host-unit-files.ts'

/** The administrator's unit directory. */
const ownFolder = '/etc/systemd/system'
/** The administrator's directory for podman's Quadlet files. */
const quadletFolder = '/etc/containers/systemd'
/** The backup directory for the original files of host units that fleetd has taken over. */
const keptFolder = '/var/lib/fleet/adopted'

const needs = ['TriggeredBy', 'RequiredBy', 'RequisiteOf', 'BoundBy']

const run = promisify(execFile)

async function systemctl(...words: readonly string[]): Promise<string> {
  try {
    return (await run('systemctl', [...words], { maxBuffer: 64 * 1024 * 1024 })).stdout
  } catch (cause) {
    throw new SystemdError('systemd/unavailable', `systemctl ${words[0]} failed`, {
      hint: 'run this as root on a machine with systemd',
      cause,
    })
  }
}

/** Reads the named units; without names, all active services. @throws SystemdError `systemd/unavailable` */
export async function readHostUnits(names: readonly string[]): Promise<readonly HostUnit[]> {
  const properties = `Id,FragmentPath,DropInPaths,ActiveState,MainPID,InvocationID,${needs}`
  const patterns = names.length === 0 ? ['*.service'] : names
  const shown = await systemctl('show', `--property=${properties}`, '--', ...patterns)
  const units = shown.split('\n\n').map((block) => parseEnvAssignments(block.split('\n')))
  return await Promise.all(
    units
      .filter((unit) => (names.length > 0 ? unit.has('Id') : unit.get('ActiveState') === 'active'))
      .map(async (unit) => {
        const [name, file] = [unit.get('Id') ?? '', unit.get('FragmentPath') ?? '']
        // Shared drop-ins (service.d, web-.service.d) stay on the host, and continue to apply.
        const dropIns = (unit.get('DropInPaths') ?? '').split(' ').filter((path) => path.includes(`/${name}.d/`))
        // systemd lists deleted files until the next daemon-reload.
        const paths = existsSync(file) ? [file, ...dropIns.filter(existsSync)] : []
        const source = await findGeneratorSource(file)
        return {
          name,
          files: await Promise.all(paths.map(readUnitFile)),
          source: source === undefined ? undefined : { path: source, isPrivate: await isPrivate(source) },
          activeState: unit.get('ActiveState') ?? '',
          mainPid: Number(unit.get('MainPID') ?? 0),
          invocationId: unit.get('InvocationID') ?? '',
          neededBy: needs
            .flatMap((key) => unit.get(key)?.match(/\S+/g) ?? [])
            .filter((one) => !one.endsWith('.target')),
        }
      }),
  )
}

/** Reads a unit file without the lines that fleetd adds locally. */
const readUnitFile = async (path: string): Promise<HostUnitFile> => ({
  path,
  text: Buffer.from(stripLocalUnitEdits(await readFile(path))).toString('utf8'),
  isPrivate: await isPrivate(path),
})

const isPrivate = async (path: string): Promise<boolean> => ((await stat(path)).mode & 0o004) === 0

/** Copies a file or symlink via a temporary name, because `cp` refuses to overwrite a symlink with the same target. */
async function copy(from: string, to: string): Promise<void> {
  await cp(from, `${to}.new`, { recursive: true, verbatimSymlinks: true })
  await rename(`${to}.new`, to)
}

/**
 * Replaces a unit's own files by fleetd's file, and keeps the originals as a backup. The unit is not restarted: systemd
 * only sees a new file after a daemon-reload.
 *
 * @param directory fleetd's unit directory
 * @throws SystemdError, after the original files have been restored
 */
export async function takeOverHostUnit(
  { name, files, source, ...before }: HostUnit,
  text: string,
  directory: string,
): Promise<void> {
  // Also remove its links in targets, since fleetd starts it from now on. `systemctl disable` would disable its `Also=`
  // units, too.
  const targets = (await readdir(ownFolder)).filter((folder) => /\.target\.(wants|requires)$/.test(folder))
  const own = [...files.map(({ path }) => path), ...targets.map((folder) => join(ownFolder, folder, name))]
    .filter((path) => path.startsWith(`${ownFolder}/`) && existsSync(path))
    // Without its Quadlet file, the generated unit disappears at the reload.
    .concat(source?.path ?? [])
  const link = join('/run/systemd/system', name)
  const keptAs = (path: string): string =>
    path === source?.path
      ? join(keptFolder, 'quadlet', relative(quadletFolder, path))
      : join(keptFolder, relative(ownFolder, path))
  await ensureDirectoryAsync(keptFolder, 0o700)
  for (const path of own) await copy(path, keptAs(path))
  try {
    await writeFileAtomic(join(directory, name), withContainerCleanup(name, text), { mode: 0o644 })
    await symlink(join(directory, name), link)
    for (const path of own) await rm(path, { force: true })
    await systemctl('daemon-reload')
    const [after] = await readHostUnits([name])
    if (after?.invocationId !== before.invocationId || after.files[0]?.path.endsWith(basename(link)) !== true) {
      throw new SystemdError('systemd/refused', `systemd does not go on with ${name}`)
    }
    const other = source && (await findGeneratorSource(files[0]?.path ?? ''))
    if (other !== undefined) {
      throw new SystemdError('systemd/name-taken', `systemd would generate ${name} from ${other} instead`, {
        hint: 'remove that file first',
      })
    }
  } catch (error) {
    for (const path of own) await copy(keptAs(path), path)
    await rm(link, { force: true })
    await rm(join(directory, name), { force: true })
    await systemctl('daemon-reload')
    throw error
  }
}
