/** Finds out how much memory and CPU the units of this machine may need in all. */
import { readFile } from 'node:fs/promises'
import { availableParallelism, cpus, totalmem } from 'node:os'
import { posix } from 'node:path'
import type { FleetdConfig } from './config.ts'

/** What is read of the host. */
type HostResources = {
  readonly memoryBytes: number
  readonly cores: number
  /** The text of a file; `''` if it cannot be read. */
  readonly read: (path: string) => Promise<string>
}

type LimitReader = (read: (file: string) => Promise<string>) => Promise<number>

const readMemoryLimit: LimitReader = async (read) =>
  Number((await read('memory.max')) || (await read('memory.limit_in_bytes')))

const mebibyte = 2 ** 20

const thisHost = (): HostResources => ({
  memoryBytes: totalmem(),
  // `availableParallelism` obeys the limits of fleetd's own service, which are not those of the machine.
  cores: cpus().length || availableParallelism(),
  read: (path) => readFile(path, 'utf8').catch(() => ''),
})

/** The memory less `reserve_memory`, and the cores, within the limits of cgroups. `resources` replaces and adds amounts. */
export async function readCapacity(
  { reserveMemory, resources, unitManager }: Pick<FleetdConfig, 'reserveMemory' | 'resources' | 'unitManager'>,
  host: HostResources = thisHost(),
): Promise<Readonly<Record<string, number>>> {
  const memberships = await host.read('/proc/self/cgroup')
  /** The lowest limit in the cgroups that hold the units, in both versions of the hierarchy. */
  const lowest = async (controller: string, limitIn: LimitReader, counts = (_directory: string) => true) => {
    const directories = cgroupDirectories(memberships, controller, unitManager).filter(counts)
    const limits = await Promise.all(directories.map((path) => limitIn((file) => host.read(`${path}/${file}`))))
    return Math.min(...limits.filter((limit) => limit > 0))
  }
  const [memoryLimit, sliceLimit, quota, pinned] = await Promise.all([
    lowest('memory', readMemoryLimit, (directory) => !directory.endsWith('/system.slice')),
    lowest('memory', readMemoryLimit),
    lowest('cpu', async (read) => {
      const text = (await read('cpu.max')) || `${await read('cpu.cfs_quota_us')} ${await read('cpu.cfs_period_us')}`
      const [timeUs, periodUs] = text.split(/\s+/)
      return Number(timeUs) / Number(periodUs)
    }),
    lowest('cpuset', async (read) => countCpus((await read('cpuset.cpus.effective')) || (await read('cpuset.cpus')))),
  ])
  const total = Math.min(host.memoryBytes, memoryLimit)
  const reserved = 'percent' in reserveMemory ? (total * reserveMemory.percent) / 100 : reserveMemory.bytes
  // What the limit of system.slice leaves to the daemons is part of the reserve.
  const memory = Math.max(0, Math.floor(Math.min(total - reserved, sliceLimit) / mebibyte) * mebibyte)
  return { memory, cpu: Math.round(100 * Math.min(host.cores, quota, pinned)), ...resources }
}

/** The directories of this process's cgroup and of its ancestors. In a container, the top one has the container's limits. */
function cgroupDirectories(memberships: string, controller: string, unitManager: FleetdConfig['unitManager']) {
  return memberships.split('\n').flatMap((line) => {
    const [, controllers, own] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? []
    if (own === undefined || (controllers !== '' && !controllers?.split(',').includes(controller))) return []
    const names = own.split('/').filter((name) => name !== '')
    // systemd runs units in system.slice, so the limits of fleetd's own service and slice do not apply to them.
    if (unitManager === 'systemd' && own.endsWith('.service')) names.splice(-2, 2, 'system.slice')
    const root = controllers === '' ? '/sys/fs/cgroup' : `/sys/fs/cgroup/${controller}`
    return Array.from({ length: names.length + 1 }, (_, depth) => posix.join(root, ...names.slice(0, depth)))
  })
}

/** Counts a list such as `0-3,8`. */
const countCpus = (list: string): number =>
  Array.from(list.matchAll(/(\d+)(?:-(\d+))?/g)).reduce(
    (count, [, first, last = first]) => count + Number(last) - Number(first) + 1,
    0,
  )
