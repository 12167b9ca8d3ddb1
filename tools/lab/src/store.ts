/** The store process of a lab. It listens on the lab's bridge for the machines, and on a unix socket for the host. */

import { rmSync, statfsSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { ensureDirectory } from '@cluster/fs'
import { type CgroupHost, freezeGroup, isFrozen, killGroup, processesOf, thawGroup } from './cgroups.ts'
import { runOrThrow } from './command.ts'
import { startHostProgram } from './host-program.ts'
import { isMounted } from './mounts.ts'
import { type LabNames, storeUrl } from './names.ts'
import { openStoreKeys, type StoreKeys } from './store-keys.ts'
import { type StoreProgram, storeApi, storeCommand, storeSocket } from './store-program.ts'
import { unixRequest } from './unix-http.ts'
import { until } from './until.ts'

const storeGroup = (names: LabNames): string => `${names.cgroup}/store`
const storeFolder = (names: LabNames): string => `${names.runtimeFolder}/store`
const storeDataFolder = (names: LabNames): string => `${names.storeDiskFolder}/data`
const ballast = (names: LabNames): string => `${names.storeDiskFolder}/ballast`

/** The size of the store's own disk: room for logs of either store, and little enough to be filled in a test. */
const diskSize = '1g'

/**
 * Starts the store and resolves when it answers. Data of an earlier start is kept.
 *
 * @throws LabError `lab/timeout`
 */
export async function startStore(host: CgroupHost, names: LabNames, program: StoreProgram): Promise<void> {
  const folder = storeFolder(names)
  ensureDirectory(folder)
  await mountDisk(names)
  const socket = storeSocket(folder)
  rmSync(socket, { force: true })
  const logFile = `${folder}/${program.kind}.log`
  const command = storeCommand(program, { folder, dataFolder: storeDataFolder(names), url: storeUrl })
  startHostProgram(host, names, { part: 'store', command, folder, logFile })
  // The machines that run the store have not booted yet.
  if (program.kind === 'machines') return
  await until(async () => (await unixRequest(socket, { path: '/health' })).text, {
    what: `the store (see ${logFile})`,
    timeoutMs: 60_000,
    is: (text) => text.includes('true'),
  })
}

/**
 * Mounts a tmpfs for the store, because every write waits for the disk, and a busy host disk would look like a slow
 * store. The data survives crashes of the store, but not the lab.
 */
async function mountDisk(names: LabNames): Promise<void> {
  ensureDirectory(names.storeDiskFolder)
  if (isMounted(names.storeDiskFolder)) return
  await runOrThrow('mount', ['-t', 'tmpfs', '-o', `size=${diskSize},mode=0700`, 'cluster-lab', names.storeDiskFolder])
}

/** Unmounts the store's tmpfs, which discards its data. No process may still be using it. */
export async function removeStoreDisk(names: LabNames): Promise<void> {
  while (isMounted(names.storeDiskFolder)) await runOrThrow('umount', [names.storeDiskFolder])
  rmSync(names.storeDiskFolder, { recursive: true, force: true })
}

/** Fills the store's disk to the last byte. */
export async function fillStoreDisk(names: LabNames): Promise<void> {
  const { bavail, bsize } = statfsSync(names.storeDiskFolder)
  if (bavail > 0) await runOrThrow('fallocate', ['--length', String(bavail * bsize), ballast(names)])
}

/** Frees the space that `fillStoreDisk` took. */
export function freeStoreDisk(names: LabNames): void {
  rmSync(ballast(names), { force: true })
}

/** Stops the store with SIGTERM and resolves when it has exited. Its data stays. */
export async function stopStore(host: CgroupHost, names: LabNames): Promise<void> {
  await thawGroup(host, storeGroup(names))
  for (const pid of processesOf(host, storeGroup(names))) process.kill(pid, 'SIGTERM')
  await until(() => processesOf(host, storeGroup(names)), {
    what: 'the store ended',
    timeoutMs: 60_000,
    everyMs: 20,
    is: (pids) => pids.length === 0,
  })
}

/** Ends the store at once, as a crash does. Its data stays. */
export const killStore = (host: CgroupHost, names: LabNames): Promise<void> => killGroup(host, storeGroup(names))

/** Removes what the store has written, while it is down: as if its disk had been replaced. */
export const removeStoreData = (names: LabNames): void =>
  rmSync(storeDataFolder(names), { recursive: true, force: true })

/** Freezes the store: connections stay open, but it neither answers nor expires leases. */
export const freezeStore = (host: CgroupHost, names: LabNames): Promise<void> => freezeGroup(host, storeGroup(names))

/** Resumes a frozen store. */
export const thawStore = (host: CgroupHost, names: LabNames): Promise<void> => thawGroup(host, storeGroup(names))

/**
 * Freezes the store 90% of the time, until the signal fires. Delaying packets instead would need a kernel module.
 * Resolves when the store runs normally again.
 */
export async function slowStore(host: CgroupHost, names: LabNames, signal: AbortSignal): Promise<void> {
  const holdMs = 270
  const runMs = 30
  while (!signal.aborted) {
    await freezeStore(host, names)
    await delay(holdMs)
    await thawStore(host, names)
    await delay(runMs)
  }
}

/** `up`, `frozen` or `down`. */
export function storeCondition(host: CgroupHost, names: LabNames): 'up' | 'frozen' | 'down' {
  if (processesOf(host, storeGroup(names)).length === 0) return 'down'
  return isFrozen(host, storeGroup(names)) ? 'frozen' : 'up'
}

/** A client for the store's keys, which connects from the host through the unix socket. */
export const storeKeys = (names: LabNames, program: StoreProgram): StoreKeys =>
  openStoreKeys(storeSocket(storeFolder(names)), storeApi(program))
