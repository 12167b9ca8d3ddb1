/**
 * restic and the machines' data in memory. A data directory holds one text, and a pass or a restore takes one second.
 */

import type { DataJobs } from '@cluster/fleet'
import type { Clock } from '@cluster/prelude'
import type {
  BackupOrders,
  BackupResult,
  BackupSet,
  DataFailure,
  DataTask,
  DataTaskResult,
  Snapshot,
} from '@cluster/rollout'
import { listedSnapshotsMax } from '@cluster/rollout'
import { dataName } from '@cluster/unit-file/internal'
import { asideName, runFakeCopyTask } from './fake-disk.ts'
import type { FakeSystemd } from './fake-systemd.ts'

/** A snapshot with the content of each data directory, by its name. The snapshot of a live pass is not complete. */
export type FakeSnapshot = Snapshot & {
  readonly owner: string
  readonly isComplete: boolean
  /** `RESTIC_REPOSITORY` and `RESTIC_PASSWORD` when it was taken. Only the task `open` compares them. */
  readonly access: { readonly address: string | undefined; readonly password: string | undefined }
  readonly places: ReadonlyMap<string, string>
}

/** The data of one machine, and its end of the backups. */
export type FakeBackups = {
  /**
   * The content of each data directory by its name, such as `state:shop`. A restore keeps the old one as
   * `NAME.before-restore`.
   */
  readonly disk: Map<string, string>
  /** When a program has last written a data directory. Whoever plays the program sets it. */
  readonly modifiedAtMs: Map<string, number>
  /** The snapshots of all applications, oldest first. The machines of a cluster share it. */
  readonly repository: FakeSnapshot[]
  /** Makes an action on this machine fail, or never end, until its entry is deleted. `backup` is the service's run. */
  readonly faults: Map<DataTask['action'] | 'backup' | 'remove', DataFailure | 'hang'>
  /** The users, groups and programs that this machine lacks, by name. */
  readonly lacking: Set<string>
  /** The instructions that the agent has written, by service. */
  readonly orders: Map<string, BackupOrders>
  /** The services whose present run wants to stop the units, or has stopped them. */
  readonly wantedPauses: Set<string>
  /** The services whose present run has begun to stop the units. */
  readonly begunPauses: Set<string>
  /** The snapshots that this machine has restored for a verification, each with the time of that, oldest first. */
  readonly verified: readonly Pick<Snapshot, 'id' | 'atMs'>[]
  /** What a backup on this machine reports about the location of the repository. */
  readonly location: { isLocal: boolean; addresses: string[] }
  /** The tasks that run now. */
  readonly tasks: ReadonlySet<DataTask>
  /** Ends the present run of a backup's service with a snapshot or a failure. For a `FakeHost` that runs the service. */
  readonly finishRun: (job: string, failure?: DataFailure) => BackupResult | undefined
  /** Deletes the instructions and the results, which are in /run. */
  readonly reboot: () => void
  /** The port for fleetd. */
  readonly jobs: DataJobs
}

const taskMs = 1000
const surveyMs = 50

const ownerOf = ({ application, instance = '' }: BackupSet): string => `${application}/${instance}`

