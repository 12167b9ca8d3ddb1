/** Chooses the interface and address that a machine uses to reach the others. docs/rules/flannel.md §6 */

import { err, ok, type Result } from '@cluster/prelude'
import type { RouteLookup } from './kernel.ts'
import type { Link, NetworkState } from './network-state.ts'
import { cidrContains, isAddress, isInsideAnyPrefix, parsePrefixes } from './prefix.ts'

/** The operator's interface options. Without any, the interface of the default route is used. */
export type InterfaceOptions = {
  /** Names or addresses, tried in order. */
  readonly interfaces?: readonly string[]
  /** Unanchored regular expressions, tried after `interfaces`. Each is matched against addresses, then link names. */
  readonly patterns?: readonly string[]
  /** Tried last: the interface of the route to each of these addresses. */
  readonly canReach?: readonly string[]
  /** The address families in which the interface must have an address. Default `ipv4`. */
  readonly family?: 'ipv4' | 'ipv6' | 'both'
}

/** The network interface chosen for traffic to the other machines, with its addresses. */
export type ExternalInterface = {
  readonly device: string
  readonly index: number
  readonly mtu: number
  /** Absent only when the overlay runs over IPv6 alone. */
  readonly address?: string | undefined
  readonly addressV6?: string | undefined
  /** Warnings for the operator, such as a pattern that matches several links. */
  readonly warnings: readonly string[]
}

/** Why no interface was found: one line for each attempt, in the original flannel's wording. */
export type InterfaceNotFound = { readonly message: string; readonly tries: readonly string[] }

/**
 * Chooses the external interface.
 * @param lookups the routes to the addresses of `canReach`; a missing address counts as unreachable
 */
export function chooseExternalInterface(
  options: InterfaceOptions,
  state: NetworkState,
  lookups: ReadonlyMap<string, RouteLookup | undefined> = new Map(),
): Result<ExternalInterface, InterfaceNotFound> {
  const { interfaces = [], patterns = [], canReach = [], family = 'ipv4' } = options
  const tries: (readonly [string, () => Choice])[] = [
    ...interfaces.map((text) => [text, () => byNameOrAddress(state, text)] as const),
    ...patterns.map((pattern) => [pattern, () => byPattern(state, pattern, family)] as const),
    ...canReach.map((address) => [address, () => byReach(state, address, lookups.get(address))] as const),
  ]
  if (tries.length === 0) {
    const found = complete(state, byDefaultRoute(state, family), family)
    return found.ok ? found : err({ message: `Failed to find any valid interface to use: ${found.error}`, tries: [] })
  }
  const failures: string[] = []
  for (const [text, choose] of tries) {
    const found = complete(state, choose(), family)
    if (found.ok) return found
    failures.push(`Could not find valid interface matching ${text}: ${found.error}`)
  }
  return err({
    message: 'Failed to find interface to use that matches the interfaces and/or regexes provided',
    tries: failures,
  })
}

type Family = NonNullable<InterfaceOptions['family']>
type Choice = Result<
  { readonly link: Link; readonly address?: string | undefined; readonly warnings?: readonly string[] },
  string
>

function byNameOrAddress(state: NetworkState, text: string): Choice {
  if (isAddress(text)) {
    const holder = state.addresses.find(({ address }) => address.startsWith(`${text}/`))
    const link = state.links.find(({ name }) => name === holder?.device)
    return link === undefined ? err('No interface with given IP found') : ok({ link, address: text })
  }
  const link = state.links.find(({ name }) => name === text)
  return link === undefined ? err(`error looking up interface ${text}: no such network interface`) : ok({ link })
}

