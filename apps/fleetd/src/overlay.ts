/** Runs flannel's overlay network inside fleetd, on fleetd's store. This file is loaded only if `overlay` is set. */

import { readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ownAddresses } from '@cluster/daemon'
import {
  createFlannel,
  createOtherApiGuard,
  type ExternalInterfaceFinder,
  type OtherApiOptions,
  type SubnetFile,
} from '@cluster/flannel'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import type { Kv } from '@cluster/kv'
import { findExternalInterface, LinuxNetError, openIprouteAdapter, openUdpTunnel } from '@cluster/linux-net'
import {
  backoffMs,
  describeError,
  excerpt,
  isClusterError,
  type Logger,
  type Meter,
  systemClock,
  systemRandom,
} from '@cluster/prelude'
import { defaultSubnetFile, defaultNetworkPrefix as prefix } from '@cluster/subnet/internal'
import type { FleetdConfig } from './config.ts'
import type { MachineAddress } from './machine-address.ts'

export type OverlayOptions = {
  readonly kv: Kv
  readonly address: () => Pick<MachineAddress, 'overlayIface' | 'overlayIp' | 'overlayNeedsIpv4'>
  /** A machine with an agent's certificate may not write flannel's network configuration, so it waits for one. */
  readonly isAgent?: boolean
  /** The current addresses of an external store. A network range that contains one of them is refused. */
  readonly storeAddresses: () => readonly string[]
  /** The API of a store that other programs may use too. Absent for the store inside fleetd. */
  readonly external?: Pick<OtherApiOptions, 'api' | 'isApiNamed' | 'connect'> | undefined
  /** The directory that contains the bundled worker file of the udp tunnel. */
  readonly programFolder: string
  readonly log: Logger
  readonly meter: Meter
}

type OverlayConfig = Pick<FleetdConfig, 'overlay' | 'overlayNetwork' | 'overlayIpMasq' | 'overlayAllowFrom'>

/** Retries start fast, because at boot the store is often only a moment late, and then back off. */
const retry = { initialMs: 500, maxMs: 10_000 }

/**
 * Runs the overlay until the signal fires. Every failure is logged and retried with backoff, and units keep running
 * meanwhile.
 *
 * Links and routes stay in the kernel when fleetd exits, so a restart drops no packets. Only a udp tunnel ends with the
 * process.
 */
export async function runOverlay(config: OverlayConfig, options: OverlayOptions, signal: AbortSignal): Promise<void> {
  const { kv, address, external, log } = options
  if (address().overlayNeedsIpv4) {
    const hint = 'units and names work without it; unset overlay, or name an interface with IPv4 in overlay_iface'
    log.error('the overlay network needs IPv4, and this machine uses IPv6', { hint })
    while (address().overlayNeedsIpv4 && !signal.aborted) await systemClock.sleep(retry.maxMs, signal)
  }
  const guard =
    external &&
    createOtherApiGuard({ ...external, kv, prefix, endpointsOption: 'etcd_servers', clock: systemClock, log })
  void guard?.monitor(signal)
  for (let failures = 0; !signal.aborted; failures++) {
    const delayMs = backoffMs(retry, failures)
    try {
      await runOnce(config, options, guard?.kv ?? kv, signal)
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

/** @param guarded the store for leases. The configuration is not guarded, so that a restart keeps a running network. */
async function runOnce(
  config: OverlayConfig,
  options: OverlayOptions,
  guarded: Kv,
  signal: AbortSignal,
): Promise<void> {
  const { kv, storeAddresses, programFolder, log, meter } = options
  if (!options.isAgent) await seedFlannelConfig(config, kv, log, signal)
  await using kernel = await openIprouteAdapter({ clock: systemClock })
  const flannel = createFlannel({
    kv: guarded,
    prefix,
    kernel,
    subnetFile,
    findExternal: findExternalFor(options),
    ownAddresses,
    openUdpTunnel: (tunnel) => openUdpTunnel({ ...tunnel, workerFile: join(programFolder, 'fleetd-udp-worker.cjs') }),
    storeAddresses,
    storeApi: options.external?.api,
    // If another machine has taken the lease, allocate a new subnet. flanneld would exit instead, but fleetd must keep
    // running.
    config: { masquerade: config.overlayIpMasq, allowFrom: config.overlayAllowFrom, onLeaseTaken: 'reallocate' },
    clock: systemClock,
    random: systemRandom,
    log,
    meter,
  })
  await flannel.run(signal)
}

/** The flannel configuration for a new network. An existing configuration in the store takes precedence. */
export const renderFlannelConfig = (config: Pick<OverlayConfig, 'overlay' | 'overlayNetwork'>): string =>
  JSON.stringify({ Network: config.overlayNetwork, Backend: { Type: config.overlay } })

/** Writes the network configuration if the store has none. Throws if the store is unreachable; `runOverlay` retries. */
export async function seedFlannelConfig(
  config: Pick<OverlayConfig, 'overlay' | 'overlayNetwork'>,
  kv: Kv,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  const key = `${prefix}/config`
  const wanted = renderFlannelConfig(config)
  const written = await kv.put(key, wanted, { onlyIf: { kind: 'absent' }, signal })
  if (written.ok) {
    log.info('network configuration written', { key, value: wanted })
    return
  }
  const found = written.error.found?.value ?? (await kv.get(key, signal))?.value
  const fields = { key, found: excerpt(found ?? ''), wanted }
  if (found !== wanted) log.info('the store already has a network configuration; the options are not used', fields)
}

function findExternalFor(options: OverlayOptions): ExternalInterfaceFinder {
  return async (signal) => {
    const { overlayIface, overlayIp } = options.address()
    const interfaces = overlayIface === undefined ? [] : [overlayIface]
    const { device, mtu, address } = await findExternalInterface({ clock: systemClock, interfaces, signal })
    if (address === undefined) {
      throw new LinuxNetError('linux-net/no-interface', `interface ${device} has no IPv4 address`, {
        hint: `give ${device} an IPv4 address, or name another interface with overlay_iface`,
      })
    }
    return { device, mtu, interfaceAddress: address, publicIp: overlayIp ?? address }
  }
}

const subnetFile: SubnetFile = {
  read: () =>
    readFile(defaultSubnetFile, 'utf8').catch((error: unknown) => {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
      throw error
    }),
  write: async (text) => {
    ensureDirectory(dirname(defaultSubnetFile), 0o755)
    await writeFileAtomic(defaultSubnetFile, text, { mode: 0o644 })
  },
  remove: () => rm(defaultSubnetFile, { force: true }),
}
