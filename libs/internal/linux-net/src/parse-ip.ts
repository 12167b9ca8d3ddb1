/**
 * Parses the output of `ip -N -json` and `bridge -json`, as of iproute2 6.1. Unused fields are ignored. Unexpected
 * output is an error, because acting on a partial state is unsafe.
 */

import type {
  ForwardingEntry,
  Link,
  Neighbour,
  NetworkState,
  Route,
  RouteLookup,
  VxlanOptions,
} from '@cluster/net-state'
import { normaliseDestination } from '@cluster/net-state'
import * as v from 'valibot'
import { networkReadError } from './errors.ts'

/** An optional string. `ip` prints some fields as a number for some device types; such a value counts as absent. */
const text = v.fallback(v.optional(v.string()), undefined)
const number = v.optional(v.number())
const flags = v.optional(v.array(v.string()), [])

const vxlanSchema = v.object({
  id: v.optional(v.number(), 0),
  port: v.optional(v.number(), 0),
  learning: v.optional(v.boolean(), true),
  gbp: v.optional(v.boolean(), false),
  ...v.entriesFromList(['link', 'local', 'local6', 'group', 'group6', 'remote', 'remote6'], text),
})

const linkSchema = v.object({
  ifname: v.string(),
  ifindex: v.number(),
  mtu: v.number(),
  flags,
  ...v.entriesFromList(['address', 'master', 'ifalias'], text),
  linkinfo: v.optional(v.object({ info_kind: text, info_data: v.optional(v.unknown()) }), {}),
  addr_info: v.optional(v.array(v.object({ local: text, prefixlen: number, scope: text })), []),
})

const routeSchema = v.object({
  dst: v.string(),
  metric: number,
  flags,
  ...v.entriesFromList(['gateway', 'dev', 'prefsrc', 'protocol', 'scope', 'type'], text),
  /** A next hop of the other address family. */
  via: v.optional(v.object({ host: text })),
})

const neighbourSchema = v.object(v.entriesFromList(['dst', 'lladdr', 'dev'], text))
const forwardingSchema = v.object(v.entriesFromList(['ifname', 'mac', 'dst'], text))

/** Links and their addresses, from `ip -N -d -json address show`. */
export function parseAddressShow(output: string): Pick<NetworkState, 'links' | 'addresses'> {
  const rows = parseRows('ip address show', linkSchema, output)
  const addresses = rows.flatMap(({ ifname: device, addr_info }) =>
    addr_info.flatMap(({ local, prefixlen, scope }) =>
      local === undefined || prefixlen === undefined
        ? []
        : [{ device, address: `${local}/${prefixlen}`, scope: scopeOf(scope) }],
    ),
  )
  return { links: rows.map(linkOf), addresses }
}

/** Routes, from `ip -N -json route show`. */
export const parseRouteShow = (output: string, family: 4 | 6): readonly Route[] =>
  parseRows('ip route show', routeSchema, output).map(({ type, ...row }) => ({
    destination: normaliseDestination(row.dst, family),
    gateway: row.gateway ?? row.via?.host,
    device: row.dev,
    ...(row.flags.includes('onlink') ? { onlink: true } : {}),
    source: row.prefsrc,
    protocol: routeProtocolName(row.protocol ?? 'boot'),
    metric: row.metric,
    scope: scopeOf(row.scope),
    type: type === undefined || type === 'unicast' || type === '1' ? undefined : (types[type] ?? type),
  }))

/** Permanent neighbours, from `ip -N -json neighbour show nud permanent`. */
export const parseNeighbourShow = (output: string): readonly Neighbour[] =>
  parseRows('ip neighbour show', neighbourSchema, output).flatMap(({ dst: ip, lladdr: mac, dev: device }) =>
    ip === undefined || mac === undefined || device === undefined ? [] : [{ device, ip, mac }],
  )

/** Entries with a remote, from `bridge -json fdb show`: those of vxlan devices. */
export const parseFdbShow = (output: string): readonly ForwardingEntry[] =>
  parseRows('bridge fdb show', forwardingSchema, output).flatMap(({ ifname: device, mac, dst: remote }) =>
    device === undefined || mac === undefined || remote === undefined ? [] : [{ device, mac, remote }],
  )

/** Parses the single route that `ip -N -json route get` prints. */
export function parseRouteGet(output: string): RouteLookup | undefined {
  const [row] = parseRows('ip route get', routeSchema, output)
  return row?.dev === undefined
    ? undefined
    : { device: row.dev, gateway: row.gateway ?? row.via?.host, source: row.prefsrc }
}

function linkOf({ linkinfo, flags, ...row }: v.InferOutput<typeof linkSchema>): Link {
  return {
    name: row.ifname,
    index: row.ifindex,
    kind: linkinfo.info_kind ?? '',
    mtu: row.mtu,
    up: flags.includes('UP'),
    mac: row.address,
    ...(linkinfo.info_kind === 'vxlan' ? { vxlan: vxlanOf(linkinfo.info_data) } : {}),
    master: row.master,
    alias: row.ifalias,
    ...(flags.includes('LOOPBACK') ? { loopback: true } : {}),
  }
}

function vxlanOf(data: unknown): VxlanOptions {
  const { id, link, port, learning, gbp, ...row } = parseRow(vxlanSchema, data ?? {})
  const group = row.group ?? row.group6 ?? row.remote ?? row.remote6
  return { vni: id, underlay: link, local: row.local ?? row.local6, port, learning, gbp, group }
}

// The numbers of linux/rtnetlink.h. `-N` makes `ip` print numbers, so local protocol names cannot interfere.
const protocols: Readonly<Record<string, string>> = {
  1: 'redirect',
  2: 'kernel',
  3: 'boot',
  4: 'static',
  9: 'ra',
  16: 'dhcp',
}
const scopes: Readonly<Record<string, string>> = { 200: 'site', 253: 'link', 254: 'host', 255: 'nowhere' }
const types: Readonly<Record<string, string>> = {
  2: 'local',
  3: 'broadcast',
  4: 'anycast',
  5: 'multicast',
  6: 'blackhole',
  7: 'unreachable',
  8: 'prohibit',
  9: 'throw',
  10: 'nat',
}

/** Maps a route protocol number to its name, such as 2 to `kernel`. A number without a name is returned unchanged. */
export const routeProtocolName = (text: string): string => protocols[text] ?? text

const scopeOf = (scope = 'global'): string | undefined =>
  scope === 'global' || scope === '0' ? undefined : (scopes[scope] ?? scope)

function parseRows<Row>(what: string, schema: v.GenericSchema<unknown, Row>, text: string): readonly Row[] {
  let value: unknown
  try {
    // Some commands print nothing instead of an empty array.
    value = text.trim() === '' ? [] : JSON.parse(text)
  } catch (cause) {
    throw notUnderstood(what, text, cause)
  }
  if (!Array.isArray(value)) throw notUnderstood(what, text)
  // `ip` prints an empty object for a row that its filter removed.
  return value.filter((row) => Object.keys(row ?? {}).length > 0).map((row) => parseRow(schema, row))
}

const notUnderstood = (what: string, text: string, cause?: unknown): Error =>
  networkReadError(`${what} printed what is not understood: ${text.slice(0, 200)}`, cause)

function parseRow<Row>(schema: v.GenericSchema<unknown, Row>, row: unknown): Row {
  const parsed = v.safeParse(schema, row)
  if (parsed.success) return parsed.output
  throw notUnderstood('ip', JSON.stringify(row))
}