function byPattern(state: NetworkState, pattern: string, family: Family): Choice {
  let expression: RegExp
  try {
    expression = expressionOf(pattern)
  } catch (cause) {
    return err(`error compiling the regex '${pattern}': ${cause instanceof Error ? cause.message : String(cause)}`)
  }
  const links = state.links.toSorted((a, b) => (a.index ?? 0) - (b.index ?? 0))
  const byAddress = links.flatMap((link) => {
    const address = addressOf(state, link, family === 'ipv6' ? 6 : 4)
    return address !== undefined && expression.test(address) ? [{ link, label: `${link.name} (${address})` }] : []
  })
  const byName = links.filter(({ name }) => expression.test(name)).map((link) => ({ link, label: link.name }))
  const matches = byAddress.length > 0 ? byAddress : byName
  const [first, ...others] = matches
  if (first === undefined) {
    const names = links.map(({ name }) => name).join(', ')
    return err(`Could not match pattern ${pattern} to any of the available network interfaces (${names})`)
  }
  if (others.length === 0) return ok({ link: first.link })
  const taken = `${pattern} matches ${matches.map(({ label }) => label).join(', ')}: ${first.link.name} is taken`
  return ok({ link: first.link, warnings: [`${taken}; patterns match anywhere in the text, write ^…$ for the whole`] })
}

function byReach(state: NetworkState, address: string, lookup: RouteLookup | undefined): Choice {
  const link = state.links.find(({ name }) => name === lookup?.device)
  if (lookup === undefined || link === undefined) return err(`no route to ${address}`)
  return ok({ link, address: lookup.source })
}

function byDefaultRoute(state: NetworkState, family: Family): Choice {
  const destination = family === 'ipv6' ? '::/0' : '0.0.0.0/0'
  // The kernel lists the route with the lowest metric first.
  const route = state.routes.find((candidate) => candidate.destination === destination && candidate.type === undefined)
  if (route === undefined) return err('Unable to find default route')
  const link = state.links.find(({ name }) => name === route.device)
  return link === undefined ? err('Found default route but could not determine interface') : ok({ link })
}

function complete(state: NetworkState, choice: Choice, family: Family): Result<ExternalInterface, string> {
  if (!choice.ok) return choice
  const { link, warnings = [] } = choice.value
  const given = choice.value.address
  const pick = (version: 4 | 6): string | undefined =>
    given !== undefined && given.includes(':') === (version === 6) ? given : addressOf(state, link, version)
  const address = family === 'ipv6' ? undefined : pick(4)
  const addressV6 = family === 'ipv4' ? undefined : pick(6)
  if (family !== 'ipv6' && address === undefined) return err(`failed to find IPv4 address for interface ${link.name}`)
  if (family !== 'ipv4' && addressV6 === undefined) return err(`failed to find IPv6 address for interface ${link.name}`)
  if (link.mtu === 0) return err(`failed to determine MTU for ${address ?? addressV6} interface`)
  return ok({ device: link.name, index: link.index ?? 0, mtu: link.mtu, address, addressV6, warnings })
}

/** The first global unicast address, or else the first link-local one, in the kernel's order. */
function addressOf({ addresses }: NetworkState, { name }: Link, version: 4 | 6): string | undefined {
  const ours = addresses
    .filter(({ device, address }) => device === name && address.includes(':') === (version === 6))
    .map(({ address }) => address.slice(0, address.indexOf('/')))
  const linkLocal = version === 4 ? '169.254.0.0/16' : 'fe80::/10'
  return (
    ours.find((address) => !isInsideAnyPrefix(notUnicast, address)) ??
    ours.find((address) => cidrContains(linkLocal, address))
  )
}

const notUnicast = [
  ...parsePrefixes(['0.0.0.0/32', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/4', '255.255.255.255/32']),
  ...parsePrefixes(['::/127', 'fe80::/10', 'ff00::/8']),
]

/** Go's patterns may start with inline flags, as in `(?i)eth`. JavaScript takes them as flags of the whole pattern. */
function expressionOf(pattern: string): RegExp {
  const flags = /^\(\?([ims]+)\)/.exec(pattern)
  return new RegExp(pattern.slice(flags?.[0].length ?? 0), flags?.[1] ?? '')
}
