/**
 * Does the steps of a round: unloads, loads, one reload, stops, starts. In each group, sockets, timers and paths come
 * before the units that they start. If a step fails, the later steps of this unit are skipped, and no others
 * (docs/rules/fleet.md trap 11).
 */
import type { Clock } from '@cluster/prelude'
import type { MachineTask } from '@cluster/scheduler'
import type { LoadableUnit, UnitManager } from '@cluster/unit-manager'
import { forEachLimited } from '../for-each-limited.ts'
import type { Step } from './round-plan.ts'
import { isTrigger } from './unit-dependencies.ts'

export type ReloadTask = Extract<MachineTask, { readonly kind: 'reload' }>

export type ExecuteOptions = {
  readonly units: UnitManager
  /** What to write to disk for a unit that is to be loaded. */
  readonly content: (unit: string) => LoadableUnit | undefined
  readonly onDone: (step: Step | ReloadTask) => void
  readonly onFailed: (step: Step | ReloadTask, error: unknown) => void
  /** An unload took longer than a round may wait; it goes on and its unit is left alone until the promise resolves. */
  readonly onSlow: (unit: string, ended: Promise<void>) => void
  /** systemd has not read all files since this process came, or since a reload failed. */
  readonly isReloadPending: boolean
  readonly clock: Clock
}

const callsAtOnce = 8
/** A unit that stops slowly (its own time-out may be minutes) must not hold up the others. */
const unloadTimeoutMs = 500

/** Resolves when everything is done but slow unloads. Never rejects. Returns whether systemd has now read all files. */
export async function executeSteps(
  steps: readonly Step[],
  { units, content, onDone, onFailed, onSlow, isReloadPending, clock }: ExecuteOptions,
): Promise<{ readonly isReloadPending: boolean }> {
  const skipped = new Set<string>()
  const triggersFirst = [
    ...steps.filter(({ unit }) => isTrigger(unit)),
    ...steps.filter(({ unit }) => !isTrigger(unit)),
  ]
  const of = (...kinds: readonly Step['kind'][]): readonly Step[] =>
    triggersFirst.filter(({ kind }) => kinds.includes(kind))

  const attempt = async (step: Step, work: () => Promise<void>): Promise<void> => {
    if (skipped.has(step.unit)) return
    try {
      await work()
      onDone(step)
    } catch (error) {
      skipped.add(step.unit)
      onFailed(step, error)
    }
  }
  const each = (some: readonly Step[], work: (step: Step) => Promise<void>): Promise<void> =>
    forEachLimited(some, callsAtOnce, (step) => attempt(step, () => work(step)))

  await Promise.all(
    of('unload').map(async (step) => {
      let hasEnded = false
      const ended = attempt(step, () => units.unload(step.unit)).then(() => {
        hasEnded = true
      })
      const timeout = new AbortController()
      await Promise.race([ended, clock.sleep(unloadTimeoutMs, timeout.signal)])
      timeout.abort()
      if (hasEnded) return
      skipped.add(step.unit)
      onSlow(step.unit, ended)
    }),
  )
  await each(of('load'), async ({ unit }) => {
    const loadable = content(unit)
    if (loadable !== undefined) await units.load(unit, loadable)
  })

  const starts = of('start', 'restart')
  const changesFiles = of('load', 'unload').length > 0
  let isPending = isReloadPending || changesFiles
  if (changesFiles || (isPending && starts.length > 0)) {
    const reload = { kind: 'reload', reason: 'files were not read yet' } as const
    try {
      await units.reload()
      isPending = false
      onDone(reload)
    } catch (error) {
      // What systemd has not read it would start with its old definition, or not at all.
      for (const { unit } of starts) skipped.add(unit)
      onFailed(reload, error)
    }
  }
  await each(of('stop'), ({ unit }) => units.stop(unit))
  const start = ({ kind, unit }: Step): Promise<void> => (kind === 'restart' ? units.restart(unit) : units.start(unit))
  // A service that runs already keeps its socket from starting: all triggers are asked for before the first service.
  await each(
    starts.filter(({ unit }) => isTrigger(unit)),
    start,
  )
  await each(
    starts.filter(({ unit }) => !isTrigger(unit)),
    start,
  )
  return { isReloadPending: isPending }
}
