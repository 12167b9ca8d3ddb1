/** Supervises the udp tunnel: if it fails, reopens it with the same peers. */
import type { OpenUdpTunnel, UdpTunnel, UdpTunnelCounters } from '@cluster/linux-net/state'
import { backoffMs, type Clock, isClusterError, jitteredBackoffMs, type Random } from '@cluster/prelude'
import { FlannelError } from '../errors.ts'
import type { FlannelEvents } from '../events.ts'
import type { Peer } from './backend.ts'

export type UdpTunnelSupervisor = AsyncDisposable & {
  /** The name of the TUN device; `undefined` while the tunnel is closed. */
  readonly device: () => string | undefined
  readonly setPeers: (peers: readonly Peer[]) => void
  readonly counters: () => UdpTunnelCounters | undefined
  /** Reopens the tunnel on another local address. */
  readonly rebind: (address: string) => void
  /** Reopens the tunnel after each failure, until the signal aborts. */
  readonly run: (signal: AbortSignal) => Promise<void>
}

export type UdpTunnelSupervisorOptions = {
  readonly open: OpenUdpTunnel
  /** First address of our subnet. */
  readonly address: string
  readonly bind: { readonly address: string; readonly port: number }
  readonly isSenderChecked: boolean
  /** Called after each reopen, because the device name may have changed. */
  readonly onChange: () => void
  readonly clock: Clock
  readonly random: Random
  readonly events: FlannelEvents
}

const backoff = { initialMs: 200, maxMs: 10_000 }

/**
 * Opens the tunnel, and returns its supervisor.
 * @throws FlannelError `flannel/unusable-backend` if the first open fails
 */
export async function openUdpTunnelSupervisor(options: UdpTunnelSupervisorOptions): Promise<UdpTunnelSupervisor> {
  const { open, address, isSenderChecked, onChange, clock, random, events } = options
  let { bind } = options
  let peers: readonly Peer[] = []
  let tunnel: UdpTunnel | undefined = await openFirst()
  let failures = 0
  let closing = new AbortController()

  async function openFirst(): Promise<UdpTunnel> {
    try {
      return await open({ name: 'flannel%d', address, bind, isSenderChecked })
    } catch (cause) {
      throw new FlannelError('flannel/unusable-backend', 'cannot open the udp tunnel', {
        cause,
        hint:
          (isClusterError(cause) ? cause.hint : undefined) ??
          `flanneld needs CAP_NET_ADMIN, /dev/net/tun, and UDP port ${bind.port} on ${bind.address}, which must be free`,
      })
    }
  }

  async function reopen(signal: AbortSignal): Promise<void> {
    await clock.sleep(jitteredBackoffMs(backoff, failures, random), signal)
    failures += 1
    try {
      if (!signal.aborted) tunnel = await open({ name: 'flannel%d', address, bind, isSenderChecked })
      tunnel?.setPeers(peers)
      onChange()
    } catch (error) {
      events.tunnelEnded(error, { retryInMs: backoffMs(backoff, failures - 1) })
    }
  }

  async function closed(old: UdpTunnel, signal: AbortSignal): Promise<void> {
    const stop = AbortSignal.any([signal, closing.signal])
    const stopped = new Promise<undefined>((resolve) => {
      if (stop.aborted) resolve(undefined)
      else stop.addEventListener('abort', () => resolve(undefined), { once: true })
    })
    const error = await Promise.race([old.failed, stopped])
    tunnel = undefined
    if (error !== undefined) events.tunnelEnded(error, { retryInMs: backoff.initialMs })
    await old[Symbol.asyncDispose]()
  }

  return {
    device: () => tunnel?.device,
    setPeers(next) {
      if (next === peers) return
      peers = next
      tunnel?.setPeers(next)
    },
    counters: () => tunnel?.counters(),
    rebind(next) {
      if (next === bind.address) return
      bind = { ...bind, address: next }
      closing.abort()
      closing = new AbortController()
    },
    async run(signal) {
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
    async [Symbol.asyncDispose]() {
      await tunnel?.[Symbol.asyncDispose]()
      tunnel = undefined
    },
  }
}
