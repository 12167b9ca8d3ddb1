/** Checks each hop of the path to a peer, and finds the first broken one. Pure. */

import { type Kernel, probePort, type Route } from '@cluster/net-state'
import { parseIp4 } from '@cluster/subnet'
import {
  findBlockingChain,
  findBridgeOutsideSubnet,
  findForwardingPath,
  formatNet4,
  net4Contains,
  parseNet4,
} from '@cluster/subnet/internal'
import { FlannelError } from '../errors.ts'
import { formatRoute } from '../kernel/kernel-reconciler.ts'
import type { PeerDecision } from '../peers/evaluate-lease.ts'
import { desiredKernelState, diffFirewallRules, type OverlaySnapshot } from './overlay.ts'

const hopChecks = {
  lease: (_: OverlaySnapshot, { lease }: AcceptedPeer): Finding =>
    fine(`${lease.subnetText} belongs to ${lease.publicIpText}`),
  bridge: checkBridge,
  link: checkLink,
  route: checkRoute,
  neighbour: checkNeighbour,
  forwarding: checkForwarding,
  firewall: checkFirewall,
  mtu: checkMtu,
  arrival: checkArrival,
  answer: checkAnswer,
  container: checkContainer,
}
const hopNames = Object.keys(hopChecks) as readonly PathCheckStepName[]

/** The names of the checks on the path to a peer, in the order in which a packet passes the checked objects. */
export type PathCheckStepName = keyof typeof hopChecks

/** The result of checking one hop on the path to a peer. */
export type PathCheckStep = {
  readonly name: PathCheckStepName
  /** `skipped`: the hop does not apply to this backend, or could not be checked. */
  readonly state: 'ok' | 'broken' | 'skipped'
  /** The observed state, and the expected one if they differ. */
  readonly found: string
  /** A remedy for the operator; set only for a broken hop. */
  readonly remedy?: string
}

/** The result of checking the path from this machine to a peer. */
export type PeerCheckReport = {
  /** `10.5.34.0/24` */
  readonly subnet: string
  readonly publicIp: string
  /** The result of every check on the path to the peer, in the order in which a packet travels. */
  readonly hops: readonly PathCheckStep[]
  /** The first broken hop; absent if the path looks intact from this machine. */
  readonly broken?: PathCheckStepName | undefined
}

type Finding = Pick<PathCheckStep, 'state' | 'found' | 'remedy'>

const fine = (found: string): Finding => ({ state: 'ok', found })
const broken = (found: string, remedy: string): Finding => ({ state: 'broken', found, remedy })
const skipped = (found: string): Finding => ({ state: 'skipped', found })

const comesBack = 'a running flanneld restores this within ten seconds; check that it runs, and its log'

/**
 * Runs `checkPeer`. If that passes, it sends packets to the peer and to the container that `peer` names, watches the
 * kernel's drop counters meanwhile, and reads the firewall rules of other programs.
 * @throws FlannelError `flannel/unknown-peer`, or an error of the kernel port
 */
export async function checkPeerAndPacketDrops(
  overlay: OverlaySnapshot,
  peer: string,
  kernel: Pick<Kernel, 'watchDrops' | 'probeTunnel' | 'filter'>,
  signal?: AbortSignal,
): Promise<PeerCheckReport> {
  const report = checkPeer(overlay, peer)
  const decision = findPeer(overlay.decisions, peer)
  if (report.broken !== undefined || decision.kind !== 'peer') return report
  const { backend, external } = overlay.local
  const send = (address: string) => kernel.probeTunnel(address, backend.mtu(external.mtu), signal)
  const [drops, ruleset, probe, answer] = await Promise.all([
    kernel.watchDrops(signal),
    kernel.filter.listRuleset(signal),
    backend.tunnel && send(decision.peer.gateway),
    isContainerAddress(peer, decision) ? send(peer) : undefined,
  ])
  return checkPeer({ ...overlay, drops, ruleset, probe, container: answer && { address: peer, probe: answer } }, peer)
}

/** The first address of a subnet belongs to the machine itself. */
function isContainerAddress(text: string, { lease }: PeerDecision): boolean {
  const [ip, subnet] = [parseIp4(text), lease.subnet.v4]
  return ip !== undefined && subnet !== undefined && ip !== subnet.ip && net4Contains(subnet, ip)
}

/**
 * Checks the local part of the path to a peer.
 * @param peer its subnet, an address in it, or its public address
 * @throws FlannelError `flannel/unknown-peer` if no lease matches
 */
export function checkPeer(overlay: OverlaySnapshot, peer: string): PeerCheckReport {
  const decision = findPeer(overlay.decisions, peer)
  const { subnetText: subnet, publicIpText: publicIp } = decision.lease
  const check = (name: PathCheckStepName): Finding => {
    if (decision.kind === 'peer') return hopChecks[name](overlay, decision)
    if (name !== 'lease') return skipped('that machine cannot be reached')
    return broken(decision.reason, 'check this lease in the store, and flanneld on that machine')
  }
  const hops = hopNames.map((name) => ({ name, ...check(name) }))
  return { subnet, publicIp, hops, broken: hops.find(({ state }) => state === 'broken')?.name }
}

