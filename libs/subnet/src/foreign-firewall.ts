/**
 * Whether another program's firewall drops the connections from other machines to this machine's containers. In
 * nftables, a packet must pass every chain of a hook, so the overlay's own accept rules cannot override another table.
 * The input is the output of `nft list ruleset`, which includes the rules of iptables-nft.
 *
 * Only a certain drop is reported: a rule that this file does not understand counts as one that may accept.
 */
import { formatNet4, type Net4, net4Contains, nets4Overlap, parseNet4 } from './ip-net.ts'

/** A route of the main table. `destination` is a prefix: `10.5.34.0/24`. */
export type DeviceRoute = {
  readonly destination: string
  readonly device?: string | undefined
  readonly gateway?: string | undefined
}

/** The addresses and devices of a packet from another machine's container to one of this machine. */
export type ForwardingPath = {
  readonly network: Net4
  readonly subnet: Net4
  readonly inputDevices: readonly string[]
  readonly outputDevices: readonly string[]
}

/** A base chain that drops every new connection on the path. */
export type BlockingChain = {
  /** Family, table and name: `inet filter forward`. */
  readonly chain: string
  readonly message: string
  readonly remedy: string
}

/** The command that prints the rules for `findBlockingChain`, without counters and the elements of named sets. */
export const listRulesetCommand = ['nft', '--stateless', '--terse', 'list', 'ruleset'] as const

/** The routes in `/proc/net/route`. Its columns are device, destination, gateway, four others and the mask. */
export function parseRouteTable(text: string): readonly DeviceRoute[] {
  const address = (littleEndianHex: string): string =>
    (littleEndianHex.match(/../g) ?? [])
      .map((byte) => Number.parseInt(byte, 16))
      .reverse()
      .join('.')
  const rows = text.matchAll(/^(\S+)\t(\w{8})\t(\w{8})\t(?:\w+\t){4}(\w{8})/gm)
  return Array.from(rows, ([, device, net = '', via = '', mask = '']) => {
    const length = Number.parseInt(mask, 16).toString(2).replaceAll('0', '').length
    return { device, destination: `${address(net)}/${length}`, gateway: via === '00000000' ? undefined : address(via) }
  })
}

/** `undefined` if this machine forwards nothing, because it has no peer, or no bridge in its subnet. */
export function findForwardingPath(
  { network, subnet }: Pick<ForwardingPath, 'network' | 'subnet'>,
  routes: readonly DeviceRoute[],
): ForwardingPath | undefined {
  const [inputDevices, outputDevices] = [new Set<string>(), new Set<string>()]
  for (const { destination, device } of routes) {
    const net = parseNet4(destination)
    if (net === undefined || device === undefined) continue
    if (covers(subnet, net)) outputDevices.add(device)
    else if (covers(network, net)) inputDevices.add(device)
  }
  if (inputDevices.size === 0 || outputDevices.size === 0) return undefined
  return { network, subnet, inputDevices: [...inputDevices], outputDevices: [...outputDevices] }
}

/** The first chain of the forward hook that accepts no new TCP or UDP connection on the path. */
export function findBlockingChain(path: ForwardingPath, ruleset: string): BlockingChain | undefined {
  for (const [, table = '', body = ''] of ruleset.matchAll(/^table ((?:ip|inet) [\w.-]+) \{.*\n([\s\S]*?)^\}/gm)) {
    if (/^\tflags .*dormant/m.test(body)) continue
    const chains = parseChains(body)
    for (const [name, rules] of chains) {
      const policy = rules.flatMap((line) => /^type filter hook forward .*policy (\w+);/.exec(line)?.[1] ?? [])[0]
      if (policy === undefined) continue
      const outcome = evaluateChain(name, chains, path)
      if ((outcome === 'return' ? policy : outcome) === 'drop') return describeBlockingChain(`${table} ${name}`, path)
    }
  }
  return undefined
}

function describeBlockingChain(chain: string, { network, subnet }: ForwardingPath): BlockingChain {
  const net = formatNet4(network)
  // iptables refuses to list a table that has a rule which it cannot translate.
  const command =
    chain === 'ip filter FORWARD'
      ? `iptables -I FORWARD -s ${net} -j ACCEPT; iptables -I FORWARD -d ${net} -j ACCEPT`
      : `nft insert rule ${chain} ip saddr ${net} accept; nft insert rule ${chain} ip daddr ${net} accept`
  return {
    chain,
    message: `the firewall chain "${chain}" drops packets from other machines to the containers in ${formatNet4(subnet)}`,
    remedy: `allow forwarding from and to ${net} in the firewall's configuration. Until it is reloaded: ${command}`,
  }
}

type Chains = ReadonlyMap<string, readonly string[]>

/** The lines of each chain of a table. nft wraps long sets, and indents the continuation with spaces. */
const parseChains = (table: string): Chains =>
  new Map(
    Array.from(table.matchAll(/^\tchain (\S+) \{.*\n([\s\S]*?)^\t\}/gm), ([, name = '', body = '']) => [
      name,
      body
        .replace(/,\n\s+/g, ', ')
        .split('\n')
        .map((line) => line.replace(/\bcomment ".*"$/, '').trim()),
    ]),
  )

