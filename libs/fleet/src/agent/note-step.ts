/** Updates the record of a unit after a step was done, or has failed. */
import type { TargetUnit } from '@cluster/scheduler'
import { diagnoseError } from '@cluster/unit-manager'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import type { Step } from './round-plan.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * @param wanted what the machine should have of the unit
 * @param hash of the text that the registry has
 */
export function noteDone(
  record: UnitRecord,
  { kind, order }: Step,
  wanted: TargetUnit | undefined,
  hash: string | undefined,
  stepNumber: number,
): void {
  const before = record.progress
  record.failure = undefined
  if (order !== undefined) record.order = order
  switch (kind) {
    case 'unload':
      record.progress = undefined
      record.startId = undefined
      record.wait = undefined
      break
    case 'load':
      if (wanted?.hasEnded === true && hash !== undefined) {
        record.progress = { state: 'launched', hash, launchedHash: hash }
      } else record.progress = before?.state === 'launched' ? { ...before, hash } : { state: 'loaded', hash }
      break
    case 'stop':
      record.startId = undefined
      record.wait = undefined
      // An order does not change what is wanted: the unit is not started again because somebody stopped it.
      if (order === undefined || wanted?.targetState !== 'launched') {
        record.progress = { state: 'loaded', hash: before?.hash }
      }
      break
    case 'start':
    case 'restart':
      record.hasStartJob = true
      record.startId = stepNumber
      // What is only wanted loaded is left alone when it runs, whoever started it.
      if (wanted?.targetState === 'launched') {
        record.progress = { state: 'launched', hash: before?.hash, launchedHash: wanted.hash }
      }
      break
    default:
      kind satisfies never
  }
}

/** @param wish what is wanted of the unit: once that is something else, the failure is over */
export function noteFailure(
  record: UnitRecord,
  { kind, order }: Step,
  error: unknown,
  unit: RegistryUnit | undefined,
  wish: string,
): void {
  if (order !== undefined) record.order = order
  record.failure = {
    reason: diagnoseError(record.name, unit?.text ?? '', error),
    job: kind === 'load' ? undefined : { kind: kind === 'unload' ? 'stop' : kind, result: 'failed' },
    wish,
    invocation: record.invocation,
  }
}