function findPeer(decisions: readonly PeerDecision[], text: string): PeerDecision {
  const net = parseNet4(text)
  const ip = parseIp4(text)
  const matches = ({ lease }: PeerDecision): boolean => {
    if (lease.subnetText === text || lease.publicIpText === text || lease.key === text) return true
    const { v4 } = lease.subnet
    if (v4 === undefined) return false
    if (ip !== undefined) return net4Contains(v4, ip)
    return net !== undefined && net.length >= v4.length && net4Contains(v4, net.ip)
  }
  const found = decisions.find(matches)
  if (found !== undefined) return found
  const examples = decisions.slice(0, 5).map(({ lease }) => lease.subnetText)
  const choices = `name one of ${examples.join(', ')}, or its public address`
  const hint = decisions.length === 0 ? 'this machine is the only one of the network' : choices
  throw new FlannelError('flannel/unknown-peer', `no other machine has a lease for ${JSON.stringify(text)}`, { hint })
}

type AcceptedPeer = PeerDecision & { readonly kind: 'peer' }

function checkBridge({ local, observed }: OverlaySnapshot): Finding {
  if (!observed.links.some(({ kind }) => kind === 'bridge')) return skipped('there is no bridge')
  const problem = findBridgeOutsideSubnet(local.own, observed.addresses)
  return problem === undefined ? fine('no container engine needs to move') : broken(problem.message, problem.remedy)
}

function checkLink({ local, observed }: OverlaySnapshot, { peer }: AcceptedPeer): Finding {
  const { device } = local.external
  const below = observed.links.find((candidate) => candidate.name === device)
  if (below === undefined) return broken(`${device} is not there`, `bring ${device} back`)
  if (!below.up) return broken(`${device} is down`, `ip link set ${device} up`)
  const name = peer.direct ?? local.device
  if (name === undefined) return broken('the tunnel device is missing', comesBack)
  const link = observed.links.find((candidate) => candidate.name === name)
  if (link === undefined) return broken(`${name} is not there`, comesBack)
  if (!link.up) return broken(`${name} is down`, peer.direct === undefined ? comesBack : `ip link set ${name} up`)
  if (peer.direct === undefined && local.mac !== undefined && link.mac !== local.mac) {
    const found = `${name} has the address ${link.mac ?? '?'}, but the lease of this machine says ${local.mac}`
    return broken(found, comesBack)
  }
  return fine(`${name} is up`)
}

function checkRoute(overlay: OverlaySnapshot, { lease, peer }: AcceptedPeer): Finding {
  const net = lease.subnet.v4
  const wanted = desiredKernelState(overlay).routes.find((route) => covers(route, peer.subnet))
  const way = overlay.observed.routes.filter((route) => covers(route, peer.subnet)).sort(longestFirst)[0]
  if (wanted === undefined || net === undefined) return skipped('no route is needed')
  if (way === undefined) return broken(`no route to ${peer.subnet}; expected ${formatRoute(wanted)}`, comesBack)
  const isWanted =
    way.destination === wanted.destination && way.gateway === wanted.gateway && way.device === wanted.device
  const mismatch = `${formatRoute(way)}; expected ${formatRoute(wanted)}`
  if (way.type !== undefined) return broken(mismatch, `remove it: ip route delete ${formatRoute(way)}`)
  if (!isWanted) return broken(mismatch, comesBack)
  const longer = overlay.observed.routes.find((route) => {
    const inner = parseNet4(route.destination)
    return inner !== undefined && inner.length > net.length && net4Contains(net, inner.ip)
  })
  if (longer === undefined) return fine(formatRoute(way))
  const text = formatRoute(longer)
  return broken(`${text} takes packets for a part of ${peer.subnet}`, `ip route delete ${text}`)
}

function checkNeighbour({ local, observed }: OverlaySnapshot, { peer }: AcceptedPeer): Finding {
  if (local.backend.type !== 'vxlan' || peer.direct !== undefined)
    return skipped('the kernel finds the neighbour by itself')
  const found = observed.neighbours.find(({ device, ip }) => device === local.device && ip === peer.gateway)
  if (found?.mac === peer.mac) return fine(`${peer.gateway} is ${found?.mac ?? '?'}`)
  return broken(`${peer.gateway} is ${found?.mac ?? 'unknown'}, but its lease says ${peer.mac ?? 'nothing'}`, comesBack)
}

