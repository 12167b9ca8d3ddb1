/** Units of this computer that the cluster does not have: what systemd says of them, and how fleetd gets their files. */

import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, readdir, readFile, rename, rm, stat, symlink } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import { type HostUnit, type HostUnitFile, SystemdError, withContainerCleanup, withoutLocalAdditions } from '@cluster/unit-manager'

/** Where people put units of their own. */
const ownFolder = '/etc/systemd/system'
/** Where files go that fleetd has taken over. */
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

/** The units of these names; without names, all services that run. @throws SystemdError `systemd/unavailable` */
export async function readHostUnits(names: readonly string[]): Promise<readonly HostUnit[]> {
  const properties = `Id,FragmentPath,DropInPaths,ActiveState,MainPID,InvocationID,${needs}`
  const said = await systemctl(
    'show',
    `--property=${properties}`,
    '--',
    ...(names.length === 0 ? ['*.service'] : names),
  )
  const units = said
    .trim()
    .split('\n\n')
    .map(
      (block) => new Map(block.split('\n').map((line) => [line.split('=', 1)[0], line.slice(line.indexOf('=') + 1)])),
    )
  return await Promise.all(
    units
      .filter((unit) => (names.length > 0 ? unit.has('Id') : unit.get('ActiveState') === 'active'))
      .map(async (unit) => {
        const [name, file] = [unit.get('Id') ?? '', unit.get('FragmentPath') ?? '']
        // Drop-ins that other units share (service.d, web-.service.d) are the machine's, and go on to apply.
        const dropIns = (unit.get('DropInPaths') ?? '').split(' ').filter((path) => path.includes(`/${name}.d/`))
        // Until the next reload systemd names files that were removed.
        const paths = existsSync(file) ? [file, ...dropIns.filter(existsSync)] : []
        return {
          name,
          files: await Promise.all(paths.map(readUnitFile)),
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

/** Without what fleetd adds on a machine. */
const readUnitFile = async (path: string): Promise<HostUnitFile> => ({
  path,
  text: Buffer.from(withoutLocalAdditions(await readFile(path))).toString('utf8'),
  isPrivate: ((await stat(path)).mode & 0o004) === 0,
})

/** Of a file or a link. `cp` refuses to replace a link by one with the same target. */
async function copy(from: string, to: string): Promise<void> {
  await cp(from, `${to}.new`, { recursive: true, verbatimSymlinks: true })
  await rename(`${to}.new`, to)
}

/**
 * Puts fleetd's file of a unit in the place of the machine's own, which is kept elsewhere. What runs is not touched: to
 * systemd it is the same unit with another file.
 *
 * @param directory where fleetd keeps unit files
 * @throws SystemdError; then everything is as it was
 */
export async function takeOver({ name, files, ...before }: HostUnit, text: string, directory: string): Promise<void> {
  // Its links into targets go too: fleetd starts it from now on. `systemctl disable` would also disable its Also= units.
  const targets = (await readdir(ownFolder)).filter((folder) => /\.target\.(wants|requires)$/.test(folder))
  const own = [...files.map(({ path }) => path), ...targets.map((folder) => join(ownFolder, folder, name))].filter(
    (path) => path.startsWith(`${ownFolder}/`) && existsSync(path),
  )
  const link = join('/run/systemd/system', name)
  const keptAs = (path: string): string => join(keptFolder, path.slice(ownFolder.length + 1))
  ensureDirectory(keptFolder, 0o700)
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
  } catch (error) {
    for (const path of own) await copy(keptAs(path), path)
    await rm(link, { force: true })
    await rm(join(directory, name), { force: true })
    await systemctl('daemon-reload')
    throw error
  }
}
