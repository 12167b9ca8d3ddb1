/** The overlay inside fleetd: the service of flanneld over fleetd's own store. Loaded only where it is asked for. */
import { readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createFlannel, type FindExternal, type SubnetFile } from '@cluster/flannel'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import type { Kv } from '@cluster/kv'
import { findExternalInterface, LinuxNetError, openKernel, openUdpTunnel } from '@cluster/linux-net'
import { backoffMs, describeError, excerpt, isClusterError, type Logger, type Meter } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { type FleetdConfig, overlayPrefix as prefix } from './config.ts'

export type OverlayOptions = {
  readonly kv: Kv
  /** An agent waits for the configuration of the network: it may not write one. */
  readonly isAgent?: boolean
  /** Where the store is now, if it is elsewhere: a network that would swallow it is refused. */
  readonly storeAddresses: () => readonly string[]
  /** Where the thread of the udp tunnel lies. */
  readonly programFolder: string
  readonly log: Logger
  readonly meter: Meter
}

type OverlayConfig = Pick<FleetdConfig, 'overlay' | 'overlayNetwork' | 'overlayIface' | 'overlayIpMasq' | 'publicIp'>

/** Where docker and others look for the subnet, as flanneld writes it. */
const subnetPath = '/run/flannel/subnet.env'

/** At a boot the store of another machine comes a moment later; what lasts is looked at less often. */
const retry = { initialMs: 500, maxMs: 10_000 }

/**
 * Runs the overlay until the signal fires. Its failure, whatever it is, is said and tried again after a while: units go on
 * without it.
 * What it made in the kernel stays when fleetd ends, so that a restart loses no packet; only a udp tunnel ends with it.
 */
export async function runOverlay(config: OverlayConfig, options: OverlayOptions, signal: AbortSignal): Promise<void> {
  const { log } = options
  for (let failures = 0; !signal.aborted; failures++) {
    const delayMs = backoffMs(retry, failures)
    try {
      await runOnce(config, options, signal)
    } catch (error) {
      if (signal.aborted) return
      const known = isClusterError(error) ? error : undefined
      const hint = known?.hint ?? `next try in ${delayMs / 1000} s; units keep running without it`
      const code = known === undefined ? {} : { code: known.code }
      log.error('the overlay failed', { error: describeError(error).join(': '), ...code, hint })
    }
    await systemClock.sleep(delayMs * (0.5 + systemRandom.next() / 2), signal)
  }
}

async function runOnce(config: OverlayConfig, options: OverlayOptions, signal: AbortSignal): Promise<void> {
  const { kv, storeAddresses, programFolder, log, meter } = options
  if (!options.isAgent) await writeConfigIfAbsent(config, kv, log, signal)
  await using kernel = await openKernel({ clock: systemClock })
  const flannel = createFlannel({
    kv,
    prefix,
    kernel,
    subnetFile,
    findExternal: findExternalFor(config),
    openUdpTunnel: (tunnel) => openUdpTunnel({ ...tunnel, workerFile: join(programFolder, 'fleetd-udp-worker.cjs') }),
    storeAddresses,
    // A machine whose subnet another one has takes the next: nobody is there to start fleetd anew for it.
    config: { masquerade: config.overlayIpMasq, onLeaseTaken: 'reallocate' },
    clock: systemClock,
    random: systemRandom,
    log,
    meter,
  })
  await flannel.run(signal)
}

/** The configuration of a new network. One that is there already counts, whoever has written it. */
export const networkConfigOf = ({
  overlay,
  overlayNetwork,
}: Pick<OverlayConfig, 'overlay' | 'overlayNetwork'>): string =>
  JSON.stringify({ Network: overlayNetwork, Backend: { Type: overlay } })

/** Writes it unless there is one. A store that is not there yet is an error of this round, and the next tries again. */
export async function writeConfigIfAbsent(
  config: Pick<OverlayConfig, 'overlay' | 'overlayNetwork'>,
  kv: Kv,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  const key = `${prefix}/config`
  const wanted = networkConfigOf(config)
  const written = await kv.put(key, wanted, { onlyIf: { kind: 'absent' }, signal })
  if (written.ok) {
    log.info('network configuration written', { key, value: wanted })
    return
  }
  const found = written.error.found?.value ?? (await kv.get(key, signal))?.value
  if (found !== wanted)
    log.info('the store already has a network configuration; the options are not used', {
      key,
      found: excerpt(found ?? ''),
      wanted,
    })
}

function findExternalFor({ overlayIface, publicIp }: OverlayConfig): FindExternal {
  const interfaces = overlayIface === '' ? [] : [overlayIface]
  return async (signal) => {
    const { device, mtu, address } = await findExternalInterface({ clock: systemClock, interfaces, signal })
    if (address === undefined) {
      throw new LinuxNetError('linux-net/no-interface', `interface ${device} has no IPv4 address`, {
        hint: `give ${device} an IPv4 address, or name another interface with overlay_iface`,
      })
    }
    return { device, mtu, interfaceAddress: address, publicIp: publicIp === '' ? address : publicIp }
  }
}

const subnetFile: SubnetFile = {
  read: () =>
    readFile(subnetPath, 'utf8').catch((error: unknown) => {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
      throw error
    }),
  write: async (text) => {
    ensureDirectory(dirname(subnetPath), 0o755)
    await writeFileAtomic(subnetPath, text, { mode: 0o644 })
  },
  remove: () => rm(subnetPath, { force: true }),
}