function checkForwarding({ local, observed }: OverlaySnapshot, { peer }: AcceptedPeer): Finding {
  if (local.backend.type === 'udp') return skipped('the udp tunnel has its own table')
  if (local.backend.type !== 'vxlan' || peer.direct !== undefined)
    return skipped('packets go to the machine without a tunnel')
  const found = observed.forwarding.filter(({ device, mac }) => device === local.device && mac === peer.mac)
  const remotes = found.map(({ remote }) => remote)
  if (remotes.length === 1 && remotes[0] === peer.publicIp) return fine(`${peer.mac ?? '?'} is at ${peer.publicIp}`)
  const at = remotes.length === 0 ? 'has no forwarding entry' : `is at ${remotes.join(' and ')}`
  return broken(`${peer.mac ?? '?'} ${at}, but its lease says ${peer.publicIp}`, comesBack)
}

function checkFirewall({ local, observed, filter, ruleset = '' }: OverlaySnapshot): Finding {
  const [first, ...others] = diffFirewallRules(filter)
  if (first !== undefined)
    return broken(`${first}${others.length === 0 ? '' : ` and ${others.length} more`}`, comesBack)
  const path = findForwardingPath({ network: local.network, subnet: local.own }, observed.routes)
  const blocking = path && findBlockingChain(path, ruleset)
  if (blocking !== undefined) return broken(blocking.message, blocking.remedy)
  return fine(`${filter.observed.lines.length} lines in ${filter.observed.mode}`)
}

function checkMtu({ local, observed }: OverlaySnapshot): Finding {
  const { backend, external, device } = local
  const linkMtu = observed.links.find(({ name }) => name === external.device)?.mtu
  if (linkMtu === undefined) return broken(`${external.device} is not there`, `bring ${external.device} back`)
  const wanted = backend.mtu(external.mtu)
  if (linkMtu < external.mtu) {
    return broken(
      `${external.device} has MTU ${linkMtu}, but had ${external.mtu} when flanneld started`,
      'restart flanneld, then the containers, or raise the MTU again',
    )
  }
  const link = device === undefined ? undefined : observed.links.find(({ name }) => name === device)
  if (link !== undefined && link.mtu !== wanted) {
    return broken(`${link.name} has ${link.mtu} bytes, wanted ${wanted}`, comesBack)
  }
  return fine(`${wanted} bytes over ${external.device} with ${linkMtu}`)
}

function checkArrival({ local, drops }: OverlaySnapshot): Finding {
  if (drops === undefined) return skipped('not watched')
  const { wrongChecksum, reversePath } = drops
  if (wrongChecksum > 0) {
    return broken(
      `${wrongChecksum} packets with a wrong checksum were dropped within a second`,
      `on the sending machines: ethtool -K ${local.device ?? local.external.device} tx-checksum-ip-generic off`,
    )
  }
  if (reversePath > 0) {
    return broken(
      `${reversePath} packets were dropped because they came over another link than the way back takes`,
      'set --iface to the link to the other machines, or run sysctl net.ipv4.conf.all.rp_filter=2',
    )
  }
  return fine('no packets were dropped within a second')
}

function checkAnswer(
  { local: { backend, external, network }, probe }: OverlaySnapshot,
  { peer }: AcceptedPeer,
): Finding {
  if (backend.tunnel === undefined) return skipped('there is no tunnel')
  const mtu = backend.mtu(external.mtu)
  switch (probe) {
    case undefined:
      return skipped('no packet was sent')
    case 'answered':
      return fine(`${peer.gateway} has answered a packet of ${mtu} bytes`)
    case 'only-small':
      return broken(
        `${peer.gateway} answers a small packet, but not one of ${mtu} bytes`,
        `lower the MTU of ${external.device} on all machines to that of the path between them`,
      )
    case 'silent':
      return broken(
        `${peer.gateway} does not answer`,
        `check that the overlay runs on ${peer.publicIp}. On both machines, open UDP port ${backend.tunnel.port} to the other, and for the probe, ICMP and UDP port ${probePort} to ${formatNet4(network)}`,
      )
  }
}

/** The peer answers for itself without forwarding, so only this hop passes its forward chains and its bridge. */
function checkContainer({ local, container }: OverlaySnapshot, { peer }: AcceptedPeer): Finding {
  if (container === undefined) return skipped("no packet was sent to a container; name a container's address for that")
  if (container.probe !== 'silent') return fine(`${container.address} has answered`)
  return broken(
    `${container.address} does not answer`,
    `if a container has that address, the firewall of ${peer.publicIp} likely does not forward to it; there, run: flanneld check ${local.external.publicIp}`,
  )
}

function covers(route: Route, subnet: string): boolean {
  const outer = parseNet4(route.destination)
  const inner = parseNet4(subnet)
  return outer !== undefined && inner !== undefined && outer.length <= inner.length && net4Contains(outer, inner.ip)
}

const longestFirst = (one: Route, other: Route): number =>
  (parseNet4(other.destination)?.length ?? 0) - (parseNet4(one.destination)?.length ?? 0) ||
  (one.metric ?? 0) - (other.metric ?? 0)
