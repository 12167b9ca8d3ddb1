/** Clusters to measure with: 40% plain units, 30% Conflicts with globs, 20% metadata, 10% chains of MachineOf. */
import { type ClusterState, fleetRankOnly, type Machine, type Unit, unitFromData } from '@cluster/scheduler'

/** Builds a deterministic cluster of the given size, with no unit placed. */
export function mixedCluster(machineCount: number, unitCount: number): ClusterState {
  const machines = Array.from({ length: machineCount }, (_, index): Machine => {
    const disk = index % 3 === 0 ? 'ssd' : 'hdd'
    return { id: `m${String(index).padStart(6, '0')}`, metadata: { disk, zone: `z${index % 4}` } }
  })
  // Each group of conflicting instances has one instance per ten machines.
  const groups = Math.max(1, Math.round((unitCount * 0.3) / (machineCount / 10)))
  return { machines, units: Array.from({ length: unitCount }, (_, index) => mixedUnit(index, groups)) }
}

function mixedUnit(index: number, groups: number): Unit {
  const turn = index % 10
  const round = Math.floor(index / 10)
  if (turn < 4) return unit(`plain-${index}.service`)
  if (turn < 7) {
    const group = round % groups
    return unit(`web-${group}@${index}.service`, { conflicts: [`web-${group}@*.service`] })
  }
  if (turn === 7) return unit(`disk-${index}.service`, { metadata: new Map([['disk', ['ssd']]]) })
  if (turn === 8) return unit(`zone-${index}.service`, { metadata: new Map([['zone', ['z1', 'z2']]]) })
  const [chain, link] = [Math.floor(round / 4), round % 4]
  return unit(`chain-${chain}-${link}.service`, { machineOf: link === 0 ? [] : [`chain-${chain}-${link - 1}.service`] })
}

const unit = (name: string, requirements: Partial<Unit['requirements']> = {}): Unit => ({
  name,
  hash: '8385c9176f09a5ee3bbb88d45c6fc3f0b69d1f52',
  targetState: 'launched',
  requirements: { machineOf: [], conflicts: [], replaces: [], metadata: new Map(), global: false, ...requirements },
})

/** A cluster in which every unit needs memory and has `Spread=`. */
export type ResourceShape = {
  readonly title: string
  /** Instances per template. */
  readonly groupSize: number
  readonly spread: 'machine' | 'zone' | 'rack'
  /** What all units need, as a share of what all machines have. */
  readonly demand: number
  /** Machines have one of four sizes, one zone is small, and each template has a size of its own and needs CPU too. */
  readonly isMixed: boolean
  /** With it, each template also has one of ten priorities, and CPU must fit. */
  readonly maxPer?: Readonly<Record<string, number>>
}

export const resourceShapes: readonly ResourceShape[] = [
  { title: 'groups of 100, by zone', groupSize: 100, spread: 'zone', demand: 0.5, isMixed: false },
  { title: 'groups of 3, by machine', groupSize: 3, spread: 'machine', demand: 0.5, isMixed: false },
  { title: 'groups of 3, by zone, mixed sizes', groupSize: 3, spread: 'zone', demand: 0.5, isMixed: true },
  { title: 'groups of 100, by rack, mixed sizes', groupSize: 100, spread: 'rack', demand: 0.7, isMixed: true },
  { title: 'one group, by machine', groupSize: 1e9, spread: 'machine', demand: 0.5, isMixed: false },
  { title: 'one group, by zone, mixed sizes', groupSize: 1e9, spread: 'zone', demand: 0.9, isMixed: true },
  { title: 'groups of 10, by zone, mixed sizes, 110% full', groupSize: 10, spread: 'zone', demand: 1.1, isMixed: true },
]

/** There are 50 racks to 1,000 machines. */
export const queueShapes: readonly ResourceShape[] = [
  {
    title: 'groups of 3, one per rack',
    groupSize: 3,
    spread: 'machine',
    maxPer: { rack: 1 },
    demand: 0.5,
    isMixed: true,
  },
  {
    title: 'groups of 50, one per rack',
    groupSize: 50,
    spread: 'machine',
    maxPer: { rack: 1 },
    demand: 0.5,
    isMixed: true,
  },
  {
    title: 'groups of 30, by zone, one per rack',
    groupSize: 30,
    spread: 'zone',
    maxPer: { rack: 1 },
    demand: 0.5,
    isMixed: true,
  },
  {
    title: 'one group, 150 per rack, 8 per machine',
    groupSize: 1e9,
    spread: 'machine',
    maxPer: { rack: 150, machine: 8 },
    demand: 0.5,
    isMixed: false,
  },
  {
    title: 'groups of 10, one per rack, 110% full',
    groupSize: 10,
    spread: 'machine',
    maxPer: { rack: 1 },
    demand: 1.1,
    isMixed: true,
  },
]

/** Builds a deterministic cluster of the given size and shape, with no unit placed. */
export function resourceCluster(machineCount: number, unitCount: number, shape: ResourceShape): ClusterState {
  const { groupSize, spread, demand, isMixed, maxPer } = shape
  const machines = Array.from({ length: machineCount }, (_, index): Machine => {
    const size = isMixed ? 2 ** (((index * 7) % 11) % 4) : 2
    const zone = isMixed && index % 10 === 0 ? 3 : index % 3
    const metadata = { zone: `z${zone}`, rack: `r${Math.floor(index / 20)}` }
    return { id: `m${String(index).padStart(6, '0')}`, metadata, capacity: { memory: size * 2 ** 33, cpu: size * 400 } }
  })
  const memory = machines.reduce((sum, { capacity }) => sum + (capacity?.['memory'] ?? 0), 0)
  const meanMegabytes = (memory * demand) / unitCount / 2 ** 20
  const units = Array.from({ length: unitCount }, (_, index) => {
    const group = Math.floor(index / groupSize)
    const size = isMixed && groupSize < unitCount ? 0.1 + ((group * 7919) % 1800) / 1000 : 1
    const needs = { memory: Math.ceil(size * meanMegabytes) * 2 ** 20, ...(isMixed && { cpu: 10 * (1 + (group % 9)) }) }
    return unitFromData(`app-${group}@${index}.service`, {
      needs,
      spread,
      ...(maxPer && { maxPer, priority: (group * 7) % 10 }),
    })
  })
  return { machines, units, rankOnly: maxPer === undefined ? fleetRankOnly : [] }
}
