/** What the name server learns from the Linux machine on which it runs: its upstream servers and its containers. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { endianness, networkInterfaces } from 'node:os'
import type { Clock } from '@cluster/prelude'
import { tryOrUndefined } from '@cluster/prelude'
import { cachedFor } from './cached.ts'
import { chooseUpstreams, type Endpoint, upstreamsCacheMs } from './host.ts'
import { nameServerAddress } from './zone.ts'

const readText = (path: string): string | undefined => tryOrUndefined(() => readFileSync(path, 'utf8'))

/** Gives a function that returns the servers of `chooseUpstreams`. It follows changes of the files. */
export const followUpstreams = (clock: Clock): (() => readonly Endpoint[]) =>
  cachedFor(upstreamsCacheMs, clock, () =>
    chooseUpstreams(readText).flatMap((address) => (isIP(address) === 0 ? [] : [{ address, port: 53 }])),
  )

/**
 * Gives a function that says whether an IPv4 address belongs to this machine, or is on one of its bridges that has no
 * port to the outside. Docker, podman, CNI and libvirt all make such bridges, under names that users can choose.
 */
export function followLocalClients(clock: Clock): (client: string) => boolean {
  // Starting a container takes longer than this, so its first query finds its network.
  const network = cachedFor(50, clock, () => ({
    own: Object.values(tryOrUndefined(networkInterfaces) ?? {}).flatMap((list = []) =>
      list.map(({ address }) => address),
    ),
    routes: readText('/proc/net/route') ?? '',
  }))
  const bridges = cachedFor(1000, clock, () => new Set<string>())
  return (client) => {
    if (client === nameServerAddress || client.startsWith('127.') || network().own.includes(client)) return true
    const device = findDirectRoute(network().routes, client)
    if (device === undefined) return false
    const known = bridges()
    if (!known.has(device) && isInternalBridge(device)) known.add(device)
    return known.has(device)
  }
}

/** The device of the most specific route to an address in the text of /proc/net/route, unless it has a gateway. */
export function findDirectRoute(routes: string, address: string): string | undefined {
  const bytes = Buffer.from(address.split('.').map(Number))
  if (bytes.length !== 4) return undefined
  // The kernel prints the bytes of an address as a number of the processor's byte order.
  const number = endianness() === 'LE' ? bytes.readUInt32LE() : bytes.readUInt32BE()
  const [best] = routes
    .split('\n')
    .slice(1)
    .map((line) => line.split('\t'))
    .map(([device, ...fields]) => {
      const [destination, gateway, , , , , mask = 0] = fields.map((field) => Number.parseInt(field, 16))
      return { device, destination, gateway, mask }
    })
    .filter(({ destination, mask }) => (number & mask) >>> 0 === destination)
    .sort((one, other) => other.mask - one.mask)
  return best?.gateway === 0 ? best.device : undefined
}

/** Hardware has a `device`; VLANs, bonds and tunnels have a `DEVTYPE`. veth and tap ports have neither. */
const isInternalBridge = (device: string): boolean =>
  tryOrUndefined(() => readdirSync(`/sys/class/net/${device}/brif`))?.every(
    (port) =>
      !existsSync(`/sys/class/net/${port}/device`) && !readText(`/sys/class/net/${port}/uevent`)?.includes('DEVTYPE='),
  ) === true
