/** Finds the external interface and logs it with flannel's messages (docs/rules/flannel.md §6). */

import { existsSync } from 'node:fs'
import { hasHostAddress } from '@cluster/daemon'
import type { ExternalInterfaceFinder } from '@cluster/flannel'
import { findExternalInterface, LinuxNetError } from '@cluster/linux-net'
import type { Logger } from '@cluster/prelude'
import { ipAddressScope, systemClock } from '@cluster/prelude'
import { formatIp4 } from '@cluster/subnet/internal'
import { readJoinedAddress } from '@cluster/trust'
import type { FlanneldConfig } from './config.ts'

type External = FlanneldConfig['external']

const hasJoined = (external: External): external is External & { readonly trustDir: string } =>
  external.trustDir !== undefined && existsSync(external.trustDir)

/** How long to wait for the interface. A restart would not bring the address with which the machine has joined. */
export const externalDeadlineMs = (external: External): number => (hasJoined(external) ? 86_400_000 : external.waitMs)

/** The interfaces to try, and the address for the lease: those of the flags, or else of the machine's certificate. */
export async function chooseExternal(external: External) {
  const configured = external.publicIp === undefined ? undefined : formatIp4(external.publicIp)
  const joined = hasJoined(external)
    ? await readJoinedAddress({ trustDir: external.trustDir, peerAddress: '' })
    : undefined
  if (joined === undefined || ipAddressScope(joined.address) === 'host')
    return { names: external.names, publicIp: configured }
  if (joined.address.includes(':')) {
    const message = `the overlay network needs IPv4, and this machine has joined with ${joined.address}`
    throw new LinuxNetError('linux-net/no-interface', message, { hint: 'name an interface with IPv4 in --iface' })
  }
  // An agent behind NAT does not have the address, but its lease must.
  const isOwn = joined.isRequired || (await hasHostAddress(joined.address))
  return isOwn
    ? { names: [joined.address], publicIp: configured }
    : { names: [], publicIp: configured ?? joined.address }
}

/** Returns a function that looks up the external interface on every call, and logs it when it has changed. */
export function createInterfaceFinder(
  { external }: Pick<FlanneldConfig, 'external'>,
  log: Logger,
): ExternalInterfaceFinder {
  const { patterns, canReach } = external
  let told = ''
  return async (signal) => {
    const { names, publicIp } = await chooseExternal(external)
    const ways = canReach === undefined ? {} : { canReach: [canReach] }
    const found = await findExternalInterface({ clock: systemClock, interfaces: names, patterns, ...ways, signal })
    const { device, mtu, address } = found
    if (address === undefined) {
      throw new LinuxNetError('linux-net/no-interface', `failed to find IPv4 address for interface ${device}`, {
        hint: `give ${device} an IPv4 address, or name another interface with --iface`,
      })
    }
    const result = {
      device,
      mtu,
      interfaceAddress: address,
      publicIp: publicIp ?? address,
    }
    const text = JSON.stringify(result)
    if (text === told) return result
    told = text
    for (const warning of found.warnings) log.warn(warning)
    log.info(`Using interface with name ${device} and address ${address}`)
    log.info(
      publicIp === undefined
        ? `Defaulting external address to interface address (${address})`
        : `Using ${result.publicIp} as external address`,
    )
    return result
  }
}
