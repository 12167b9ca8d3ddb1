/** Parses the relevant fields of a line of `ip -N -o monitor link address route neigh`. */

import type { Address, ForwardingEntry, Link, Neighbour, Route } from '@cluster/net-state'
import { normaliseDestination } from '@cluster/net-state'
import { routeProtocolName } from './parse-ip.ts'

/** A link, address, route or neighbour that `ip monitor` reports as added, changed or deleted. */
export type MonitorEvent = { readonly gone: boolean } & (
  | ({ readonly kind: 'link'; readonly index: number; readonly device: string } & Pick<Link, 'mtu' | 'up'>)
  | ({ readonly kind: 'address' } & Address)
  | ({ readonly kind: 'route' } & Pick<Route, 'destination' | 'gateway' | 'device' | 'protocol'>)
  | ({ readonly kind: 'neighbour'; readonly mac?: string | undefined } & Omit<Neighbour, 'mac'>)
  | ({ readonly kind: 'forwarding' } & ForwardingEntry)
)

/** Parses a line; `undefined` unless it is about a link, an address, a neighbour or a route in the main table. */
export function parseMonitorLine(line: string): MonitorEvent | undefined {
  const gone = line.startsWith('Deleted ')
  const text = (gone ? line.slice('Deleted '.length) : line).trim()
  const link = /^(\d+): ([^:@\s]+)(?:@\S+)?: <([^>]*)> mtu (\d+)/.exec(text)
  if (link !== null) {
    const [, index, device = '', flags = '', mtu] = link
    return { kind: 'link', gone, index: Number(index), device, mtu: Number(mtu), up: flags.split(',').includes('UP') }
  }
  const address = /^\d+: (\S+)\s+inet6? (\S+)/.exec(text)
  if (address !== null) {
    const [, device = '', local = ''] = address
    return { kind: 'address', gone, device, address: local.includes('/') ? local : normaliseDestination(local, 4) }
  }
  const words = text.split(/\s+/)
  const after = (word: string): string | undefined => wordAfter(words, word)
  const [first = '', second = ''] = words
  if (neighbourState.test(words.at(-1) ?? '')) return neighbourOf(gone, words)
  if (after('table') !== undefined && after('table') !== 'main' && after('table') !== '254') return undefined

  // A typed route (blackhole, unreachable) starts with its type, which `-N` prints as a number. The destination
  // follows.
  if (isDestination(second) && /^([a-z]+|\d+)$/.test(first)) {
    return { kind: 'route', gone, destination: normaliseDestination(second, familyOf(text)), protocol: 'unknown' }
  }
  if (!isDestination(first)) return undefined
  const via = after('via')
  const [gateway, device] = [via === 'inet6' || via === 'inet' ? after(via) : via, after('dev')]
  const destination = normaliseDestination(first, familyOf(text))
  return { kind: 'route', gone, destination, gateway, device, protocol: routeProtocolName(after('proto') ?? 'boot') }
}

const isDestination = (word: string): boolean => /^(default|[0-9a-f:.]+(\/\d+)?)$/.test(word)

const neighbourState = /^(PERMANENT|NOARP|REACHABLE|STALE|DELAY|PROBE|INCOMPLETE|FAILED|NONE)$/

const wordAfter = (words: readonly string[], word: string): string | undefined =>
  words.includes(word) ? words[words.indexOf(word) + 1] : undefined

function neighbourOf(gone: boolean, words: readonly string[]): MonitorEvent | undefined {
  const [ip = '', device, mac] = [words[0], wordAfter(words, 'dev'), wordAfter(words, 'lladdr')]
  if (device === undefined) return undefined
  const permanent = words.includes('PERMANENT')
  // A vxlan FDB entry is printed like a neighbour: the remote address first, with NOARP and PERMANENT.
  if (permanent && words.includes('NOARP')) {
    return mac === undefined ? undefined : { kind: 'forwarding', gone, device, mac, remote: ip }
  }
  return { kind: 'neighbour', gone, device, ip, permanent, mac }
}

const familyOf = (text: string): 4 | 6 => (/\b(via|dev)\b.*:.*:/.test(text) || text.includes('pref ') ? 6 : 4)
