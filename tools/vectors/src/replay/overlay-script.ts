/** Plays the phases of a recorded overlay with our flanneld, and tells where each one differs. */
import { writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import {
  type HostNumber,
  hostNumbers,
  type OverlayHost,
  type OverlayLab,
  openOverlayLab,
  type StoreProgram,
} from '@cluster/lab/overlay'
import { describeError } from '@cluster/prelude'
import { differences } from '../differences.ts'
import { objectIn, objectsIn, type RecordedCase, textIn } from '../recorded-cases.ts'
import type { Difference } from '../vector-set.ts'
import {
  type KernelFacts,
  normalizeKernelState,
  normalizeLeases,
  type OverlayFacts,
  type RawKernelState,
  recordedFacts,
  withPlaceholders,
} from './overlay-facts.ts'

export type OverlayPrograms = { readonly flanneld: string; readonly kvd: string }

/** The differences found in each phase, by phase name. */
export type DifferencesByPhase = ReadonlyMap<string, readonly Difference[]>

const prefix = '/coreos.com/network'
const device = /^flannel/
/** How long a change may take to show. The recordings allow two seconds, but a busy host needs longer. */
const settleLimitMs = 60_000
/** MAC of the peers that exist only as keys. */
const syntheticMac = '02:00:0a:4e:00:28'

/** Replays one recorded file on `store` (default: kvd). Stops if a phase throws, because later phases build on it. */
export async function playOverlay(
  script: RecordedCase,
  programs: OverlayPrograms,
  store?: StoreProgram,
): Promise<DifferencesByPhase> {
  const phases = objectsIn(script, 'phases')
  const played = new Map<string, readonly Difference[]>()
  const hosts = hostNumbers.filter((number) =>
    phases.some((phase) => objectIn(phase, 'subnet_env')[String(number)] !== undefined),
  )
  await using lab = await openOverlayLab({ hosts, programs, store })
  await lab.store.put(`${prefix}/config`, JSON.stringify(script['config']))
  const stage: Stage = { lab, hosts, started: new Map(), argv: argumentsOf(script) }
  for (const phase of phases) {
    const name = textIn(phase, 'name')
    try {
      played.set(name, await playPhase(stage, phase, phases))
    } catch (error) {
      played.set(name, [{ at: 'the phase itself', expected: 'plays', actual: describeError(error).join('; ') }])
      break
    }
  }
  return played
}

type Stage = {
  readonly lab: OverlayLab
  readonly hosts: readonly HostNumber[]
  /** The subnet and MAC of each started host, which are replaced by placeholders. */
  readonly started: Map<HostNumber, { readonly subnet: string; readonly mac: string | undefined }>
  readonly argv: readonly string[]
}

const argumentsOf = (script: RecordedCase): readonly string[] => {
  const { arguments: argv } = script
  return Array.isArray(argv) ? argv.map(String) : []
}

async function playPhase(
  stage: Stage,
  phase: RecordedCase,
  phases: readonly RecordedCase[],
): Promise<readonly Difference[]> {
  const found = [...(await act(stage, phase))]
  const wanted = wantedFacts(phase, phases)
  found.push(...(await settled(async () => differences(wanted, await look(stage, wanted)))))
  // Pings are retried too: the udp backend keeps its peers in the daemon, so kernel state does not show it is ready.
  for (const [index, recorded] of objectsIn(phase, 'pings').entries()) {
    const compare = async () =>
      differences(pingWanted(recorded), await pingSeen(stage.lab, recorded), `pings[${index}]`)
    found.push(...(await settled(compare)))
  }
  return found
}

/** Compares until nothing differs, or the time is over. */
async function settled(compare: () => Promise<readonly Difference[]>): Promise<readonly Difference[]> {
  const deadlineMs = performance.now() + settleLimitMs
  for (;;) {
    const differing = await compare()
    if (differing.length === 0 || performance.now() > deadlineMs) return differing
    await delay(50)
  }
}

/**
 * The expected state. When its own lease is deleted, the original exits; ours recreates the lease at once and continues
 * (docs/rules/flannel.md §5), so the state is unchanged.
 */
function wantedFacts(phase: RecordedCase, phases: readonly RecordedCase[]): OverlayFacts {
  if (textIn(phase, 'name') !== 'own lease deleted') return recordedFacts(phase)
  const before = phases.find((one) => textIn(one, 'name') === 'synthetic peer gone')
  return recordedFacts(before ?? phase)
}

/** Performs the action that starts a phase, and returns any differences in exit status. */
async function act(stage: Stage, phase: RecordedCase): Promise<readonly Difference[]> {
  const { lab } = stage
  switch (textIn(phase, 'name')) {
    case 'alone':
      await start(stage, 1)
      return []
    case 'peer joins':
      await start(stage, 2)
      return []
    case 'all joined':
      await Promise.all(stage.hosts.filter((number) => number > 2).map((number) => start(stage, number)))
      return []
    case 'lease deleted':
      await lab.host(3).stop('SIGKILL')
      await lab.store.remove(keyOf(lab.host(3)))
      return []
    case 'lease expired': {
      await lab.host(4).stop('SIGKILL')
      const [own] = (await lab.store.list(`${prefix}/subnets`)).filter(({ key }) => key === keyOf(lab.host(4)))
      await lab.store.put(keyOf(lab.host(4)), own?.value ?? '', 2)
      return []
    }
    case 'daemon stopped':
      return differences(0, await lab.host(1).stop(), 'exit status')
    case 'daemon restarted':
      await start(stage, 1)
      return []
    case 'peer VTEP MAC changed': {
      const code = await lab.host(2).stop()
      await lab.host(2).network.ip(['link del flannel.1'])
      await start(stage, 2)
      return differences(0, code, 'exit status')
    }
    case 'own lease deleted':
      await removeSynthetic(lab, [])
      await lab.store.remove(keyOf(lab.host(1)))
      return []
    default:
      return synthesize(lab, phase)
  }
}

/** Writes the leases of the phase's synthetic peers, which exist only as keys, and deletes those of other phases. */
async function synthesize(lab: OverlayLab, phase: RecordedCase): Promise<readonly Difference[]> {
  const wanted = objectsIn(phase, 'etcd').filter((one) => isSynthetic(textIn(one, 'key')))
  await removeSynthetic(
    lab,
    wanted.map((one) => textIn(one, 'key')),
  )
  for (const one of wanted) {
    await lab.store.put(textIn(one, 'key'), textIn(one, 'value').replaceAll('<vtepmac40>', syntheticMac), 600)
  }
  return []
}

async function removeSynthetic(lab: OverlayLab, except: readonly string[]): Promise<void> {
  for (const { key } of await lab.store.list(`${prefix}/subnets`)) {
    if (isSynthetic(key) && !except.includes(key)) await lab.store.remove(key)
  }
}

const isSynthetic = (key: string): boolean => /\/10\.5\.24\d\.0-24$/.test(key)
const keyOf = (host: OverlayHost): string =>
  `${prefix}/subnets/${host.variable('FLANNEL_SUBNET').replace(/\.\d+\/(\d+)$/, '.0-$1')}`

/**
 * Starts a daemon with a preset subnet file, whose subnet is far from those of the synthetic peers. Subnet selection is
 * tested by the set flannel-allocator.
 */
async function start({ lab, argv, started }: Stage, number: HostNumber): Promise<void> {
  const host = lab.host(number)
  const subnet = `10.5.${number * 10 + 1}`
  if (!started.has(number)) {
    const lines = [
      'FLANNEL_NETWORK=10.5.0.0/16',
      `FLANNEL_SUBNET=${subnet}.1/24`,
      'FLANNEL_MTU=1450',
      'FLANNEL_IPMASQ=true',
    ]
    writeFileSync(host.subnetFile, `${lines.join('\n')}\n`)
  }
  await host.start(argv)
  const [link] = (await host.look(['ip', '-json', 'link'])).filter(({ ifname }) => device.test(String(ifname)))
  const mac = link?.['link_type'] === 'ether' ? String(link['address']) : undefined
  started.set(number, { subnet, mac })
}

const placeholders = ({ started }: Stage): ReadonlyMap<string, string> =>
  new Map([
    [syntheticMac, '<vtepmac40>'],
    ...[...started].flatMap(([number, { subnet, mac }]) => [
      [`${subnet}.`, `10.5.<${number}>.`] as const,
      ...(mac === undefined ? [] : [[mac, `<vtepmac${number}>`] as const]),
    ]),
  ])

/** Reads the current values of everything that the phase records. */
async function look(stage: Stage, wanted: OverlayFacts): Promise<OverlayFacts> {
  const { lab, hosts } = stage
  const names = placeholders(stage)
  const numbers = hosts.filter((number) => wanted.hosts[String(number)] !== undefined)
  const [keys, kernels] = await Promise.all([
    lab.store.list(`${prefix}/subnets`),
    Promise.all(numbers.map(async (number) => [String(number), await lookAtKernel(lab.host(number), names)] as const)),
  ])
  const files = hosts.flatMap((number) =>
    wanted.files[String(number)] === undefined ? [] : [[String(number), lab.host(number).subnetEnv()] as const],
  )
  return {
    keys: withPlaceholders(normalizeLeases(keys), names),
    files: withPlaceholders(Object.fromEntries(files), names),
    hosts: Object.fromEntries(kernels),
  }
}

async function lookAtKernel(host: OverlayHost, names: ReadonlyMap<string, string>): Promise<KernelFacts> {
  const [links, routes, neighbours, forwarding] = await Promise.all([
    host.look(['ip', '-json', '-details', 'addr']),
    host.look(['ip', '-json', 'route']),
    host.look(['ip', '-json', 'neigh', 'show', 'nud', 'permanent']),
    host.look(['bridge', '-json', 'fdb']),
  ])
  const isOurs = ({ ifname, dev }: RecordedCase): boolean => device.test(String(ifname ?? dev))
  const seen: RawKernelState = {
    links: links.filter(isOurs),
    routes,
    neighbours: neighbours.filter(isOurs),
    forwarding: forwarding.filter(isOurs),
  }
  // Insert the placeholders before sorting, so that the order matches the recordings.
  return normalizeKernelState(withPlaceholders(seen, names))
}

const pingWanted = ({ ok, ttl }: RecordedCase): unknown => ({ ok: ok === true, ttl })

async function pingSeen(lab: OverlayLab, recorded: RecordedCase): Promise<unknown> {
  const [from, to] = [containerOf(lab, recorded, 'from'), containerOf(lab, recorded, 'to')]
  const ipLength = typeof recorded['ip_length'] === 'number' ? recorded['ip_length'] : undefined
  const answer = await from.ping(to.containerAddress(), { ipLength })
  return { ok: answer.ok, ttl: answer.ok ? answer.ttl : undefined }
}

function containerOf(lab: OverlayLab, recorded: RecordedCase, field: string): OverlayHost {
  const number = Number(/^container (\d)$/.exec(textIn(recorded, field))?.[1])
  const known = hostNumbers.find((one) => one === number)
  if (known === undefined) throw new Error(`a ping goes between containers, not ${textIn(recorded, field)}`)
  return lab.host(known)
}
