/** Chooses which of its addresses a machine uses in a cluster. It goes into certificates, so a mistake is costly. */
import { lookup } from 'node:dns/promises'
import { canonicalIpAddress, err, ipAddressScope, ok, type Result } from '@cluster/prelude'
import {
  type DefaultRoute,
  familyOf,
  findSourceToward,
  type InterfaceAddress,
  isInSubnetOf,
  listInterfaceAddresses,
  readDefaultRoutes,
} from './host-network.ts'

/** What decides the address, strongest first. Each is an IP address in any spelling, or a host name. */
export type HostAddressOptions = {
  /** The operator's choice. */
  readonly given?: string | undefined
  /** Addresses that are in use. The first one that the machine still has is kept. */
  readonly current?: readonly (string | undefined)[] | undefined
  /** A machine of the cluster, whose route decides. Default: the default route, of IPv4 or else of IPv6. */
  readonly toward?: string | undefined
  /** An address that the cluster has had. Without `toward`, its route decides if there is one. */
  readonly near?: string | undefined
}

/** A canonical IP address, or a host name as it was given. `passedOver` are the other addresses of its interface. */
export type HostAddress = { readonly address: string; readonly passedOver: readonly string[] }

/** `candidates` are the addresses from which the operator can choose. */
export type HostAddressRefusal = { readonly candidates: readonly string[] } & (
  | { readonly kind: 'not-own'; readonly given: string }
  | { readonly kind: 'unreachable-scope'; readonly given: string; readonly address: string }
  | { readonly kind: 'no-route'; readonly toward: string }
  /** One of them may be a floating address, which moves to other machines. */
  | { readonly kind: 'ambiguous' }
  | { readonly kind: 'none' }
)

/** What the choice needs to know about the machine. */
export type HostNetwork = {
  readonly addresses: readonly InterfaceAddress[]
  readonly defaultRoutes: readonly DefaultRoute[]
  /** The IP address of each text in the options. A host name without one is absent. */
  readonly resolved: ReadonlyMap<string, string>
  /** The kernel's source address for `toward`. */
  readonly source?: string | undefined
}

/** Observes this machine, and chooses its address. It refuses to guess between addresses that are equally likely. */
export const findHostAddress = async (
  options: HostAddressOptions = {},
): Promise<Result<HostAddress, HostAddressRefusal>> => chooseHostAddress(options, await observe(options))

/**
 * The address of a machine for which none is configured: that of its default route's interface, and of several the
 * first. `''` if there is none. Source: docs/rules/fleet.md §6.4.
 */
export async function findPublicIp(): Promise<string> {
  const found = await findHostAddress()
  return found.ok ? found.value.address : found.error.kind === 'ambiguous' ? (found.error.candidates[0] ?? '') : ''
}

async function observe({ given, current = [], near, toward = near }: HostAddressOptions): Promise<HostNetwork> {
  const resolved = new Map<string, string>()
  for (const text of [given, toward, ...current]) {
    const address = text && (canonicalIpAddress(text) ?? (await lookup(text).catch(() => undefined))?.address)
    if (text && address) resolved.set(text, address)
  }
  const target = resolved.get(toward ?? '')
  const source = target && (await findSourceToward(target))
  return { addresses: await listInterfaceAddresses(), defaultRoutes: await readDefaultRoutes(), resolved, source }
}