/** `accept`: some packets may be accepted. `return`: none is, and some may leave the chain. `drop`: all are dropped. */
type Outcome = 'accept' | 'return' | 'drop'

function evaluateChain(name: string, chains: Chains, path: ForwardingPath): Outcome {
  const rules = chains.get(name)
  if (rules === undefined) return 'accept'
  let mayReturn = false
  for (const rule of rules) {
    const { matches, action } = evaluateConditions(rule, path)
    const outcome = matches === 'none' ? undefined : evaluateAction(action, chains, path)
    if (outcome === 'accept') return outcome
    mayReturn ||= outcome === 'return'
    if (outcome !== undefined && matches === 'all') return mayReturn ? 'return' : 'drop'
  }
  return 'return'
}

/** `undefined` if the packet goes on to the next rule. */
function evaluateAction(action: string, chains: Chains, path: ForwardingPath): Outcome | undefined {
  const [, verb, target = ''] = /\b(jump|goto) (\S+)$/.exec(action) ?? []
  if (verb !== undefined) {
    const outcome = evaluateChain(target, chains, path)
    return verb === 'jump' && outcome === 'return' ? undefined : outcome
  }
  if (/\baccept$|\b(?:vmap|queue|jump|goto|NFQUEUE)\b/.test(action)) return 'accept'
  if (/\breturn$/.test(action)) return 'return'
  return dropStatement.test(action) ? 'drop' : undefined
}

const dropStatement = /^(?:drop|reject(?: with .*)?|xt target "?REJECT"?)$/
const verdictOnly = /^(?:accept|return|(?:jump|goto) \S+)$/

/** How many of the packets on the path a condition holds for. */
type Share = 'all' | 'some' | 'none'

const shareOf = <Item>(items: readonly Item[], holds: (item: Item) => boolean): Share =>
  items.every(holds) ? 'all' : items.some(holds) ? 'some' : 'none'

const covers = (outer: Net4, inner: Net4): boolean => outer.length <= inner.length && net4Contains(outer, inner.ip)

function addressShare(values: readonly string[], net: Net4): Share {
  const nets = values.map((value) => parseNet4(value.includes('/') ? value : `${value}/32`))
  if (nets.some((each) => each !== undefined && covers(each, net))) return 'all'
  return nets.some((each) => each === undefined || nets4Overlap(each, net)) ? 'some' : 'none'
}

const deviceShare = (values: readonly string[], devices: readonly string[]): Share =>
  shareOf(devices, (device) =>
    values.some((value) => (value.endsWith('*') ? device.startsWith(value.slice(0, -1)) : device === value)),
  )

const protocolShare = (values: readonly string[]): Share =>
  values.every((value) => value.includes('icmp')) ? 'none' : 'some'

const selectors: Readonly<Record<string, (values: readonly string[], path: ForwardingPath) => Share>> = {
  'ct state': (values) => shareOf(['new'], (state) => values.includes(state)),
  'ct status': (values) => (values.every((value) => value === 'dnat') ? 'none' : 'some'),
  'ip saddr': (values, { network }) => addressShare(values, network),
  'ip daddr': (values, { subnet }) => addressShare(values, subnet),
  'ip protocol': protocolShare,
  'meta l4proto': protocolShare,
  'meta nfproto': (values) => shareOf(['ipv4'], (family) => values.includes(family)),
  iif: (values, { inputDevices }) => deviceShare(values, inputDevices),
  iifname: (values, { inputDevices }) => deviceShare(values, inputDevices),
  oif: (values, { outputDevices }) => deviceShare(values, outputDevices),
  oifname: (values, { outputDevices }) => deviceShare(values, outputDevices),
}

/** A selector with a literal value or set. Named sets, masks, concatenations and verdict maps do not match. */
const condition = new RegExp(
  String.raw`^(${Object.keys(selectors).join('|')}) (!= )?(?!vmap )(\{[^}]*\}|"[^"]*"|\w[\w.,/-]*) (?![/|&])`,
)
const negated: Readonly<Record<Share, Share>> = { all: 'none', some: 'some', none: 'all' }

/** Reads the conditions at the start of a rule. `action` is the rest, which may begin with unknown conditions. */
function evaluateConditions(rule: string, path: ForwardingPath): { readonly matches: Share; readonly action: string } {
  let action = rule.replace(/\b(?:counter|log(?: prefix "[^"]*")?(?: level \w+)?) /g, '')
  const isForOtherPackets = /^(?:ip6|icmp|icmpv6) |^ct state vmap \{(?!.*\bnew\b)/
  const shares: Share[] = []
  for (let found = condition.exec(action); found !== null; found = condition.exec(action)) {
    const [text, selector = '', not, value = ''] = found
    const share = selectors[selector]?.(value.match(/[^\s{},"]+/g) ?? [], path) ?? 'some'
    shares.push(not === undefined ? share : negated[share])
    action = action.slice(text.length)
  }
  if (isForOtherPackets.test(action) || shares.includes('none')) return { matches: 'none', action }
  const isUnderstood = verdictOnly.test(action) || dropStatement.test(action)
  return { matches: isUnderstood && !shares.includes('some') ? 'all' : 'some', action }
}
