/**
 * The rules that keep other computers out of the overlay. They only drop, so the machine's own firewall still applies.
 * Routed packets are checked after connection tracking and before DNAT: a packet for a published port still has the
 * machine's address there, and is not affected.
 *
 * A stranger's packet with a source in the overlay is not forwarded either. Masquerading would give it this machine's
 * address, which the tunnels of all peers admit.
 */

import type { Net4 } from '@cluster/subnet'
import { formatIp4, formatNet4, ip4PrefixSize, net4Contains, parseNet4, toIp4 } from '@cluster/subnet/internal'

/** The senders that may reach an IPv4 overlay. */
export type IngressFilter = {
  /** The prefixes that are admitted from any device, and at the tunnel's port: `10.78.0.12/32`. They may overlap. */
  readonly sources: readonly string[]
  /** The device to other machines. It is never trusted, whatever its name. */
  readonly underlay: string
  /** Packets are admitted from the devices whose names begin with one of these. */
  readonly trustedDevicePrefixes: readonly string[]
  /** The tunnel's UDP port. With `vni`, other VXLAN networks on that port are left alone. */
  readonly tunnel?: { readonly port: number; readonly vni?: number } | undefined
}

type Overlay = { readonly network: string; readonly subnet: string }

/** The set and the chains, as `nft list` prints them, but with one element on each line. */
export function nftIngressLines({ network, subnet }: Overlay, ingress: IngressFilter): readonly string[] {
  const { underlay, trustedDevicePrefixes, tunnel } = ingress
  const elements = disjointSources(ingress).map((net) => `${formatNet4(net).replace('/32', '')},`)
  const vni = tunnel?.vni === undefined ? '' : ` @th,96,24 0x${tunnel.vni.toString(16)}`
  return [
    'set sources {',
    'type ipv4_addr',
    'flags interval',
    ...(elements.length === 0 ? [] : ['elements = {', ...elements, '}']),
    '}',
    'chain prerouting {',
    'type filter hook prerouting priority mangle; policy accept;',
    `ip daddr != ${network} accept`,
    'ip saddr @sources accept',
    'ct direction reply accept',
    'ct state related accept',
    `iifname "${underlay}" drop`,
    `ip saddr ${subnet} accept`,
    'iifname "lo" accept',
    ...trustedDevicePrefixes.map((prefix) => `iifname "${prefix}*" accept`),
    'drop',
    '}',
    'chain antispoof {',
    'type filter hook forward priority mangle; policy accept;',
    `iifname "${underlay}" ip saddr ${network} ip daddr != ${network} ip saddr != @sources drop`,
    '}',
    ...(tunnel === undefined
      ? []
      : [
          'chain input {',
          'type filter hook input priority mangle; policy accept;',
          `udp dport ${tunnel.port}${vni} ip saddr != @sources drop`,
          '}',
        ]),
  ]
}

/** iptables has no sets. With chains of this length, a packet passes at most 64 rules for 1,000 sources. */
const sourcesPerChain = 32

/** The same rules for the table mangle, as `iptables-save` prints them. The name of each chain begins with `chain`. */
export function iptablesIngressLines(
  { network, subnet }: Overlay,
  ingress: IngressFilter,
  chain: string,
): readonly string[] {
  const { underlay, trustedDevicePrefixes, tunnel } = ingress
  const [sources, lookup, antispoof] = [disjointSources(ingress), `${chain}-SRC`, `${chain}-FWD`]
  const vni = tunnel?.vni === undefined ? '' : ` -m u32 --u32 "0x0>>0x16&0x3c@0xc>>0x8=0x${tunnel.vni.toString(16)}"`
  const ranges = sources.flatMap((first, index) => {
    if (index % sourcesPerChain !== 0) return []
    const [part, name] = [sources.slice(index, index + sourcesPerChain), `${chain}-${index / sourcesPerChain}`]
    const last = part.at(-1) ?? first
    const range = `${formatIp4(first.ip)}-${formatIp4(toIp4(last.ip + ip4PrefixSize(last.length) - 1))}`
    return [
      `-N ${name}`,
      `-A ${lookup} -m iprange --src-range ${range} -g ${name}`,
      ...part.map((net) => `-A ${name}${net.length === 0 ? '' : ` -s ${formatNet4(net)}`} -j RETURN`),
      `-A ${name} -j DROP`,
    ]
  })
  return [
    `-N ${chain}`,
    `-N ${lookup}`,
    `-N ${antispoof}`,
    `-A PREROUTING -d ${network} -j ${chain}`,
    ...(tunnel === undefined ? [] : [`-A INPUT -p udp -m udp --dport ${tunnel.port}${vni} -j ${lookup}`]),
    `-A FORWARD -i ${underlay} -j ${antispoof}`,
    `-A ${antispoof} -s ${network} ! -d ${network} -g ${lookup}`,
    `-A ${chain} -m conntrack --ctstate ESTABLISHED --ctdir REPLY -j RETURN`,
    `-A ${chain} -m conntrack --ctstate RELATED -j RETURN`,
    `-A ${chain} -i ${underlay} -g ${lookup}`,
    `-A ${chain} -s ${subnet} -j RETURN`,
    `-A ${chain} -i lo -j RETURN`,
    ...trustedDevicePrefixes.map((prefix) => `-A ${chain} -i ${prefix}+ -j RETURN`),
    `-A ${chain} -g ${lookup}`,
    ...ranges,
    `-A ${lookup} -j DROP`,
  ].map((line) => `mangle ${line}`)
}

/** The sources in ascending order, without those inside another one: nft refuses overlapping elements. */
function disjointSources({ sources }: IngressFilter): readonly Net4[] {
  const nets = sources.flatMap((text) => parseNet4(text) ?? [])
  const kept: Net4[] = []
  for (const net of nets.sort((one, other) => one.ip - other.ip || one.length - other.length)) {
    const previous = kept.at(-1)
    if (previous === undefined || !net4Contains(previous, net.ip)) kept.push(net)
  }
  return kept
}
