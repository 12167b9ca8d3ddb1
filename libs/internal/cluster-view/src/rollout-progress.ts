/** How far the instances of an application have come in an update. */
import type { ApplicationInstance, ApplicationStatus } from '@cluster/fleet-api'
import { unitStatuses } from './status.ts'

/** By the attention that they need. `pending`: ready, with another revision than the wanted one. */
export const stages = ['failed', 'waiting', 'progress', 'pending', 'done'] as const

/** The number of instances in each stage, without spares. */
export type RolloutProgress = Readonly<Record<(typeof stages)[number], number>> & { readonly isUnderWay: boolean }

/** How far one instance has come. */
export function stageOf({ isReady, step, revision, status, role }: ApplicationInstance, { wanted }: ApplicationStatus) {
  const { tone } = unitStatuses[status.kind]
  if (!isReady && (tone === 'failed' || (tone === 'waiting' && step === undefined))) return tone
  if (!isReady || step !== undefined || role !== 'regular') return 'progress'
  return revision === wanted ? 'done' : 'pending'
}

/** Counts instances by stage. */
export function progressOf(instances: readonly ApplicationInstance[], application: ApplicationStatus): RolloutProgress {
  const counts = { failed: 0, waiting: 0, progress: 0, pending: 0, done: 0 }
  for (const instance of instances) if (instance.role === 'regular') counts[stageOf(instance, application)]++
  const isComplete = counts.done === instances.length
  return { ...counts, isUnderWay: !isComplete && ['rolling', 'paused', 'rolling-back'].includes(application.state) }
}

/** How a revision came about: `applied by ann`, `rollback to 7 by ann`. */
export const describeCause = ({ cause, user }: ApplicationStatus['newest']): string =>
  `${cause.kind === 'apply' && !cause.isRestart && !cause.isRetry ? 'applied' : cause.message} by ${user}`
