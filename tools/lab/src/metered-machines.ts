/**
 * Stock machines for benchmarks. Each has a block device and a cgroup of version 2, so the host can read what the
 * machine has used without running anything in it.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { ensureDirectory } from '@cluster/fs'
import { assert } from '@cluster/prelude'
import { groupFolders, hostCgroups, processesOf } from './cgroups.ts'
import { runOrThrow } from './command.ts'
import { storageBind } from './containers/engine.ts'
import { LabError } from './errors.ts'
import { bringUp, type Lab, takeDown } from './lab.ts'
import { machineGroup, requireInitPid } from './machine.ts'
import { readMounts } from './mounts.ts'
import { type LabNames, machineIdentities } from './names.ts'
import { type PlainOptions, stockMachine } from './plain-machines.ts'
import type { Progress } from './progress.ts'
import { programs } from './repository.ts'
import { checkRequirements } from './requirements.ts'
import { ensureRootfs } from './root.ts'
import { describeNetwork } from './shapes.ts'
import type { MachineState } from './state.ts'

export type MeteredOptions = Pick<PlainOptions, 'machines' | 'environment' | 'downloads'> & {
  /** The folder whose file system holds the machines' disks. */
  readonly imageFolder: string
}

/** Totals since the machine's boot; for the disk, since it was made. */
export type MachineCounters = {
  /** Of all processes, also those that have ended. A command of `Lab.exec` is not in the machine's cgroup. */
  readonly cpuSeconds: number
  readonly diskFlushes: number
  readonly diskWrittenBytes: number
  /** Received and sent on the machine's link. */
  readonly networkBytes: number
}

const dockerUnits = ['docker.service', 'docker.socket', 'containerd.service']

/**
 * Boots the machines, after taking down any lab of the same name. They have Debian's docker as it is shipped, but
 * masked. After a failure, the caller must call `takeDown`.
 */
export async function bringUpMetered(
  names: LabNames,
  { machines, environment, downloads, imageFolder }: MeteredOptions,
  progress: Progress,
  signal?: AbortSignal,
): Promise<Lab> {
  await checkRequirements('kvd')
  await takeDown(names, progress)
  const root = await ensureRootfs(environment, progress, signal, 'containers')
  const network = describeNetwork('flat', machines)
  const states: MachineState[] = []
  for (const [index, identity] of machineIdentities(machines).entries()) {
    const own = network.machines[index]
    assert(own !== undefined, 'a shape describes every machine')
    await mountDisk(`${names.runtimeFolder}/${identity.name}`, imageFolder)
    const machine = stockMachine(names, identity, own, downloads)
    const units = `${machine.diskFolder}/etc/systemd/system`
    ensureDirectory(units)
    for (const unit of dockerUnits) symlinkSync('/dev/null', `${units}/${unit}`)
    const binds = [...machine.binds, storageBind(names, identity.name, '/var/lib/docker')]
    states.push({ ...machine, engine: 'docker', binds })
  }
  const store = { kind: 'kvd', file: programs.kvd } as const
  const lab = await bringUp(names, { root, store, machines: states, ownerPid: process.pid }, progress, signal)
  // `bringUp` always starts a store, but these machines do not use it.
  await lab.killStore()
  return lab
}

/** Mounts a new ext4 on a loop device. The device and its sparse file go away with the mount. */
async function mountDisk(place: string, imageFolder: string): Promise<void> {
  ensureDirectory(place)
  const folder = mkdtempSync(`${imageFolder}/cluster-lab-disk-`)
  // With lazy initialisation, the kernel would write to the disk during the first minutes.
  const script = `PATH=$PATH:/usr/sbin:/sbin
    mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 "$0" 3G; mount -o loop "$0" "$1"`
  try {
    await runOrThrow('sh', ['-ec', script, `${folder}/image`, place])
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/**
 * Reads the counters of a machine of `bringUpMetered`.
 *
 * @throws LabError `lab/machine-down`; `lab/requirements` if the kernel lacks a counter
 */
export function readCounters(names: LabNames, machine: string): MachineCounters {
  const host = hostCgroups()
  const pid = requireInitPid(host, names, machine)
  const group = groupFolders(host, machineGroup(names, machine)).find(isVersion2)
  const cpu = group && /^usage_usec (\d+)$/m.exec(readFileSync(`${group}/cpu.stat`, 'utf8'))?.[1]
  const device = readMounts().find(({ place }) => place === `${names.runtimeFolder}/${machine}`)?.device
  // The kernel's Documentation/block/stat.rst: field 7 counts written sectors of 512 bytes, and field 16 flushes.
  const disk = numbersOf(readFileSync(`/sys/dev/block/${device}/stat`, 'utf8'))
  const link = numbersOf(/host0:(.*)/.exec(readFileSync(`/proc/${pid}/net/dev`, 'utf8'))?.[1] ?? '')
  const counters = {
    cpuSeconds: Number(cpu) / 1e6,
    diskFlushes: Number(disk[15]),
    diskWrittenBytes: Number(disk[6]) * 512,
    networkBytes: Number(link[0]) + Number(link[8]),
  }
  if (!Object.values(counters).some(Number.isNaN)) return counters
  throw new LabError('lab/requirements', `the kernel does not count the processor time or the flushes of ${machine}`, {
    hint: 'use Linux 5.5 or newer, with cgroup2 mounted',
  })
}

/** The host's PIDs of all processes of a machine. Empty if it is down. */
export const machinePids = (names: LabNames, machine: string): readonly number[] =>
  processesOf(hostCgroups(), machineGroup(names, machine))

const isVersion2 = (group: string): boolean => existsSync(`${group}/cgroup.controllers`)

const numbersOf = (line: string): readonly number[] => line.trim().split(/\s+/).map(Number)
