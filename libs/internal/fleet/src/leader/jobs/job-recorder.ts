/** The leader's loop that stores the runs of oneshots, logs those that were cut off, and passes requests on to their agents. */
import { factKey } from '@cluster/rollout'
import { forEachLimited } from '../../for-each-limited.ts'
import type { RegistryChange } from '../../observed-cluster.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { ParsedKey } from '../../registry/keyspace.ts'
import type { LeaderLoop } from '../context.ts'
import { nextJobRuns, quiesceRequests } from './job-runs.ts'

const writesAtOnce = 8
const idleMs = 3_600_000
const retryMs = 1000
/** The keys in which a command stores its `--force`. */
const forcingKinds = new Set<ParsedKey['kind']>(['application', 'cordon', 'reboot-request', 'backup', 'step-request'])

export const recordJobRuns: LeaderLoop = (leader, first) => {
  const { registry, observed, eventWriter, clock, signal } = leader
  /** The units whose records may be out of date. */
  const due = new Set<string>()
  /** The units with an active run or a request, which changes of machines and steps concern. */
  const open = new Set<string>()

  const note = (view: ClusterView, names: Iterable<string>): void => {
    for (const name of names)
      if (view.units.get(name)?.settings?.isOneshot || view.records.jobRuns.has(name)) due.add(name)
  }
  const noteAll = (view: ClusterView): void => note(view, [...view.units.keys(), ...view.records.jobRuns.keys()])
  noteAll(first)

  const onChange = ({ keys, machines, resync }: RegistryChange, view: ClusterView): boolean => {
    if (resync) noteAll(view)
    note(
      view,
      keys.flatMap((key) => ('unit' in key ? key.unit : [])),
    )
    if (keys.some(({ kind }) => kind === 'steps' || kind === 'reboot-slots'))
      note(view, [...open, ...quiesceRequests(view).map(({ unit }) => unit)])
    if (machines.size > 0 || keys.some(({ kind }) => forcingKinds.has(kind))) note(view, open)
    return due.size > 0
  }

  const round = async (view: ClusterView): Promise<number> => {
    const nowMs = clock.monotonicMs()
    let nextInMs = idleMs
    const names = [...due]
    due.clear()
    await forEachLimited(names, writesAtOnce, async (name) => {
      const lookAgainIn = (ms: number): void => {
        due.add(name)
        nextInMs = Math.min(nextInMs, ms)
      }
      // The confirmation of a loss changes no key, so it needs a time.
      const isLost = (machine: string): boolean => {
        const inMs = observed.lossConfirmedAtMs(machine) - nowMs
        if (inMs > 0) lookAgainIn(Math.min(inMs, retryMs))
        return inMs <= 0
      }
      const before = view.records.jobRuns.get(name)
      const after = nextJobRuns(name, { view, isLost, wallMs: Math.floor(clock.nowMs()) })
      open[after !== undefined && after.active.length + after.requests.length > 0 ? 'add' : 'delete'](name)
      if (factKey(before) === factKey(after)) return
      const written = await registry.engine.keys
        .jobRuns(name)
        .swap(before, after, signal)
        .catch((error: unknown) => void (signal.aborted || leader.events.engineFailed(error)))
      if (written === undefined) return lookAgainIn(retryMs)
      for (const run of after?.last ?? []) {
        const { result, cause = 'stopped', machineId, atMs } = run
        if (result !== 'interrupted' || before?.last.includes(run)) continue
        const subject = { subjectKind: 'unit', subject: name, application: view.records.owner.get(name) } as const
        eventWriter.record(subject, { atMs, fact: { kind: 'interrupted', cause }, machineId })
      }
    })
    return nextInMs
  }
  return leader.reconcile({ round, onChange })
}