/** Creates the data of one machine. A run of a backup's service takes its snapshot when it has ended with success. */
export function createFakeBackups(
  clock: Clock,
  systemd: FakeSystemd,
  secretSets: ReadonlyMap<string, ReadonlyMap<string, Uint8Array>>,
  repository: FakeSnapshot[] = [],
): FakeBackups {
  const { disk } = systemd
  const modifiedAtMs = new Map<string, number>()
  const faults: FakeBackups['faults'] = new Map()
  const orders = new Map<string, BackupOrders>()
  const results = new Map<string, { readonly invocation: string; readonly result: BackupResult }>()
  const wantedPauses = new Set<string>()
  const lacking = new Set<string>()
  /** The content of the data directories after each transfer's `install`, until the next boot. */
  const fingerprints = new Map<string, string>()
  const begunPauses = new Set<string>()
  const tasks = new Set<DataTask>()
  const verified: Pick<Snapshot, 'id' | 'atMs'>[] = []
  const location: FakeBackups['location'] = { isLocal: false, addresses: [] }
  /** The IDs of the transfers whose data is in place. */
  const installed = new Set<string>()
  const namesOf = (set: BackupSet): readonly string[] => set.places.map(({ place }) => dataName(place))
  const shown = ({ id, atMs, bytes }: Snapshot): Snapshot => ({ id, atMs, bytes })
  const snapshotsOf = (set: BackupSet): readonly FakeSnapshot[] =>
    repository
      .filter(({ owner, places }) => owner === ownerOf(set) && namesOf(set).some((name) => places.has(name)))
      .reverse()

  /** @param source a path or a unit's text that names the set of `restic.env` */
  function accessOf(source: string): FakeSnapshot['access'] {
    const [, values] = [...secretSets].find(([sha256]) => source.includes(sha256)) ?? []
    const text = new TextDecoder().decode(values?.get('restic.env'))
    return { address: /RESTIC_REPOSITORY=(.*)/.exec(text)?.[1], password: /RESTIC_PASSWORD=(.*)/.exec(text)?.[1] }
  }

  function open({ set, environmentFile }: DataTask, snapshot: Snapshot | undefined): DataTaskResult {
    const { address, password } = accessOf(environmentFile)
    const there = repository.filter(
      ({ owner, access }) => owner.startsWith(`${set.application}/`) && access.address === address,
    )
    if (there.length === 0) return { failure: { kind: 'no-repository', text: 'there is no repository' } }
    const readable = there.filter(({ access }) => access.password === password)
    if (readable.length === 0)
      return { failure: { kind: 'wrong-password', text: `${password} does not open the repository` } }
    const isFound = snapshot === undefined || readable.some(({ id }) => id === snapshot.id)
    return isFound ? { snapshot } : { failure: { kind: 'no-snapshot', text: 'the repository has no such snapshot' } }
  }

  function refuseEmptied(set: BackupSet, filled: readonly string[] = []): DataFailure | undefined {
    const previous = snapshotsOf(set).find(({ isComplete }) => isComplete)
    const emptied = namesOf(set).find(
      (name) => !disk.get(name) && (filled.includes(name) || previous?.places.get(name)),
    )
    return emptied === undefined
      ? undefined
      : { kind: 'place-empty', text: `${emptied} had files before, and is empty now` }
  }

  function save(set: BackupSet, isComplete: boolean, source: string): Snapshot {
    const places = new Map(namesOf(set).map((name) => [name, disk.get(name) ?? '']))
    const id = (repository.length + 1).toString(16).padStart(8, '0').padEnd(64, 'f')
    const snapshot = { id, atMs: Math.floor(clock.nowMs()), bytes: [...places.values()].join('').length }
    repository.push({ ...snapshot, owner: ownerOf(set), isComplete, access: accessOf(source), places })
    return { ...snapshot, data: namesOf(set) }
  }

  function carryOut(task: DataTask): DataTaskResult {
    const { action, set } = task
    if (task.action === 'survey') {
      const newest = snapshotsOf(set).find(({ isComplete }) => isComplete)
      const saved = namesOf(set).find((name) => newest?.places.get(name))
      return saved ? { failure: { kind: 'has-snapshots', text: `the repository has a backup of ${saved}` } } : {}
    }
    if (task.action === 'open') return open(task, task.snapshot)
    const fingerprint = (): string => JSON.stringify(namesOf(set).map((name) => disk.get(name)))
    if (task.action === 'compare')
      return fingerprints.get(task.id) === fingerprint()
        ? { snapshot: task.snapshot }
        : { failure: { kind: 'failed', text: 'the data may have changed' } }
    const missing = task.needs?.find(({ name }) => lacking.has(name))
    if (missing !== undefined)
      return { failure: { kind: 'cannot-run', text: `there is no ${missing.kind} ${missing.name}` } }
    if (action === 'live' || action === 'final') {
      const failure = refuseEmptied(set, task.filled)
      return failure ? { failure } : { snapshot: save(set, action === 'final', task.environmentFile) }
    }
    const wanted = task.action === 'stage' ? (task.wanted ?? '') : task.snapshot.id
    const found = snapshotsOf(set).find(
      ({ id, isComplete }) => id.startsWith(wanted) && (isComplete || action === 'check'),
    )
    if (found === undefined) return { failure: { kind: 'no-snapshot', text: 'the repository has no such snapshot' } }
    if (action === 'verify') verified.push({ id: found.id, atMs: clock.nowMs() })
    if (action !== 'install') return { snapshot: shown(found) }
    if (!installed.has(task.id)) for (const [name, content] of found.places) disk.set(name, content)
    installed.add(task.id)
    fingerprints.set(task.id, fingerprint())
    return {
      snapshot: shown(found),
      setAside: namesOf(set)
        .map(asideName)
        .filter((name) => disk.has(name)),
    }
  }

  /** The worst moment for a fault: the old data has left its data directories, and the new data has yet to come. */
  function setAside(set: BackupSet): void {
    for (const name of namesOf(set)) {
      const old = disk.get(name)
      if (old) disk.set(asideName(name), old)
      disk.delete(name)
    }
  }

  function finishRun(job: string, failure?: DataFailure): BackupResult | undefined {
    const [set, invocation] = [orders.get(job)?.set, systemd.runtimeOf(job)?.invocationId]
    if (set === undefined || invocation === undefined) return undefined
    const result = backUp(job, set, failure ?? faults.get('backup'))
    results.set(job, { invocation, result })
    return result
  }

  function backUp(job: string, set: BackupSet, fault: DataFailure | 'hang' | undefined): BackupResult {
    const endedAtMs = Math.floor(clock.nowMs())
    if (typeof fault === 'object') return { endedAtMs, failure: fault }
    const failure = refuseEmptied(set, orders.get(job)?.filled)
    if (failure !== undefined) return { endedAtMs, failure }
    const snapshot = save(set, true, systemd.textOf(job) ?? '')
    return {
      endedAtMs,
      snapshot,
      repository: { ...location },
      snapshots: snapshotsOf(set)
        .filter(({ isComplete }) => isComplete)
        .slice(0, listedSnapshotsMax)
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
      if (results.get(job)?.invocation !== invocation && activeState === 'inactive' && !wasStopped) finishRun(job)
      return results.get(job)?.result
    },
    async runCopyTask(task, signal) {
      while (task.remove.length > 0 && faults.get('remove') === 'hang') await clock.sleep(taskMs, signal)
      return runFakeCopyTask(disk, modifiedAtMs, task)
    },
    // The fake tasks stage nothing.
    discardStaging: async () => undefined,
    isPauseWanted: async (job) => wantedPauses.has(job),
    hasPauseBegun: async (job) => begunPauses.has(job),
    async run(_job, task, signal) {
      if (task.action === 'install' && !installed.has(task.id)) setAside(task.set)
      tasks.add(task)
      do await clock.sleep(task.action === 'survey' ? surveyMs : taskMs, signal)
      while (faults.get(task.action) === 'hang' && !signal.aborted)
      tasks.delete(task)
      signal.throwIfAborted()
      const fault = faults.get(task.action)
      return typeof fault === 'object' ? { failure: fault } : carryOut(task)
    },
  }
  const reboot = (): void => {
    orders.clear()
    fingerprints.clear()
    results.clear()
  }
  return {
    disk,
    modifiedAtMs,
    repository,
    faults,
    lacking,
    orders,
    wantedPauses,
    begunPauses,
    verified,
    location,
    tasks,
    finishRun,
    reboot,
    jobs,
  }
}
