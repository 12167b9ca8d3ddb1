/**
 * Probes a few peers of the overlay now and then, whether fleetd or a flanneld runs it. The peers come from the kernel's
 * routes, so a working vxlan overlay costs no request to the store.
 */
import { createKeyspace, unreachedSubnetsMax } from '@cluster/fleet'
import type { MachineOverlay } from '@cluster/fleet-api'
import type { Kv } from '@cluster/kv'
import type { TunnelProbe } from '@cluster/net-state'
import type { Clock, Random } from '@cluster/prelude'
import { parseNetworkConfig } from '@cluster/subnet'
import {
  defaultNetworkPrefix,
  defaultSubnetFile,
  formatNet4,
  parseBackendOptions,
  parseSubnetEnv,
  readLeaseOwner,
} from '@cluster/subnet/internal'

export type OverlayProberOptions = {
  readonly kv: Pick<Kv, 'get' | 'range'>
  readonly fleetPrefix: string
  /** The text of a file; `''` if it cannot be read. */
  readonly read: (path: string) => Promise<string>
  readonly probe: (address: string, mtu: number) => Promise<TunnelProbe>
  readonly onChange: (overlay: MachineOverlay | undefined) => void
  readonly clock: Clock
  readonly random: Random
}

type Unreached = MachineOverlay['unreached'][number]

const probesPerRound = 3
const roundEveryMs = 20_000
/** A peer counts as unreached when two probes have failed, because one that has just joined has no route back yet. */
const confirmAfterMs = 3000

/** Runs until the signal fires. A round in which the store fails changes nothing. */
export async function probeOverlay(options: OverlayProberOptions, signal: AbortSignal): Promise<void> {
  const { read, probe, onChange, clock, random } = options
  let published: MachineOverlay | undefined
  let position = Math.floor(random.next() * 2 ** 16)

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
    const peers = (await listPeers(options, signal)).filter((peer) => peer !== subnet)
    const next =
      peers.length === 0 ? [] : Array.from({ length: probesPerRound }, () => peers[position++ % peers.length] ?? '')
    const failing = (published?.unreached ?? []).map((each) => each.subnet).filter((each) => peers.includes(each))
    const found = await Promise.all(Array.from(new Set([...failing, ...next]), (peer) => examine(peer, file.value.mtu)))
    return { subnet, unreached: found.flat().slice(0, unreachedSubnetsMax) }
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
async function listPeers({ read, kv }: OverlayProberOptions, signal: AbortSignal): Promise<readonly string[]> {
  const routes = await read('/proc/net/route')
  if (/^flannel0\t/m.test(routes)) {
    const { entries } = await kv.range(`${defaultNetworkPrefix}/subnets`, signal)
    return entries.flatMap(({ key }) => /\/([\d.]+)-(\d+)$/.exec(key)?.slice(1).join('/') ?? [])
  }
  // The columns are device, destination, gateway, four others and the mask. Addresses are little-endian hex.
  return Array.from(
    routes.matchAll(/^flannel\.\d+\t(\w{8})\t(?!0{8})(?:\w+\t){5}(\w{8})/gm),
    ([, net = '', mask = '']) => {
      const length = Number.parseInt(mask, 16).toString(2).replaceAll('0', '').length
      return `${Buffer.from(net, 'hex').reverse().join('.')}/${length}`
    },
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
