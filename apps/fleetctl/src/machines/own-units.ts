/** Units of this computer that the cluster does not have: what systemd says of them, and how fleetd gets their files. */
import { execFile } from 'node:child_process'
import { cp, readFile, rm, symlink } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { makeFolder, replaceFile } from '@cluster/daemon/system'
import { ClusterError } from '@cluster/prelude'
import { withContainerGuard, withoutGuards } from '@cluster/unit-manager'

export type OwnFile = { readonly path: string; readonly text: string }

export type OwnUnit = {
  readonly name: string
  /** The unit file first, then its drop-ins; empty when systemd has none of that name. */
  readonly files: readonly OwnFile[]
  readonly activeState: string
  readonly mainPid: number
  readonly invocationId: string
}

export class OwnUnitError extends ClusterError<'fleetctl/no-systemd' | 'fleetctl/not-taken-over'> {
  override readonly name = 'OwnUnitError'
}

/** Where people put units of their own. */
const ownFolder = '/etc/systemd/system'
/** Where files go that fleetd has taken over. */
const keptFolder = '/var/lib/fleet/adopted'

const run = promisify(execFile)

async function systemctl(...words: readonly string[]): Promise<string> {
  try {
    return (await run('systemctl', [...words], { maxBuffer: 64 * 1024 * 1024 })).stdout
  } catch (cause) {
    throw new OwnUnitError('fleetctl/no-systemd', `systemctl ${words[0]} failed`, {
      hint: 'run this as root on a machine with systemd',
      cause,
    })
  }
}

/** The units of these names; without names, all services that run. @throws OwnUnitError `fleetctl/no-systemd` */
export async function readOwnUnits(names: readonly string[]): Promise<readonly OwnUnit[]> {
  const properties = 'Id,FragmentPath,DropInPaths,ActiveState,MainPID,InvocationID'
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
      .filter((unit) => names.length > 0 || unit.get('ActiveState') === 'active')
      .map(async (unit) => {
        const paths = [unit.get('FragmentPath') ?? '', ...(unit.get('DropInPaths') ?? '').split(' ')]
        return {
          name: unit.get('Id') ?? '',
          files: await Promise.all(
            paths.filter((path) => path !== '').map(async (path) => ({ path, text: await readUnitFile(path) })),
          ),
          activeState: unit.get('ActiveState') ?? '',
          mainPid: Number(unit.get('MainPID')),
          invocationId: unit.get('InvocationID') ?? '',
        }
      }),
  )
}

/** Without what fleetd adds on a machine. */
const readUnitFile = async (path: string): Promise<string> =>
  Buffer.from(withoutGuards(await readFile(path))).toString('utf8')

/**
 * Puts fleetd's file of a unit in the place of the machine's own, which is kept elsewhere. What runs is not touched: to
 * systemd it is the same unit with another file.
 *
 * @param directory where fleetd keeps unit files
 * @throws OwnUnitError; then everything is as it was
 */
export async function takeOver({ name, files, ...before }: OwnUnit, text: string, directory: string): Promise<void> {
  const own = files.map(({ path }) => path).filter((path) => path.startsWith(`${ownFolder}/`))
  const link = join('/run/systemd/system', name)
  const keptAs = (path: string): string => join(keptFolder, path.slice(ownFolder.length + 1))
  makeFolder(keptFolder, 0o700)
  for (const path of own) await cp(path, keptAs(path), { recursive: true })
  const fileState = await systemctl('show', '--property=UnitFileState', '--value', '--', name)
  // Its links into targets go: from now on fleetd starts it.
  await systemctl('disable', '--no-reload', '--', name)
  try {
    await replaceFile(join(directory, name), withContainerGuard(name, text), 0o644)
    await symlink(join(directory, name), link)
    for (const path of own) await rm(path, { force: true })
    await systemctl('daemon-reload')
    const [after] = await readOwnUnits([name])
    if (after?.invocationId !== before.invocationId || after.files[0]?.path.endsWith(basename(link)) !== true) {
      throw new OwnUnitError('fleetctl/not-taken-over', `systemd does not go on with ${name}`)
    }
  } catch (error) {
    for (const path of own) await cp(keptAs(path), path, { recursive: true })
    await rm(link, { force: true })
    await rm(join(directory, name), { force: true })
    if (fileState.trim() === 'enabled') await systemctl('enable', '--no-reload', '--', name)
    await systemctl('daemon-reload')
    throw error
  }
}
