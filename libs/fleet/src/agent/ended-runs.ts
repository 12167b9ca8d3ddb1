/**
 * A service that has ended by itself, done or failed, does not run again when it moves to another machine. Its end is
 * kept in the registry, beside the unit. A start, or a reboot of the machine that ran it, runs it again. Pure.
 */
import type { UnitReason } from '@cluster/fleet-api'
import { activityOf, type UnitRuntime } from '@cluster/unit-manager'
import { match, P } from 'ts-pattern'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import type { EndedRun } from '../registry/codec.ts'

export type MachineBoot = { readonly machine: string; readonly bootId: string }

/** In place of a boot ID: the unit came to its machine ended, so no boot of that machine runs it. */
const ranElsewhere = ''

/** Whether a unit that comes to this machine, or is found on it, is left ended although it is wanted launched. */
export const staysEnded = (unit: RegistryUnit | undefined, { machine, bootId }: MachineBoot): boolean =>
  unit?.ended !== undefined &&
  unit.targetState === 'launched' &&
  (unit.ended.machine !== machine || unit.ended.bootId === bootId || unit.ended.bootId === ranElsewhere)

export type EndedRunInput = {
  readonly unit: RegistryUnit
  readonly runtime: UnitRuntime
  /** Started on this machine, and not stopped since. */
  readonly isLaunched: boolean
  /** Why it is not as it should be. */
  readonly reason: UnitReason | undefined
  /** ID of the last order that was taken here. */
  readonly order: string | undefined
  readonly here: MachineBoot
}

/** The end to keep of a unit of this machine; `undefined` for none, `as-is` when that cannot be told now. */
export function endedRunOf({
  unit,
  runtime,
  isLaunched,
  reason,
  order,
  here,
}: EndedRunInput): EndedRun | undefined | 'as-is' {
  if (unit.targetState !== 'launched' || !unit.name.endsWith('.service') || unit.requirements.global) return undefined
  if (!isLaunched || runtime.atMostOne?.wasInterrupted === true) return 'as-is'
  const activity = activityOf(runtime.activeState)
  // One that has not run came here ended, or systemd has forgotten its run.
  return match({ activity, wasStopped: runtime.wasStopped === true, hasRun: hasRun(runtime), before: unit.ended })
    .returnType<EndedRun | undefined | 'as-is'>()
    .with({ activity: P.union('running', 'starting') }, () => undefined)
    .with({ activity: P.union('stopping', 'unknown') }, () => 'as-is')
    .with({ wasStopped: true }, () => undefined)
    .with({ hasRun: true }, () => ({ ...here, hash: unit.hash, reason, order }))
    .with({ before: { machine: here.machine, bootId: here.bootId } }, ({ before }) => before)
    .with({ before: P.nonNullable }, ({ before }) => ({ ...before, machine: here.machine, bootId: ranElsewhere }))
    .otherwise(() => 'as-is')
}

/** Exit codes of systemd itself, from before the program began: something is missing here that others may have. */
const isBeforeTheProgram = ({ exit }: UnitRuntime): boolean =>
  exit?.kind === 'exited' && exit.status >= 200 && exit.status <= 243

/** Whether the last start came to a run, which is over. */
const hasRun = (runtime: UnitRuntime): boolean =>
  runtime.invocationId !== undefined &&
  (runtime.job === undefined || ranJobs.has(runtime.job.result)) &&
  !isBeforeTheProgram(runtime)

/** Ends of a start that began; not those of one that was skipped, refused or called off. */
const ranJobs: ReadonlySet<string> = new Set(['done', 'failed', 'timeout'])
