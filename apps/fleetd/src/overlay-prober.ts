/**
 * Probes a few peers of the overlay now and then, whether fleetd or a flanneld runs it. The peers come from the kernel's
 * routes, so a working vxlan overlay costs no request to the store. A probe ends at the peer itself, and passes no
 * forward chain, so each machine also reads its own firewall.
 */
import { createKeyspace, unreachedSubnetsMax } from '@cluster/fleet'
import type { MachineOverlay } from '@cluster/fleet-api'
import type { Kv } from '@cluster/kv'
import type { TunnelProbe } from '@cluster/net-state'
import type { Clock, Random } from '@cluster/prelude'
import { type Net4, parseNetworkConfig } from '@cluster/subnet'
import {
  defaultNetworkPrefix,
  defaultSubnetFile,
  findBlockingChain,
  findForwardingPath,
  formatNet4,
  parseBackendOptions,
  parseRouteTable,
  parseSubnetEnv,
  readLeaseOwner,
} from '@cluster/subnet/internal'

export type OverlayProberOptions = {
  readonly kv: Pick<Kv, 'get' | 'range'>
  readonly fleetPrefix: string
  /** The text of a file; `''` if it cannot be read. */
  readonly read: (path: string) => Promise<string>
  readonly probe: (address: string, mtu: number) => Promise<TunnelProbe>
  readonly listRuleset: () => Promise<string>
  readonly onChange: (overlay: MachineOverlay | undefined) => void
  readonly clock: Clock
  readonly random: Random
}

type Routes = ReturnType<typeof parseRouteTable>
type Unreached = MachineOverlay['unreached'][number]

const probesPerRound = 3
const roundEveryMs = 20_000
/** A peer counts as unreached when two probes have failed, because one that has just joined has no route back yet. */
const confirmAfterMs = 3000
/** Reading the firewall starts a process, so a healthy machine does it only in every second round. */
const firewallEveryMs = 1.5 * roundEveryMs
/** When docker starts, it drops forwarded packets until the overlay has added its rules, within five seconds. */
const confirmFirewallAfterMs = 7000

/** Runs until the signal fires. A round in which the store fails changes nothing. */
export async function probeOverlay(options: OverlayProberOptions, signal: AbortSignal): Promise<void> {
  const { read, probe, listRuleset, onChange, clock, random } = options
  let published: MachineOverlay | undefined
  let position = Math.floor(random.next() * 2 ** 16)
  let firewallDueMs = clock.monotonicMs()

  async function examineFirewall(network: Net4, subnet: Net4, routes: Routes): Promise<string | undefined> {
    const path = findForwardingPath({ network, subnet }, routes)
    if (path === undefined || clock.monotonicMs() < firewallDueMs) return undefined
    const look = async () => findBlockingChain(path, await listRuleset())?.chain
    if ((await look()) === undefined) {
      firewallDueMs = clock.monotonicMs() + firewallEveryMs
      return undefined
    }
    await clock.sleep(confirmFirewallAfterMs, signal)
    return look()
  }

  async function examine(subnet: string, mtu: number): Promise<readonly Unreached[]> {
    const [address = ''] = subnet.split('/')
    if ((await probe(address, mtu)) === 'answered' || (await isOwnerDown(options, subnet, signal))) return []
    await clock.sleep(confirmAfterMs, signal)
    const result = await probe(address, mtu)
    if (result === 'answered') return []
    return [{ subnet, port: await readTunnelPort(options, signal), size: result === 'silent' ? 'any' : 'full' }]
  }

  async function round(): Promise<MachineOverlay | undefined> {
    const file = parseSubnetEnv(await read(defaultSubnetFile))
    if (!file.ok || file.value.subnet === undefined) return undefined
    const subnet = formatNet4(file.value.subnet)
    const routes = parseRouteTable(await read('/proc/net/route'))
    const peers = (await listPeers(options, routes, signal)).filter((peer) => peer !== subnet)
    const next =
      peers.length === 0 ? [] : Array.from({ length: probesPerRound }, () => peers[position++ % peers.length] ?? '')
    const failing = (published?.unreached ?? []).map((each) => each.subnet).filter((each) => peers.includes(each))
    const [found, blockingChain] = await Promise.all([
      Promise.all(Array.from(new Set([...failing, ...next]), (peer) => examine(peer, file.value.mtu))),
      file.value.network && examineFirewall(file.value.network, file.value.subnet, routes),
    ])
    return { subnet, unreached: found.flat().slice(0, unreachedSubnetsMax), blockingChain }
  }

  while (!signal.aborted) {
    const found = await round().catch(() => published)
    if (signal.aborted) return
    if (JSON.stringify(found) !== JSON.stringify(published)) onChange(found)
    published = found
    await clock.sleep(roundEveryMs, signal)
  }
}

/** The subnets behind the tunnel. The udp backend has one route for all, so its peers come from the store. */
async function listPeers(
  { kv }: OverlayProberOptions,
  routes: Routes,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (routes.some(({ device }) => device === 'flannel0')) {
    const { entries } = await kv.range(`${defaultNetworkPrefix}/subnets`, signal)
    return entries.flatMap(({ key }) => /\/([\d.]+)-(\d+)$/.exec(key)?.slice(1).join('/') ?? [])
  }
  return routes.flatMap(({ device = '', gateway, destination }) =>
    /^flannel\.\d+$/.test(device) && gateway !== undefined ? destination : [],
  )
}

/** The lease of a dead agent lasts for a day, in which a thousand machines would each publish that it is silent. */
async function isOwnerDown({ kv, fleetPrefix }: OverlayProberOptions, subnet: string, signal: AbortSignal) {
  const lease = await kv.get(`${defaultNetworkPrefix}/subnets/${subnet.replace('/', '-')}`, signal)
  const owner = lease && readLeaseOwner(lease.value)
  return owner !== undefined && (await kv.get(createKeyspace(fleetPrefix).machine(owner), signal)) === undefined
}

async function readTunnelPort({ kv }: OverlayProberOptions, signal: AbortSignal): Promise<number> {
  const parsed = parseNetworkConfig((await kv.get(`${defaultNetworkPrefix}/config`, signal))?.value ?? '')
  const backend = parsed.ok ? parseBackendOptions(parsed.value.config) : undefined
  return (backend?.ok && 'port' in backend.value && backend.value.port) || 8472
}
