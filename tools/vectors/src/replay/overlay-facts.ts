/**
 * Normalizes the state of a recorded or a running overlay for comparison. Values that vary between runs become
 * placeholders: `10.5.<N>.x` is the subnet of host N, `<vtepmacN>` the MAC of its device. Pure.
 */
import { isJsonObject, objectIn, objectsIn, type RecordedCase, textIn } from '../recorded-cases.ts'

/** Everything that must match, sorted, so that order does not count. */
export type OverlayFacts = {
  /** Lease keys with time to live and value, by key. */
  readonly keys: Readonly<Record<string, { readonly ttl: string; readonly value: unknown }>>
  /** Texts of the subnet files by host. */
  readonly files: Readonly<Record<string, string>>
  /** What the kernel of a host holds. */
  readonly hosts: Readonly<Record<string, KernelFacts>>
}

export type KernelFacts = {
  readonly links: readonly string[]
  readonly routes: readonly string[]
  readonly neighbours: readonly string[]
  readonly forwarding: readonly string[]
}

/** A host's network state, recorded or live, as `ip -json` and `bridge -json` print it. */
export type RawKernelState = {
  /** Flannel's devices only. */
  readonly links: readonly RecordedCase[]
  readonly routes: readonly RecordedCase[]
  readonly neighbours: readonly RecordedCase[]
  readonly forwarding: readonly RecordedCase[]
}

/** The facts of a recorded phase. FDB entries for a peer's former MAC are dropped: our flanneld removes them. */
export function recordedFacts(phase: RecordedCase): OverlayFacts {
  const hosts = Object.entries(objectIn(phase, 'state')).map(([host, state]) => {
    const seen = isJsonObject(state) ? state : {}
    const facts = normalizeKernelState({
      links: objectsIn(seen, 'links'),
      routes: objectsIn(seen, 'routes'),
      neighbours: Object.keys(objectIn(seen, 'neigh')).flatMap((device) => objectsIn(objectIn(seen, 'neigh'), device)),
      forwarding: Object.keys(objectIn(seen, 'fdb'))
        .flatMap((device) => objectsIn(objectIn(seen, 'fdb'), device))
        .filter(({ mac }) => !/^<(mac|.* before)>$/.test(String(mac))),
    })
    return [host, facts] as const
  })
  const files = Object.entries(objectIn(phase, 'subnet_env')).map(([host, text]) => [host, String(text)] as const)
  return {
    keys: normalizeLeases(
      objectsIn(phase, 'etcd').map((one) => ({
        key: textIn(one, 'key'),
        ttl: typeof one['ttl'] === 'number' ? one['ttl'] : undefined,
        value: textIn(one, 'value'),
      })),
    ),
    files: Object.fromEntries(files),
    hosts: Object.fromEntries(hosts),
  }
}

/** Normalizes lease keys for comparison. JSON values are parsed; `VNI` and `PublicIPv6: null` are ignored. */
export const normalizeLeases = (
  keys: readonly { readonly key: string; readonly ttl: number | undefined; readonly value: string }[],
): OverlayFacts['keys'] =>
  Object.fromEntries(keys.map(({ key, ttl, value }) => [key, { ttl: ttlClass(ttl), value: leaseValue(value) }]))

function ttlClass(ttl: number | undefined): string {
  if (ttl === undefined) return 'none'
  // A 24-hour lease loses less than five minutes during any recording.
  if (ttl >= 86_100 && ttl <= 86_400) return 'a day'
  return ttl > 60 && ttl <= 600 ? 'ten minutes' : `${ttl} s`
}

function leaseValue(text: string): unknown {
  try {
    return withoutOptional(JSON.parse(text))
  } catch {
    return text
  }
}

const withoutOptional = (value: unknown): unknown =>
  isJsonObject(value)
    ? Object.fromEntries(
        Object.entries(value)
          .filter(([name, member]) => name !== 'VNI' && !(name === 'PublicIPv6' && member === null))
          .map(([name, member]) => [name, withoutOptional(member)]),
      )
    : value

/** Renders a host's network state as sorted lines with only the fields that must match. */
export function normalizeKernelState({ links, routes, neighbours, forwarding }: RawKernelState): KernelFacts {
  return {
    links: links.map(linkFact).sort(),
    routes: routes.map(routeFact).sort(),
    neighbours: neighbours
      .filter(({ state }) => Array.isArray(state) && state.includes('PERMANENT'))
      .map(({ dst, lladdr }) => `${dst} is at ${lladdr}`)
      .sort(),
    forwarding: forwarding
      .filter(({ dst }) => dst !== undefined)
      .map(({ mac, dst, state }) => `${mac} through ${dst} ${state}`)
      .sort(),
  }
}

/** Name, kind, id, local address, port, learning, MTU, whether it is up, IPv4 addresses. */
function linkFact(link: RecordedCase): string {
  const info = objectIn(link, 'linkinfo')
  const kind = info['info_kind']
  const { id, local, port, learning } = objectIn(info, 'info_data')
  const { flags } = link
  const state = Array.isArray(flags) && flags.includes('UP') ? 'up' : 'down'
  // Addresses are `addr_info` in `ip -json addr`, and `addrs` in the recordings.
  const addresses = [...objectsIn(link, 'addrs'), ...objectsIn(link, 'addr_info')]
    .filter(({ family }) => family === 'inet')
    // The prefix length of a tun address is ignored. Since release 0.17 it is /32 with a separate route; a wider prefix
    // implies that route.
    .map((address) => (kind === 'tun' ? `${address['local']}` : `${address['local']}/${address['prefixlen']}`))
  const vxlan = id === undefined ? '' : ` id ${id} local ${local} port ${port} learning ${learning === true}`
  return `${link['ifname']} ${kind}${vxlan} mtu ${link['mtu']} ${state} ${addresses.sort().join(' ')}`
}

function routeFact({ dst, gateway, dev, flags }: RecordedCase): string {
  const via = gateway === undefined ? '' : ` via ${gateway}`
  const onlink = Array.isArray(flags) && flags.includes('onlink') ? ' onlink' : ''
  return `${dst}${via} dev ${dev}${onlink}`
}

/** Replaces run-specific values with the recordings' placeholders, in every string of a value. */
export function withPlaceholders<Value>(value: Value, names: ReadonlyMap<string, string>): Value
export function withPlaceholders(value: unknown, names: ReadonlyMap<string, string>): unknown {
  if (typeof value === 'string') return [...names].reduce((text, [own, name]) => text.replaceAll(own, name), value)
  if (Array.isArray(value)) return value.map((one: unknown) => withPlaceholders(one, names))
  if (!isJsonObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, member]) => [
      String(withPlaceholders(key, names)),
      withPlaceholders(member, names),
    ]),
  )
}
