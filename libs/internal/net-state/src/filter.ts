/**
 * The overlay's masquerade and forward rules. They have their own table (nft) or chains (iptables), named after the
 * network, so that several networks can share a machine. They behave like the original flannel's: docs/rules/flannel.md
 * §8. The ingress filter is our addition.
 */
import { type IngressFilter, iptablesIngressLines, nftIngressLines } from './ingress-filter.ts'

/** Which packet filter holds the rules: nft, or iptables where the host already uses that. */
export type FirewallBackend = 'nft' | 'iptables'

/** The desired rules of one network. With both options off and no `ingress`, all of its rules are removed. */
export type OverlayFirewallConfig = {
  /** The whole overlay: `10.5.0.0/16`. */
  readonly network: string
  /** This machine's subnet of the overlay network: `10.5.34.0/24`. */
  readonly subnet: string
  /** Masquerade packets leaving the overlay (except multicast), and packets from outside to other machines' subnets. */
  readonly masquerade: boolean
  /** Accept forwarded packets from and to the overlay. */
  readonly forward: boolean
  /** Drop packets for the overlay from all but these senders. Only for an IPv4 network. */
  readonly ingress?: IngressFilter
}

/** The current rules of one network, as `nft` or `iptables-save` prints them. */
export type ObservedFirewallRules = {
  readonly mode: FirewallBackend
  /**
   * For nft, the lines of our table. For iptables, the rules of our chains and the jumps to them, each prefixed with
   * its table.
   */
  readonly lines: readonly string[]
}

/** The missing (`+`) and surplus (`-`) rules, and the script that corrects them. */
export type FirewallPlan = {
  /** Empty if the rules are correct; the script is then empty, too. */
  readonly differences: readonly string[]
  /** For `nft -f -`, or for `iptables-restore --noflush`: one transaction per table. */
  readonly script: string
}

/**
 * The names of our nftables table and iptables chains: `cluster-overlay-10.5.0.0-16`, `CLU-NAT-10.5.0.0-16`. iptables
 * chain names have at most 28 characters, so an IPv6 network appears as a hash.
 */
export function firewallTableAndChainNames(network: string) {
  const v6 = network.includes(':')
  const name = v6 ? `v6-${hashText(network)}` : network.replace('/', '-')
  return {
    family: v6 ? 'ip6' : 'ip',
    table: `cluster-overlay-${name}`,
    masqueradeChain: `CLU-NAT-${name}`,
    forwardChain: `CLU-FWD-${name}`,
    // Hashed, to leave room for the suffixes of its subchains.
    ingressChain: `CLU-IN-${hashText(network)}`,
  } as const
}

/** The firewall rules that a network should have, as lines in the format of {@link ObservedFirewallRules}. */
export const desiredFirewallRules = (filter: OverlayFirewallConfig, mode: FirewallBackend): readonly string[] =>
  mode === 'nft' ? nftLines(filter) : iptablesLines(filter)

/** Plans the changes that make a network's observed rules match `filter`. */
export function planFirewallChanges(filter: OverlayFirewallConfig, observed: ObservedFirewallRules): FirewallPlan {
  const lines = desiredFirewallRules(filter, observed.mode)
  const differences = lineDifferences(lines, observed.lines)
  if (differences.length === 0) return { differences, script: '' }
  const script = observed.mode === 'nft' ? nftScript(filter, lines) : iptablesScript(lines, observed.lines)
  return { differences, script }
}

/** The rules of our chains and the jumps to them, from what `iptables-save` prints. */
export function extractOwnIptablesRules(saved: string, network: string): readonly string[] {
  const { masqueradeChain, forwardChain, ingressChain } = firewallTableAndChainNames(network)
  const isOurs = (word: string): boolean =>
    word === masqueradeChain || word === forwardChain || word.startsWith(ingressChain)
  const lines: string[] = []
  let table = ''
  for (const line of saved.split('\n')) {
    if (line.startsWith('*')) table = line.slice(1).trim()
    const chain = /^:(\S+) /.exec(line)?.[1]
    if (chain !== undefined && isOurs(chain)) lines.push(`${table} -N ${chain}`)
    else if (line.startsWith('-A ') && line.split(' ').some(isOurs)) lines.push(`${table} ${line.trim()}`)
  }
  return lines
}

/** The lines that `nft list table` prints, with each element of a set on a line of its own. */
export const parseNftListing = (listing: string): readonly string[] =>
  listing
    .replace(/(?<=elements = \{)[^}]*/g, (elements) => `\n${elements.trim().replaceAll(',', ',\n')},\n`)
    .split('\n')
    .flatMap((line) => line.trim() || [])

/** Whether the host uses iptables: `iptables-save` shows a rule, a custom chain, or a DROP or REJECT policy. */
export const usesIptables = (saved: string): boolean =>
  saved.split('\n').some((line) => line.startsWith('-A ') || /^:\S+ (-|DROP|REJECT) /.test(line))

function nftLines({ network, subnet, masquerade, forward, ingress }: OverlayFirewallConfig): readonly string[] {
  const { family, table } = firewallTableAndChainNames(network)
  if (!masquerade && !forward && ingress === undefined) return []
  const [source, target] = [`${family} saddr`, `${family} daddr`]
  const masqueradeChain = [
    'chain postrouting {',
    'type nat hook postrouting priority srcnat; policy accept;',
    `${source} ${network} ${target} ${network} accept`,
    `${source} ${network} ${target} != ${multicast(family)} masquerade`,
    `${source} != ${network} ${target} ${subnet} accept`,
    `${source} != ${network} ${target} ${network} masquerade`,
    '}',
  ]
  const forwardChain = [
    'chain forward {',
    'type filter hook forward priority filter; policy accept;',
    `${source} ${network} accept`,
    `${target} ${network} accept`,
    '}',
  ]
  return [
    `table ${family} ${table} {`,
    ...(ingress === undefined ? [] : nftIngressLines({ network, subnet }, ingress)),
    ...(masquerade ? masqueradeChain : []),
    ...(forward ? forwardChain : []),
    '}',
  ]
}

