/** restic and the machines' data in memory. A place holds one text, and a pass or a restore takes one second. */
import type { Clock } from '@cluster/prelude'
import type { DataJobs } from '@cluster/rollout'
import type {
  BackupOrders,
  BackupResult,
  BackupSet,
  DataFailure,
  DataTask,
  DataTaskResult,
  Snapshot,
} from '@cluster/rollout/internal'
import { dataName } from '@cluster/unit-file/internal'
import type { FakeSystemd } from './fake-systemd.ts'

/** A snapshot with the content of each place, by its name. The snapshot of a live pass is not complete. */
export type FakeSnapshot = Snapshot & {
  readonly owner: string
  readonly isComplete: boolean
  readonly places: ReadonlyMap<string, string>
}

/** The data of one machine, and its end of the backups. */
export type FakeBackups = {
  /** The content of each place by its name, such as `state:shop`. A restore keeps the old one as `NAME.before-restore`. */
  readonly disk: Map<string, string>
  /** The snapshots of all applications, oldest first. The machines of a cluster share it. */
  readonly repository: FakeSnapshot[]
  /** Makes an action on this machine fail, or never end, until its entry is deleted. `backup` is the service's run. */
  readonly faults: Map<DataTask['action'] | 'backup', DataFailure | 'hang'>
  /** The orders that the agent has written, by service. */
  readonly orders: Map<string, BackupOrders>
  /** Deletes the orders and the results, which are in /run. */
  readonly reboot: () => void
  /** The port for fleetd. */
  readonly jobs: DataJobs
}

const taskMs = 1000

const ownerOf = ({ application, instance = '' }: BackupSet): string => `${application}/${instance}`

/** Creates the data of one machine. A run of a backup's service takes its snapshot when it has ended with success. */
export function createFakeBackups(clock: Clock, systemd: FakeSystemd, repository: FakeSnapshot[] = []): FakeBackups {
  const disk = new Map<string, string>()
  const faults: FakeBackups['faults'] = new Map()
  const orders = new Map<string, BackupOrders>()
  const results = new Map<string, { readonly invocation: string; readonly result: BackupResult }>()
  const namesOf = (set: BackupSet): readonly string[] => set.places.map(({ place }) => dataName(place))
  const shown = ({ id, atMs, bytes }: Snapshot): Snapshot => ({ id, atMs, bytes })
  const snapshotsOf = (set: BackupSet): readonly FakeSnapshot[] =>
    repository
      .filter(({ owner, places }) => owner === ownerOf(set) && namesOf(set).some((name) => places.has(name)))
      .reverse()

  function save(set: BackupSet, isComplete: boolean): Snapshot {
    const places = new Map(namesOf(set).map((name) => [name, disk.get(name) ?? '']))
    const id = (repository.length + 1).toString(16).padStart(8, '0').padEnd(64, 'f')
    const snapshot = { id, atMs: Math.floor(clock.nowMs()), bytes: [...places.values()].join('').length }
    repository.push({ ...snapshot, owner: ownerOf(set), isComplete, places })
    return snapshot
  }

  function carryOut(task: DataTask): DataTaskResult {
    const { action, set } = task
    if (action === 'live' || action === 'final') return { snapshot: save(set, action === 'final') }
    const wanted = task.action === 'stage' ? (task.wanted ?? '') : task.snapshot.id
    const found = snapshotsOf(set).find(
      ({ id, isComplete }) => id.startsWith(wanted) && (isComplete || action === 'check'),
    )
    if (found === undefined) return { failure: { kind: 'no-snapshot', text: 'the repository has no such snapshot' } }
    const setAside: string[] = []
    for (const [name, content] of action === 'install' ? found.places : []) {
      const old = disk.get(name)
      if (old) disk.set(`${name}.before-restore`, old)
      if (old) setAside.push(`${name}.before-restore`)
      disk.set(name, content)
    }
    return { snapshot: shown(found), setAside }
  }

  function backUp(set: BackupSet): BackupResult {
    const [fault, endedAtMs] = [faults.get('backup'), Math.floor(clock.nowMs())]
    if (typeof fault === 'object') return { endedAtMs, failure: fault }
    const snapshot = save(set, true)
    return {
      endedAtMs,
      snapshot,
      snapshots: snapshotsOf(set)
        .filter(({ isComplete }) => isComplete)
        .slice(0, 10)
        .map(shown),
    }
  }

  const jobs: DataJobs = {
    async writeOrders(job, given) {
      if (given !== undefined) return void orders.set(job, given)
      orders.delete(job)
      results.delete(job)
    },
    async readResult(job) {
      const { invocationId: invocation, activeState, wasStopped } = systemd.runtimeOf(job) ?? {}
      const set = orders.get(job)?.set
      const isNew = invocation !== undefined && results.get(job)?.invocation !== invocation
      if (set && isNew && activeState === 'inactive' && !wasStopped)
        results.set(job, { invocation, result: backUp(set) })
      return results.get(job)?.result
    },
    async run(_job, task, signal) {
      do await clock.sleep(taskMs, signal)
      while (faults.get(task.action) === 'hang' && !signal.aborted)
      signal.throwIfAborted()
      const fault = faults.get(task.action)
      return typeof fault === 'object' ? { failure: fault } : carryOut(task)
    },
  }
  const reboot = (): void => {
    orders.clear()
    results.clear()
  }
  return { disk, repository, faults, orders, reboot, jobs }
}
