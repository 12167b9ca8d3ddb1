/** The {@link Kernel} of this machine, through `ip`, `bridge`, and `nft` or `iptables`. */

import type {
  CommandFailure,
  FirewallBackend,
  Kernel,
  KernelChange,
  KernelPacketFilter,
  NetworkCommand,
  NetworkState,
  OwnershipRules,
  PacketDrops,
  TunnelProbe,
} from '@cluster/net-state'
import { KernelChangeCoalescer, planOwnedObjectRemoval } from '@cluster/net-state'
import { createHandle, createSerialQueue, type Handle } from '@cluster/prelude'
import { IpBatchRunner } from './batches.ts'
import { HostPacketFilter } from './kernel-filter.ts'
import { startIpMonitor } from './monitor.ts'
import { parseMonitorLine } from './monitor-line.ts'
import { NetworkStateCache } from './network-state-cache.ts'
import { observeNetwork } from './observe.ts'
import { probeTunnel } from './probe-tunnel.ts'
import type { ProgramExecOptions } from './run-program.ts'
import { samplePacketDrops } from './watch-drops.ts'

/** The options of `openIprouteAdapter`. */
export type IprouteAdapterOptions = ProgramExecOptions & {
  /** The firewall backend. Default: iptables if the host already uses it or nft does not work, otherwise nft. */
  readonly filterMode?: FirewallBackend
}

/** The maximum number of monitor lines buffered during an `apply` or `observe`. */
const linesMax = 50_000

/**
 * Opens the adapter for one overlay's kernel networking; it tracks only the objects selected by its last `observe`.
 * `ip -batch` starts at once; `bridge -batch` and `ip monitor` start with the first call of `changes`.
 * @throws LinuxNetError `linux-net/program-missing`
 */
export async function openIprouteAdapter(options: IprouteAdapterOptions): Promise<Kernel> {
  const batches = new IpBatchRunner(options)
  try {
    await batches.start()
  } catch (error) {
    await batches.close()
    throw error
  }
  return new SystemKernel(options, batches)
}

