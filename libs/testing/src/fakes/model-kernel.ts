/** The fake {@link Kernel}: an in-memory model of a machine's network, for tests of code that uses that interface. */

import {
  type CommandFailure,
  desiredFirewallRules,
  emptyNetworkState,
  type FirewallBackend,
  type Kernel,
  type KernelChange,
  KernelChangeCoalescer,
  type KernelPacketFilter,
  type NetworkCommand,
  type NetworkState,
  type ObservedFirewallRules,
  type OverlayFirewallConfig,
  type OwnershipRules,
  type PacketDrops,
  planFirewallChanges,
  planOwnedObjectRemoval,
  renderIpBatchLine,
  SimulatedNetworkStack,
  type TunnelProbe,
} from '@cluster/net-state'
import { createHandle } from '@cluster/prelude'

/** The fake kernel, with extra methods for tests. */
export interface ModelKernel extends Kernel {
  /** The whole current state. */
  state(): NetworkState
  /** The firewall settings currently applied, by overlay network CIDR. */
  filters(): ReadonlyMap<string, OverlayFirewallConfig>
  /** Simulates another program running these commands; `changes` reports them. */
  disturb(...commands: readonly NetworkCommand[]): void
  /** Simulates another program deleting a network's firewall rules. */
  dropFilter(network: string): void
  /** Every command that was applied, as the line it would be in a batch. */
  readonly applied: readonly string[]
}

/** The initial state of the fake kernel, and the faults to inject. */
export type ModelKernelOptions = {
  readonly initial?: NetworkState
  readonly filterMode?: FirewallBackend
  /** Called before each command; return a failure to make it fail. */
  readonly fail?: (command: NetworkCommand) => Omit<CommandFailure, 'command'> | undefined
  /** The result of `watchDrops`; default none. */
  readonly drops?: PacketDrops
  /** The result of `probeTunnel`; default `answered`. */
  readonly tunnel?: TunnelProbe
  /** Called before each `observe`; return an error to make it reject. */
  readonly failObserve?: () => Error | undefined
}

/** Creates an in-memory kernel that behaves like the real one. New devices get the MAC `02:00:00:00:00:NN`. */
export function createModelKernel(options: ModelKernelOptions = {}): ModelKernel {
  const network = new SimulatedNetworkStack(options.initial ?? emptyNetworkState)
  const filters = new Map<string, OverlayFirewallConfig>()
  const mode = options.filterMode ?? 'nft'
  const applied: string[] = []
  const pending = new Set<KernelChangeCoalescer>()
  let looked = false
  let devices = 0

  const perform = (command: NetworkCommand): Omit<CommandFailure, 'command'> | undefined => {
    if (command.kind !== 'add-link' || command.link.mac !== undefined) return network.apply(command)
    devices += 1
    const mac = `02:00:00:00:00:${devices.toString(16).padStart(2, '0')}`
    return network.apply({ ...command, link: { ...command.link, mac } })
  }
  const tell = (change: KernelChange): void => {
    looked = false
    for (const one of pending) one.add(change)
  }

  const filter: KernelPacketFilter = {
    mode: async () => mode,
    observe: async (name): Promise<ObservedFirewallRules> => {
      const wanted = filters.get(name)
      return { mode, lines: wanted === undefined ? [] : desiredFirewallRules(wanted, mode) }
    },
    listRuleset: async () => '',
    sync: async (wanted) => {
      const { differences } = planFirewallChanges(wanted, await filter.observe(wanted.network))
      filters.set(wanted.network, wanted)
      return differences
    },
    remove: async (name) => void filters.delete(name),
  }

  const apply = async (commands: readonly NetworkCommand[]): Promise<readonly CommandFailure[]> =>
    commands.flatMap((command) => {
      applied.push(renderIpBatchLine(command))
      const failure = options.fail?.(command) ?? perform(command)
      if (failure !== undefined) looked = false
      return failure === undefined ? [] : [{ command, ...failure }]
    })

  return {
    state: () => network.state(),
    filters: () => filters,
    applied,
    filter,
    apply,
    disturb: (...commands) => {
      for (const command of commands) {
        perform(command)
        tell({ kind: changeKind(command), text: renderIpBatchLine(command) })
      }
    },
    dropFilter: (name) => void filters.delete(name),
    observe: async () => {
      const error = options.failObserve?.()
      if (error !== undefined) throw error
      looked = true
      return network.state()
    },
    known: () => (looked ? network.state() : undefined),
    async *changes(signal) {
      const mine = new KernelChangeCoalescer()
      pending.add(mine)
      try {
        yield* mine.until(signal)
      } finally {
        pending.delete(mine)
      }
    },
    probeTunnel: async () => options.tunnel ?? 'answered',
    watchDrops: async () => options.drops ?? { wrongChecksum: 0, reversePath: 0 },
    removeAll: async (ownership: OwnershipRules) => {
      for (const name of ownership.networks) filters.delete(name)
      return apply(planOwnedObjectRemoval(network.state(), ownership).commands)
    },
    ...createHandle(async () => undefined),
  }
}

const changeKinds = ['link', 'address', 'route', 'neighbour', 'forwarding'] as const
const changeKind = ({ kind }: NetworkCommand) => changeKinds.find((object) => kind.includes(object)) ?? 'unknown'
