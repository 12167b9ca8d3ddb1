/** The built fleetd as a process that runs its units as plain processes. */
import { type ChildProcess, spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The socket of the API of the fleetd in this folder. */
export const fleetdSocket = (folder: string): string => join(folder, 'fleet.sock')

/** Starts fleetd with all its files in `folder`. Its supervisor's directory is `units` there. */
export function spawnFleetd(root: string, folder: string, storeUrl: string): ChildProcess {
  const settings = {
    etcd_servers: storeUrl,
    public_ip: '127.0.0.1',
    state_dir: join(folder, 'state'),
    listen: `unix://${fleetdSocket(folder)}`,
    unit_manager: 'process',
    process_dir: join(folder, 'units'),
  }
  const config = join(folder, 'fleet.conf')
  const lines = Object.entries(settings).map(([key, value]) => `${key} = "${value}"\n`)
  writeFileSync(config, lines.join(''))
  return spawn(process.execPath, [join(root, 'apps/fleetd/dist/fleetd.cjs'), '--config', config], { stdio: 'ignore' })
}