class SystemKernel implements Kernel {
  readonly filter: KernelPacketFilter
  readonly #host: ProgramExecOptions
  readonly #batches: IpBatchRunner
  readonly #listeners = new Set<KernelChangeCoalescer>()
  /** Serialises `observe` and `apply`. */
  readonly #enqueue = createSerialQueue()
  #busy = false
  #heard: string[] = []
  #known: NetworkStateCache | undefined
  /** The last value of `#known`, kept after that is discarded, to decide which `ip monitor` events are relevant. */
  #before: NetworkStateCache | undefined
  #devicesChanged = false
  #monitor: Handle | undefined
  readonly close = createHandle(() => this.#close()).close
  readonly [Symbol.asyncDispose] = this.close
  #monitorError: { readonly error: unknown } | undefined

  constructor(options: IprouteAdapterOptions, batches: IpBatchRunner) {
    this.#host = options
    this.#batches = batches

    this.filter = new HostPacketFilter(options)
  }

  observe(ownership: OwnershipRules, signal?: AbortSignal): Promise<NetworkState> {
    return this.#alone(async () => {
      const ipv6 = ownership.networks.some((network) => network.includes(':'))
      const forwarding = ownership.devices.some(({ kind }) => kind === 'vxlan')
      const state = await observeNetwork(this.#host, { ipv6, forwarding, signal })
      // If a device was recreated under the same name, `ip -batch` has cached a stale interface index for it.
      const before = new Map(this.#before?.state().links.map(({ name, index }) => [name, index]))
      // A link without an index was created by this adapter, so `ip -batch` and `bridge -batch` have its current index.
      if (state.links.some(({ name, index }) => ![undefined, index].includes(before.get(name))))
        this.#devicesChanged = true
      this.#batches.know(state.links)
      this.#known = new NetworkStateCache(state, ownership)
      this.#before = this.#known
      return state
    })
  }

  known(): NetworkState | undefined {
    return this.#known?.state()
  }

  apply(commands: readonly NetworkCommand[], signal?: AbortSignal): Promise<readonly CommandFailure[]> {
    return this.#alone(async () => {
      signal?.throwIfAborted()
      if (commands.length === 0) return []
      if (this.#devicesChanged) {
        this.#devicesChanged = false
        this.#batches.forgetDevices()
      }
      const failures = await this.#batches.apply(commands).catch((error: unknown) => {
        // The batch failed midway, so it is unknown which commands were applied. Discard the cached kernel state.
        this.#known = undefined
        throw error
      })
      const failed = new Set(failures.map(({ command }) => command))
      for (const command of commands) {
        if (!failed.has(command)) this.#known?.follow(command)
      }
      // After a link change or a failed command, the cached kernel state may be wrong, so force a new read.
      const certain = failures.length === 0 && !commands.some(({ kind }) => kind === 'add-link' || kind === 'set-link')
      if (!certain) this.#known = undefined
      return failures
    })
  }

  async *changes(signal: AbortSignal): AsyncGenerator<KernelChange, void, undefined> {
    // A caller that watches for changes will soon apply some, so start the batch processes now.
    this.#batches.warm()
    this.#monitor ??= startIpMonitor(this.#host, {
      onLine: (line) => this.#onLine(line),
      onGap: (why) => this.#tell({ kind: 'unknown', text: why }),
      onError: (error) => {
        this.#monitorError = { error }
        this.#tell({ kind: 'unknown', text: 'the watch on the kernel has failed' })
      },
    })
    const mine = new KernelChangeCoalescer()
    this.#listeners.add(mine)
    try {
      for await (const change of mine.until(signal)) {
        if (this.#monitorError !== undefined) throw this.#monitorError.error
        yield change
      }
    } finally {
      this.#listeners.delete(mine)
    }
  }

  async probeTunnel(address: string, mtu: number, signal?: AbortSignal): Promise<TunnelProbe | undefined> {
    // A socket of this process is not in the namespace that a prefix enters.
    return this.#host.prefix?.length ? undefined : await probeTunnel(address, mtu, this.#host, signal)
  }

  watchDrops(signal?: AbortSignal): Promise<PacketDrops | undefined> {
    return samplePacketDrops(this.#host, signal)
  }

  async removeAll(ownership: OwnershipRules, signal?: AbortSignal): Promise<readonly CommandFailure[]> {
    const { commands } = planOwnedObjectRemoval(await this.observe(ownership, signal), ownership)
    const failures = await this.apply(commands, signal)
    for (const network of ownership.networks) await this.filter.remove(network, signal)
    return failures
  }

  async #close(): Promise<void> {
    await this.#enqueue(() => undefined)
    await Promise.all([this.#batches.close(), this.#monitor?.close()])
  }

  /**
   * Runs operations one at a time. `ip monitor` events are buffered meanwhile, so that those caused by our own commands
   * can be recognised.
   */
  #alone<Value>(work: () => Promise<Value>): Promise<Value> {
    return this.#enqueue(async () => {
      this.#busy = true
      try {
        return await work()
      } finally {
        this.#busy = false
        const heard = this.#heard
        this.#heard = []
        for (const line of heard) this.#onLine(line)
      }
    })
  }

  #onLine(line: string): void {
    if (this.#busy) {
      if (this.#heard.length < linesMax) this.#heard.push(line)
      else this.#tell({ kind: 'unknown', text: 'more changes than can be kept' })
      return
    }
    const event = parseMonitorLine(line)
    if (event === undefined || this.#known?.isOutsideChange(event) === false) return
    if (event.kind === 'link' && this.#isRemembered(event)) this.#devicesChanged = true
    if (this.#before?.concerns(event) === true) this.#tell({ kind: event.kind, text: line.trim() })
  }

  /**
   * Whether `ip -batch` or `bridge -batch` may have cached this link's index, under its current or previous name.
   * Container links change often, and must not restart those processes each time.
   */
  #isRemembered({ device, index }: { readonly device: string; readonly index: number }): boolean {
    const before = this.#before?.state().links.find((link) => link.index === index)?.name
    return this.#batches.hasNamed(device) || this.#batches.hasNamed(before ?? device)
  }

  #tell(change: KernelChange): void {
    this.#known = undefined
    for (const listener of this.#listeners) listener.add(change)
  }
}
