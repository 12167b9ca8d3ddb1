/** The one address of this machine, for names, health checks, the overlay and the URLs that fleetd advertises. */

import { DaemonError, findPublicIp, hasHostAddress, listInterfaceAddresses } from '@cluster/daemon'
import { backoffMs, type Clock, canonicalIpAddress, ipAddressScope, type Logger } from '@cluster/prelude'
import type { JoinedAddress } from '@cluster/trust'
import { readJoinedAddress } from '@cluster/trust'
import type { FleetdConfig } from './config.ts'

type AddressConfig = Pick<FleetdConfig, 'publicIp' | 'trustDir' | 'peers' | 'peerAddress' | 'overlay' | 'overlayIface'>

export type AddressFacts = {
  readonly joined: JoinedAddress | undefined
  /** Those of `public_ip` and the joined address that the machine has now. */
  readonly held: readonly string[]
  /** The address of the default route; `''` if there is none. */
  readonly routed: string
  readonly interfaces: readonly { readonly device: string; readonly address: string }[]
}

export type MachineAddress = {
  /** The address that the machine publishes; `''` if it has none. */
  readonly publicIp: string
  /**
   * The address in its heartbeat. An agent that lacks its own reports where it is, which tells a clone from its original.
   * The cluster does not take an agent's word, so names keep the address of its certificate.
   */
  readonly reportedIp: string
  /** The address on its interface. It differs from `publicIp` behind NAT. */
  readonly localIp: string
  /** The source of its connections to the store: the joined address, unless that is the outer one of NAT. */
  readonly sourceIp: string | undefined
  /** The name or address of the overlay's interface; by default, that of the default route. */
  readonly overlayIface: string | undefined
  /** The address in the overlay's lease; by default, that of its interface. */
  readonly overlayIp: string | undefined
  readonly overlayNeedsIpv4: true | undefined
  /** An address that may still come would change this choice. */
  readonly isProvisional: boolean
}

const configuredIp = ({ publicIp }: AddressConfig): string => canonicalIpAddress(publicIp) ?? publicIp
const isIpv6 = (address: string): boolean => address.includes(':')

/** `public_ip`, else the address with which the machine has joined, else that of its default route. Pure. */
export function decideMachineAddress(config: AddressConfig, facts: AddressFacts): MachineAddress {
  const { joined, held, routed, interfaces } = facts
  const configured = configuredIp(config)
  // An agent behind NAT reports its own address until `public_ip` confirms the outer one, so that `status` asks for that.
  const own = joined !== undefined && (joined.isRequired || held.includes(joined.address)) ? joined.address : undefined
  const fixed = held.includes(configured) ? configured : own
  const localIp = fixed ?? routed
  const wanted = configured || joined?.address
  const isAgentElsewhere = config.peers.length === 0 && own !== undefined && !held.includes(own)

  const named = config.overlayIface || undefined
  const onNamed = interfaces.flatMap(({ device, address }) => (device === named || address === named ? address : []))
  const isUsable = fixed !== undefined && !isIpv6(fixed) && ipAddressScope(fixed) !== 'host'
  const hasOnlyIpv6 = named === undefined ? isIpv6(localIp) : isIpv6(localIp) && onNamed.every(isIpv6)
  return {
    publicIp: configured || localIp,
    reportedIp: configured || (isAgentElsewhere && routed) || localIp,
    localIp,
    sourceIp: own,
    // The first address of a named interface may be a floating one.
    overlayIface: isUsable && (named === undefined || onNamed.includes(fixed)) ? fixed : named,
    overlayIp: configured === '' || isIpv6(configured) ? undefined : configured,
    overlayNeedsIpv4: (config.overlay !== 'none' && hasOnlyIpv6) || undefined,
    // Router advertisements are often faster than DHCP.
    isProvisional: wanted === undefined ? routed === '' || isIpv6(routed) : wanted !== fixed || isAgentElsewhere,
  }
}

async function readJoined(config: AddressConfig): Promise<JoinedAddress | undefined> {
  if (config.trustDir === '') return undefined
  return await readJoinedAddress(config)
}

async function observeAddresses(config: AddressConfig): Promise<AddressFacts> {
  const joined = await readJoined(config)
  const held: string[] = []
  for (const address of [canonicalIpAddress(config.publicIp), joined?.address])
    if (address !== undefined && (await hasHostAddress(address))) held.push(address)
  return { joined, held, routed: await findPublicIp(), interfaces: await listInterfaceAddresses() }
}

export type MachineAddressOptions = {
  /**
   * On an agent: whether a member answers. The agent then goes on without its address, so that `fleetctl status` can
   * report that the address is lost, or that the machine is a clone.
   */
  readonly reachesStore?: (() => Promise<boolean>) | undefined
  /** Receives the reason when the wait begins, and `undefined` when it ends. */
  readonly onWait: (reason: DaemonError | undefined) => void
  readonly observe?: typeof observeAddresses
  readonly clock: Pick<Clock, 'sleep'>
  readonly log: Logger
}

const waitIntervalMs = 500
const provisionalBackoff = { initialMs: 1000, maxMs: 60_000 }

/**
 * Waits until the machine has the address with which it has joined: at boot, a mesh may come up later than fleetd.
 *
 * @throws the signal's reason
 */
export async function openMachineAddress(first: AddressConfig, options: MachineAddressOptions, signal: AbortSignal) {
  const { reachesStore, onWait, observe = observeAddresses, clock, log } = options
  const missingIn = ({ joined, held }: AddressFacts): string | undefined =>
    joined?.isRequired && !held.includes(joined.address) ? joined.address : undefined
  let config = first
  let facts = await observe(config)
  const missing = missingIn(facts)
  if (missing !== undefined) {
    const hint = 'bring up its interface; if the address has changed permanently: fleetctl machine readdress'
    log.warn("waiting for this machine's address", { address: missing, hint })
    const message = `fleetd waits for the address ${missing}, with which this machine has joined`
    onWait(new DaemonError('daemon/no-address', message, { hint }))
    while (missingIn(facts) !== undefined && !(await reachesStore?.())) {
      await clock.sleep(waitIntervalMs, signal)
      signal.throwIfAborted()
      facts = await observe(config)
    }
    onWait(undefined)
  }
  let current = decideMachineAddress(config, facts)
  const logAddress = (): void => log.info('the address of this machine', { address: current.publicIp || 'none' })
  logAddress()
  /** Returns whether the choice has changed. */
  const refresh = async (): Promise<boolean> => {
    const [before, found] = [current, await observe(config)]
    current = decideMachineAddress(config, found)
    if (current.publicIp !== before.publicIp) logAddress()
    return JSON.stringify(current) !== JSON.stringify(before)
  }
  return {
    current: () => current,
    /** Applies a reloaded `public_ip`. */
    async reload({ publicIp }: Pick<AddressConfig, 'publicIp'>): Promise<void> {
      config = { ...config, publicIp }
      await refresh()
    },
    /** Looks for a better address for as long as the choice is provisional. */
    async settle(onChange: (address: MachineAddress) => void): Promise<void> {
      for (let round = 0; current.isProvisional; round++) {
        await clock.sleep(backoffMs(provisionalBackoff, round), signal)
        if (signal.aborted) return
        if (await refresh()) onChange(current)
      }
    },
  }
}