/** nft cannot replace a table, so one transaction creates it if needed, deletes it, and creates it again. */
function nftScript({ network }: OverlayFirewallConfig, lines: readonly string[]): string {
  const { family, table } = firewallTableAndChainNames(network)
  return [`table ${family} ${table} { }`, `delete table ${family} ${table}`, ...lines, ''].join('\n')
}

/**
 * These rules use ACCEPT where the original flannel uses RETURN. It ends the nat table for the packet, as RETURN does
 * in POSTROUTING; in a custom chain, RETURN would continue with other rules.
 */
function iptablesLines({ network, subnet, masquerade, forward, ingress }: OverlayFirewallConfig): readonly string[] {
  const { family, masqueradeChain, forwardChain, ingressChain } = firewallTableAndChainNames(network)
  const nat = [
    `nat -N ${masqueradeChain}`,
    `nat -A POSTROUTING -j ${masqueradeChain}`,
    `nat -A ${masqueradeChain} -s ${network} -d ${network} -j ACCEPT`,
    `nat -A ${masqueradeChain} -s ${network} ! -d ${multicast(family)} -j MASQUERADE`,
    `nat -A ${masqueradeChain} ! -s ${network} -d ${subnet} -j ACCEPT`,
    `nat -A ${masqueradeChain} ! -s ${network} -d ${network} -j MASQUERADE`,
  ]
  const filter = [
    `filter -N ${forwardChain}`,
    `filter -A FORWARD -j ${forwardChain}`,
    `filter -A ${forwardChain} -s ${network} -j ACCEPT`,
    `filter -A ${forwardChain} -d ${network} -j ACCEPT`,
  ]
  const mangle = ingress === undefined ? [] : iptablesIngressLines({ network, subnet }, ingress, ingressChain)
  return [...(masquerade ? nat : []), ...(forward ? filter : []), ...mangle]
}

/**
 * Jumps are inserted first, ahead of Docker's. Only the forward jump is appended, so that an administrator's
 * rules still apply and only the policy (DROP with Docker) is overridden. An existing jump is not moved.
 */
function iptablesScript(wanted: readonly string[], observed: readonly string[]): string {
  const section = (table: string): readonly string[] => {
    const [next, now] = [iptablesTable(wanted, table), iptablesTable(observed, table)]
    const chains = [...new Set([...next.chains, ...now.chains])]
    if (chains.length === 0) return []
    const jumpsStay = next.jumps.join('\n') === now.jumps.join('\n')
    const added = next.jumps.map((line) => (table === 'filter' ? line : line.replace(/^-A (\S+)/, '-I $1 1')))
    return [
      `*${table}`,
      // Declaring a chain flushes it.
      ...chains.map((chain) => `:${chain} - [0:0]`),
      ...next.rules,
      ...(jumpsStay ? [] : [...now.jumps.map((line) => line.replace(/^-A /, '-D ')), ...added]),
      ...now.chains.filter((chain) => !next.chains.includes(chain)).map((chain) => `-X ${chain}`),
      'COMMIT',
    ]
  }
  return [...['nat', 'filter', 'mangle'].flatMap(section), ''].join('\n')
}

/** Our chains in one table, their rules, and the jumps to them from other chains. */
function iptablesTable(lines: readonly string[], table: string) {
  const own = lines.filter((line) => line.startsWith(`${table} `)).map((line) => line.slice(table.length + 1))
  const chains = own.filter((line) => line.startsWith('-N ')).map((line) => line.slice(3))
  const appended = own.filter((line) => line.startsWith('-A '))
  const isRule = (line: string): boolean => chains.includes(line.split(' ')[1] ?? '')
  return { chains, rules: appended.filter(isRule), jumps: appended.filter((line) => !isRule(line)) }
}

/** Returns the missing and surplus lines. If only the order within a chain differs, all lines count as missing. */
function lineDifferences(wanted: readonly string[], observed: readonly string[]): readonly string[] {
  const chainOf = (line: string): string => (/^\w+ -[AN] /.test(line) ? line.split(' ').slice(0, 3).join(' ') : '')
  const byChain = (lines: readonly string[]): string =>
    lines
      .map((line) => ({ line, chain: chainOf(line) }))
      .sort((a, b) => (a.chain < b.chain ? -1 : a.chain > b.chain ? 1 : 0))
      .map(({ line }) => line)
      .join('\n')
  if (byChain(wanted) === byChain(observed)) return []
  const without = (lines: readonly string[], others: readonly string[]): readonly string[] => {
    const left = new Map<string, number>()
    for (const line of others) left.set(line, (left.get(line) ?? 0) + 1)
    return lines.filter((line) => {
      const count = left.get(line) ?? 0
      left.set(line, count - 1)
      return count <= 0
    })
  }
  const lines = [
    ...without(wanted, observed).map((line) => `+ ${line}`),
    ...without(observed, wanted).map((line) => `- ${line}`),
  ]
  return lines.length > 0 ? lines : wanted.map((line) => `+ ${line}`)
}

const multicast = (family: 'ip' | 'ip6'): string => (family === 'ip' ? '224.0.0.0/4' : 'ff00::/8')

/** FNV-1a, eight hex digits. */
function hashText(text: string): string {
  let hash = 0x811c9dc5
  for (const character of text) hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 0x01000193) >>> 0
  return hash.toString(16).padStart(8, '0')
}
