/**
 * Runs the real `runBackup` and `runTask` without root, restic or systemd. A machine is a temporary directory with real
 * files, and the machines of a world share a fake repository and a clock. libs/internal/backup/test has examples.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { DataContext, DataPorts, Mount, VolumeStorage } from '@cluster/backup'
import { createDataJobs, discardJournal, failureOf, findAbandonedJournals, runBackup, runTask } from '@cluster/backup'
import type { Clock } from '@cluster/prelude'
import type { BackupOrders, BackupSet, DataTask, DataTaskResult } from '@cluster/rollout'
import { onTestFinished } from 'vitest'
import { createManualClock } from '../../src/manual-clock.ts'
import { createFakeRepository } from './fake-repository.ts'
import { createFakeUnits } from './fake-units.ts'

export { createFakeRepository, type FakeNode } from './fake-repository.ts'
export { cutPowerInSwap } from './power-cut.ts'

export const job = 'fleet-backup-db.service'
const environmentFile = '/run/restic.env'

/** One service with `StateDirectory=db`, so its data is in /var/lib/db. */
export const dbSet: BackupSet = {
  application: 'shop',
  unit: 'db.service',
  units: ['db.service'],
  writers: ['db.service'],
  places: [{ place: { kind: 'state', name: 'db' }, excludes: [] }],
  excluded: [],
  schedule: 'daily',
  mode: 'stop',
  keep: { daily: 7 },
  pauseMs: 300_000,
}

type Action<Task = DataTask> = Task extends unknown
  ? Omit<Task, 'id' | 'set' | 'environmentFile'> & Partial<Task>
  : never

export type World = ReturnType<typeof createWorld>
export type Machine = ReturnType<World['machine']>

/** @param changes what differs from `dbSet` */
export function createWorld(changes: Partial<BackupSet> = {}) {
  const set = { ...dbSet, ...changes }
  /** Its `sleep` is a timer: it fires when the program's waits, or `advance`, have brought the time there. */
  const time = createManualClock(Date.UTC(2030, 0, 1))
  /** Each wait of the program passes at once. */
  const clock: Clock = {
    ...time,
    sleep: (ms, signal) => setImmediate().then(() => (signal?.aborted ? undefined : time.advance(ms))),
  }
  const repository = createFakeRepository()

  /** A new machine with these files, by their absolute paths. */
  function machine(hostName: string, files: Readonly<Record<string, string>> = {}) {
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'fleet-data-')))
    onTestFinished(() => rmSync(root, { recursive: true }))
    /** The real path of an absolute path of the machine. */
    const path = (absolute: string): string => join(root, absolute)
    /** A name that ends with a slash is a directory. */
    function write(added: Readonly<Record<string, string>>): void {
      for (const [name, text] of Object.entries(added)) {
        mkdirSync(name.endsWith('/') ? path(name) : dirname(path(name)), { recursive: true, mode: 0o755 })
        if (!name.endsWith('/')) writeFileSync(path(name), text)
      }
    }
    write({ '/var/lib/': '', '/var/tmp/': '', ...files })
    const units = createFakeUnits(time)
    const disk = { mounts: [{ path: root, type: 'ext4' }] as Mount[], freeBytes: 2 ** 40 }
    /** The numeric IDs, by keys such as `user postgres`. */
    const accounts = new Map<string, number>()
    const volumes = new Map<string, VolumeStorage>()
    /** The files that each volume had when the engine was told to keep its owner. */
    const keptOwners = new Map<string, Record<string, string>>()
    /** Creates a volume, and gives the absolute path of its files. */
    function addVolume(name: string): string {
      const directory = `/var/lib/docker/volumes/${name}/_data`
      write({ [`${directory}/`]: '' })
      volumes.set(name, { kind: 'directory', path: path(directory) })
      return directory
    }
    const ports: DataPorts = {
      repository: repository.port,
      units: units.port,
      volumes: {
        inspect: async ({ name }) => volumes.get(name),
        create: async ({ name }) => void addVolume(name),
        keepOwner: async ({ name }) =>
          void keptOwners.set(name, readFiles(path(`/var/lib/docker/volumes/${name}/_data`))),
        async remove({ name }) {
          rmSync(path(`/var/lib/docker/volumes/${name}`), { recursive: true })
          volumes.delete(name)
        },
      },
      host: {
        ...{
          root,
          hasAccount: async (kind, name) => accounts.has(`${kind} ${name}`),
          mounts: () => disk.mounts,
          freeBytes: () => disk.freeBytes,
          flush: async () => undefined,
        },
        async findAccount(kind, key) {
          const all = [...accounts].flatMap(([each, id]) =>
            each.startsWith(`${kind} `) ? { name: each.slice(kind.length + 1), id } : [],
          )
          return all.find(({ name, id }) => name === key || String(id) === key)
        },
        totalBytes: () => 2 ** 40,
        addresses: () => ['10.0.0.1'],
        resolve: async (name) => ({ localhost: ['::1'], 's3.example.org': ['192.0.2.1'] })[name] ?? [name],
      },
    }
    const said: string[] = []
    const jobs = createDataJobs([], root)
    const context = (more: Partial<DataContext> = {}): DataContext => ({
      ...{ ...ports, job, set, clock, hostName, environmentFile },
      signal: new AbortController().signal,
      say: (line) => said.push(line),
      ...more,
    })
    /** Writes the orders, as the agent does. */
    const order = (orders: Partial<BackupOrders> = {}, service = job) =>
      jobs.writeOrders(service, { set, mayCreateRepository: true, starting: [], ...orders })
    /** Runs a task, and gives a failure as its result, as the program does. */
    function task(action: Action, more: Partial<DataContext> = {}): Promise<DataTaskResult> {
      const whole: DataTask = { id: 'transfer-1', set, environmentFile, ...action }
      return runTask(context({ set: whole.set, ...more }), whole).catch((error) => ({ failure: failureOf(error) }))
    }
    return {
      ...{ root, path, write, accounts, units, disk, volumes, keptOwners, addVolume, said, jobs, context, order, task },
      /** The regular files below a directory, by their relative paths. */
      read: (directory: string) => readFiles(path(directory)),
      /** Makes a directory count as a mount point. */
      mount: (directory: string, type = 'ext4') => void disk.mounts.push({ path: path(directory), type }),
      async backup(orders: Partial<BackupOrders> = {}, more: Partial<DataContext> = {}) {
        await order(orders, more.job)
        return runBackup(context(more))
      },
      /** As `jobs.discardStaging`, but in this process. */
      async discardStaging(transferringJobs: readonly string[]): Promise<void> {
        for (const journal of findAbandonedJournals(transferringJobs, root)) discardJournal(journal)
      },
      /** The tasks of a restore, up to the first that fails. */
      async restore(id = 'transfer-1', wanted?: string): Promise<DataTaskResult> {
        const staged = await task({ id, action: 'stage', wanted })
        return staged.snapshot === undefined ? staged : task({ id, action: 'install', snapshot: staged.snapshot })
      },
    }
  }

  return { set, time, repository, machine }
}

const readFiles = (directory: string, prefix = ''): Record<string, string> =>
  Object.fromEntries(
    readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const [path, name] = [join(directory, entry.name), prefix + entry.name]
      if (entry.isDirectory()) return Object.entries(readFiles(path, `${name}/`))
      return entry.isFile() ? [[name, readFileSync(path, 'utf8')]] : []
    }),
  )
