/**
 * The leader of a simulated cluster: fleetd's own planning and writing code for placement and rollouts, driven by events.
 * It can be deposed at any write. That write is then lost, takes effect, or arrives after the next leader has begun.
 */
import {
  createIncrementalPlan,
  createRegistry,
  createRolloutPlanner,
  homesBeforeTask,
  nextJobRuns,
  planDataRecords,
  swapDataRecord,
} from '@cluster/fleet'
import { factKey, type Write } from '@cluster/rollout'
import { defaultPolicy, describeTaskReason } from '@cluster/scheduler'
import { runSync } from '@cluster/scheduler/internal'
import { violated } from '@cluster/testing/internal/sim'
import type { Checker } from './checker.ts'
import { keyspace, type World } from './world.ts'

export const machineTtlMs = 5000

const deposed = new Error('the leader is deposed')
const { signal } = new AbortController()
/** The kinds of keys that do not change a placement. */
const runKinds: ReadonlySet<string> = new Set([
  'unit-state',
  'order',
  'ended',
  'application',
  'owner',
  'machine-text',
  'job-runs',
  'unit-text',
])

export function createLeader(world: World, checker: Checker, faults: { deposeRate: number }) {
  const { timeline, between, chance } = world
  const registry = createRegistry(world.connect(send), keyspace)
  /** The machines whose key this leadership has seen expire while the store was healthy. */
  const expired = new Set<string>()
  let current: ReturnType<typeof beginLeadership> | undefined
  let [isDue, isPlacementDue, alarmAtMs, takeoverAtMs] = [false, false, 0, 0]

  function send(...request: Parameters<World['write']>): ReturnType<World['write']> {
    if (!chance(faults.deposeRate)) return world.write(...request)
    const fate = between(0, 2)
    if (fate === 1) world.write(...request)
    if (fate === 2)
      timeline.after(
        between(0, 2000),
        () => void (world.store.isUp && world.write(...request).ok && world.reached.add('late-write')),
      )
    world.say(
      `the leader is deposed at a write of ${request[0]}, which ${['is lost', 'takes effect', 'is delayed'][fate]}`,
    )
    stepDown(between(0, 6000))
    throw deposed
  }

  function beginLeadership() {
    const sinceMs = timeline.nowMs
    expired.clear()
    const lossConfirmedAtMs = (machine: string): number => (expired.has(machine) ? 0 : sinceMs + machineTtlMs)
    const revisions = { get: (sha256: string) => world.revisions.get(sha256), isLoading: () => false }
    const onFailure = (error: unknown): never => {
      throw error
    }
    timeline.after(machineTtlMs, wakeAll)
    const planner = createRolloutPlanner(world.view(), {
      policy: defaultPolicy,
      revisions,
      lossConfirmedAtMs,
      machineTtlMs,
      onFailure,
    })
    return { ...planner, sinceMs, lossConfirmedAtMs, placement: createIncrementalPlan(defaultPolicy) }
  }

  function wakeAll(): void {
    isDue = true
    isPlacementDue = true
  }

  /** Ends the leadership. The next one begins after the gap, if the store is up then. */
  function stepDown(gapMs: number): void {
    current = undefined
    takeoverAtMs = timeline.nowMs + gapMs
    // Without a gap, the next leadership begins before the timer fires.
    wakeAll()
    timeline.after(gapMs, wakeAll)
  }

  world.onChange((change) => {
    current?.placement.note(change)
    if (current?.agenda.note(change)) isDue = true
    if (change.keys.some(({ kind }) => !runKinds.has(kind))) isPlacementDue = true
  })

  /** One round of the engine. */
  async function place({ placement, lossConfirmedAtMs }: NonNullable<typeof current>): Promise<void> {
    const view = world.view()
    isPlacementDue = false
    const absent = [...placement.look(view).on.keys()].filter((id) => !view.machines.has(id))
    const tasks = runSync(placement.plan(new Set(absent.filter((id) => lossConfirmedAtMs(id) > timeline.nowMs))))
    for (const write of planDataRecords(view, placement.unitsWithSettings(), 0))
      await swapDataRecord(registry.engine.keys, write)
    const homes = tasks.map((task) => homesBeforeTask(view, task, placement.unitByName(task.unit)))
    for (const [at, task] of tasks.entries()) {
      world.say(`${task.kind} ${task.unit} ${task.machine}: ${describeTaskReason(task.reason)}`)
      checker.beforeTask(task)
      for (const write of homes[at] ?? []) await swapDataRecord(registry.engine.keys, write)
      if (!(await registry.engine[task.kind](task.unit, task.machine)).ok) return
    }
  }

  /** One round of the loop that stores the runs of jobs, and passes requests on to the agents. */
  async function recordJobs({ lossConfirmedAtMs }: NonNullable<typeof current>): Promise<void> {
    const view = world.view()
    const isLost = (machine: string): boolean => lossConfirmedAtMs(machine) <= timeline.nowMs
    for (const name of view.units.keys()) {
      const [before, after] = [
        view.records.jobRuns.get(name),
        nextJobRuns(name, { view, isLost, wallMs: timeline.nowMs }),
      ]
      if (factKey(before) !== factKey(after)) await registry.engine.keys.jobRuns(name).swap(before, after, signal)
    }
  }

  /** One round of the rollout controller. */
  async function rollOut({ agenda, plan }: NonNullable<typeof current>): Promise<void> {
    const view = world.view()
    isDue = false
    const plans = runSync(plan(view, timeline.nowMs, timeline.nowMs))
    const execute = registry.rollout(view, signal)
    for (const [scope, writes] of plans) {
      for (const write of writes) {
        world.say(describe(write))
        checker.beforeWrite(write)
        if ((await execute(write)) === undefined) break
      }
      agenda.wakeAt(scope, timeline.nowMs + 1000)
    }
    const atMs = agenda.nextWakeAtMs()
    if (Number.isFinite(atMs) && (atMs < alarmAtMs || alarmAtMs <= timeline.nowMs)) {
      alarmAtMs = atMs
      timeline.after(atMs - timeline.nowMs, () => {
        isDue = true
      })
    }
  }

  return {
    stepDown,
    /** Notes that a machine's key has expired. That proves its loss only if the store has been healthy for long enough. */
    onExpiry(machine: string): void {
      if (current !== undefined && timeline.nowMs - current.sinceMs >= machineTtlMs) expired.add(machine)
    },
    /** Whether `settle` has anything to do. */
    isDue(): boolean {
      world.view()
      return (isDue || isPlacementDue) && world.store.isUp && timeline.nowMs >= takeoverAtMs
    },
    /** Runs rounds until the leader has nothing more to write. */
    async settle(): Promise<void> {
      for (let round = 0; this.isDue(); round++) {
        if (round === 200) violated('the leader comes to rest', 'it still writes after 200 rounds')
        current ??= beginLeadership()
        try {
          await (isPlacementDue && (!isDue || chance(0.5)) ? place(current) : rollOut(current))
          await recordJobs(current)
        } catch (error) {
          if (error !== deposed) throw error
        }
      }
    },
    /** Plans everything, whether it is due or not. A write shows that the leader has missed a change or a deadline. */
    checkAtRest(scopes: Iterable<`application ${string}` | `group ${string}`>): void {
      if (current === undefined || current.agenda.nextWakeAtMs() <= timeline.nowMs + 1000) return
      for (const scope of scopes) current.agenda.wakeAt(scope, 0)
      const [write] = runSync(current.plan(world.view(), timeline.nowMs, timeline.nowMs)).flatMap(
        ([, writes]) => writes,
      )
      if (write !== undefined) violated('the leader misses no change', describe(write))
    },
  }
}

function describe(write: Write): string {
  if (write.kind === 'application')
    return `${write.name} is ${write.after?.state ?? 'gone'} ${JSON.stringify(write.after?.rollbackFailure ?? write.after?.revisions.at(-1)?.failure) ?? ''}`
  if (write.kind === 'steps') {
    const steps = write.after?.steps.map(
      ({ kind, unit, machine, cause }) => `${kind} ${unit} ${machine} (${cause.kind})`,
    )
    return `steps of ${write.group}: ${steps?.join(', ') || 'none'}; ${JSON.stringify(write.after?.waitsFor) ?? ''}`
  }
  return `${write.kind} ${write.unit} ${'machine' in write ? write.machine : ''}`
}
