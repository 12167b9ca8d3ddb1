/** Supervises the udp tunnel: if it fails, reopens it with the same peers. */

import type { UdpTunnel } from '@cluster/net-state'
import { backoffMs, createHandle, isClusterError, jitteredBackoffMs } from '@cluster/prelude'
import type { Net4 } from '@cluster/subnet'
import { formatIp4 } from '@cluster/subnet/internal'
import { FlannelError } from '../errors.ts'
import type { ExternalInterface } from '../external.ts'
import { Listeners } from '../listeners.ts'
import type { JoinedNetworkContext } from '../membership.ts'
import type { Peer } from './backend.ts'

const backoff = { initialMs: 200, maxMs: 10_000 }

/**
 * Opens the tunnel, and returns its supervisor; `undefined` for a backend other than udp.
 *
 * @param onChange called after each reopen, because the device name may have changed
 * @throws FlannelError `flannel/unusable-backend` if the first open fails
 */
export async function openUdpTunnelSupervisor(
  { openUdpTunnel, backend: { udpPort: port }, settings, clock, random, events }: JoinedNetworkContext,
  own: Net4,
  { interfaceAddress }: ExternalInterface,
  onChange: () => void,
) {
  if (port === undefined) return undefined
  if (openUdpTunnel === undefined) {
    const hint = 'set Backend.Type to vxlan or host-gw'
    throw new FlannelError('flannel/unusable-backend', 'this program has no udp backend', { hint })
  }
  let bind = { address: interfaceAddress, port }
  /** Aborts when the address of the tunnel that is open, or opening, is out of date. */
  let closing = new AbortController()
  const open = async (): Promise<UdpTunnel> => {
    closing = new AbortController()
    return openUdpTunnel({
      name: 'flannel%d',
      address: formatIp4(own.ip),
      bind,
      isSenderChecked: settings.checkSources,
    })
  }
  let peers: readonly Peer[] = []
  let tunnel: UdpTunnel | undefined = await open().catch((cause: unknown) => {
    const needs = `flanneld needs CAP_NET_ADMIN, /dev/net/tun, and UDP port ${port} on ${bind.address}, which must be free`
    const hint = (isClusterError(cause) ? cause.hint : undefined) ?? needs
    throw new FlannelError('flannel/unusable-backend', 'cannot open the udp tunnel', { cause, hint })
  })
  let failures = 0

  async function reopen(signal: AbortSignal): Promise<void> {
    await clock.sleep(jitteredBackoffMs(backoff, failures, random), signal)
    failures += 1
    try {
      if (!signal.aborted) tunnel = await open()
      tunnel?.setPeers(peers)
      onChange()
    } catch (error) {
      events.tunnelEnded(error, backoffMs(backoff, failures - 1))
    }
  }

  async function closed(old: UdpTunnel, signal: AbortSignal): Promise<void> {
    const stopped = new Listeners().next(AbortSignal.any([signal, closing.signal]))
    const error = await Promise.race([old.failed, stopped])
    tunnel = undefined
    if (error !== undefined) events.tunnelEnded(error, backoff.initialMs)
    await old.close()
  }

  return {
    /** The name of the TUN device; `undefined` while the tunnel is closed. */
    device: () => tunnel?.device,
    setPeers(next: readonly Peer[]) {
      if (next === peers) return
      peers = next
      tunnel?.setPeers(next)
    },
    counters: () => tunnel?.counters(),
    /** Reopens the tunnel on another local address. */
    rebind(next: string) {
      if (next === bind.address) return
      bind = { ...bind, address: next }
      closing.abort()
    },
    /** Reopens the tunnel after each failure, until the signal aborts. */
    async run(signal: AbortSignal) {
      while (!signal.aborted) {
        if (tunnel === undefined) {
          await reopen(signal)
        } else {
          const openedMs = clock.monotonicMs()
          await closed(tunnel, signal)
          if (clock.monotonicMs() - openedMs > backoff.maxMs) failures = 0
        }
      }
    },
    ...createHandle(async () => {
      await tunnel?.close()
      tunnel = undefined
    }),
  }
}