/** The decision of `findHostAddress`. Pure. */
export function chooseHostAddress(
  { given, current = [], toward, near }: HostAddressOptions,
  network: HostNetwork,
): Result<HostAddress, HostAddressRefusal> {
  const { addresses, defaultRoutes, resolved, source } = network
  const usable = addresses.filter(({ address }) => ipAddressScope(address) === 'network')
  const candidates = usable.flatMap(({ address, isTransient }) => (isTransient ? [] : address))
  if (given) return checkGiven(given, network, candidates)
  const kept = current.flatMap((text) => (text ? checkGiven(text, network, candidates) : [])).find((one) => one.ok)
  if (kept !== undefined) return kept
  if (toward === undefined && ipAddressScope(resolved.get(near ?? '') ?? '') === 'network') {
    const found = chooseHostAddress({ toward: near }, network)
    if (found.ok || found.error.kind !== 'no-route') return found
  }

  const gateway = defaultRoutes[0]?.gateway
  const on = (device: string | undefined, family: string) =>
    usable.filter((one) => one.device === device && familyOf(one.address) === family)
  if (!toward) {
    const routed = defaultRoutes.map(({ device, family }) => on(device, family)).find(({ length }) => length > 0)
    if (routed !== undefined) return chooseAmong(routed, [gateway])
    const [only, another] = candidates
    return only !== undefined && another === undefined
      ? ok({ address: only, passedOver: [] })
      : err({ kind: 'none', candidates })
  }
  const target = resolved.get(toward)
  if (target === undefined || source === undefined) return err({ kind: 'no-route', toward, candidates })
  if (ipAddressScope(target) !== 'network') return ok({ address: source, passedOver: [] })
  // The kernel's choice only tells the interface: it may prefer a floating address, even one on another interface.
  const routed = on(addresses.find(({ address }) => address === source)?.device, familyOf(target))
  const isFloating = routed.every(({ address, prefixLength }) => prefixLength === (address.includes(':') ? 128 : 32))
  const rivals = usable.filter((one) => routed.includes(one) || (isFloating && isInSubnetOf(one, target)))
  return rivals.length > 0 ? chooseAmong(rivals, [target, gateway]) : err({ kind: 'no-route', toward, candidates })
}

function checkGiven(
  given: string,
  { addresses, resolved }: HostNetwork,
  candidates: readonly string[],
): Result<HostAddress, HostAddressRefusal> {
  const address = resolved.get(given) ?? ''
  const isName = canonicalIpAddress(given) === undefined
  // Debian gives a machine's own name the address 127.0.1.1. A link-local IPv6 address is useless without its zone.
  if ((isName && address === '127.0.1.1') || (familyOf(address) === 'ipv6' && ipAddressScope(address) === 'link'))
    return err({ kind: 'unreachable-scope', given, address, candidates })
  // Interfaces list only one of the loopback addresses.
  return address.startsWith('127.') || addresses.some((one) => one.address === address)
    ? ok({ address: isName ? given : address, passedOver: [] })
    : err({ kind: 'not-own', given, candidates })
}

/** Prefers an address that stays, then one in the subnet of a neighbour, then for IPv6 one that has a subnet at all. */
function chooseAmong(
  rivals: readonly InterfaceAddress[],
  neighbours: readonly (string | undefined)[],
): Result<HostAddress, HostAddressRefusal> {
  const preferences: readonly ((one: InterfaceAddress) => boolean)[] = [
    ({ isTransient }) => !isTransient,
    ...neighbours.map((other) => (one: InterfaceAddress) => other !== undefined && isInSubnetOf(one, other)),
    ({ prefixLength }) => prefixLength < 128,
  ]
  const best = preferences.reduce((left, prefers) => (left.some(prefers) ? left.filter(prefers) : left), rivals)
  const [chosen, another] = best
  if (chosen === undefined || another !== undefined)
    return err({ kind: 'ambiguous', candidates: best.map(({ address }) => address) })
  const passedOver = rivals.flatMap((one) => (one === chosen || one.isTransient ? [] : one.address))
  return ok({ address: chosen.address, passedOver })
}

/** The message of a refusal, and its remedy. */
export function describeHostAddressRefusal(refusal: HostAddressRefusal): { message: string; hint: string } {
  const listed = refusal.candidates.join(', ') || '127.0.0.1'
  const hint = `name one of its addresses: ${listed}`
  switch (refusal.kind) {
    case 'not-own':
      return {
        message: `"${refusal.given}" is not an address of this machine`,
        hint: `${hint}. Behind NAT, that is the private one: members must reach each other without NAT`,
      }
    case 'unreachable-scope': {
      const { given, address } = refusal
      const what = canonicalIpAddress(given) === undefined ? `stands for ${address} here` : 'is a link-local address'
      return { message: `"${given}" ${what}`, hint }
    }
    case 'no-route':
      return {
        message: `this machine has no route to ${refusal.toward}`,
        hint: `bring up its network to the cluster; its addresses are ${listed}`,
      }
    case 'ambiguous':
      return {
        message: `this machine has several addresses in one network, and one may be a floating address: ${listed}`,
        hint: 'name the one that always stays with this machine, as the last argument of fleetctl',
      }
    case 'none':
      return { message: 'this machine has no default route that tells its address', hint }
  }
}
