/** Finds the external interface and logs it with flannel's messages (docs/rules/flannel.md §6). */

import type { ExternalInterfaceFinder } from '@cluster/flannel'
import { findExternalInterface, LinuxNetError } from '@cluster/linux-net'
import type { Logger } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { formatIp4 } from '@cluster/subnet'
import type { FlanneldConfig } from './config.ts'

/** Returns a function that looks up the external interface on every call, and logs it when it has changed. */
export function createInterfaceFinder(
  { external }: Pick<FlanneldConfig, 'external'>,
  log: Logger,
): ExternalInterfaceFinder {
  const { names, patterns, canReach, publicIp } = external
  let told = ''
  return async (signal) => {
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
      publicIp: publicIp === undefined ? address : formatIp4(publicIp),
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
