/** A host of an overlay lab whose overlay runs inside fleetd instead of flanneld. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type OverlayHost, type OverlayLab, type RunningProgram, startProgram } from '../src/overlay/index.ts'
import { programs } from '../src/repository.ts'
import { until } from '../src/until.ts'

/** Starts fleetd with a private /run. A second start on the same host keeps the state and appends to the log. */
export function startFleetd(lab: OverlayLab, number: 1 | 2, overlay: string, more: readonly string[]): RunningProgram {
  const folder = `${lab.folder}/fleetd${number}`
  mkdirSync(folder, { recursive: true })
  const flags = [
    '--unit-manager=process',
    `--process-dir=${folder}/process`,
    `--state-dir=${folder}/state`,
    `--listen=unix://${folder}/fleet.sock`,
    `--overlay=${overlay}`,
    '--overlay-network=10.6.0.0/16',
    ...more,
  ]
  const script = 'mount -t tmpfs tmpfs /run; mount -t sysfs sysfs /sys; exec "$@"'
  const command = ['unshare', '--mount', 'sh', '-c', script, 'sh', process.execPath, programs.fleetd, ...flags]
  return startProgram(lab.host(number).network.inside(command), `${folder}/log`)
}

/** Waits for the file in the /run of that fleetd, and sets the bridge up by it. */
export async function join(host: OverlayHost, fleetd: RunningProgram): Promise<void> {
  const path = `/proc/${fleetd.pid}/root/run/flannel/subnet.env`
  await until(() => existsSync(path), { what: `a subnet:\n${fleetd.log()}`, timeoutMs: 60_000, is: (is) => is })
  writeFileSync(host.subnetFile, readFileSync(path))
  await host.bridgeUp()
}
