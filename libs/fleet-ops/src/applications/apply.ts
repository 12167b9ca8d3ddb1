/** `apply` of `FleetOps`: build, plan, commit and wait, with every failure as an error. */

import type { ApplicationPlan, ApplicationStatus } from '@cluster/fleet-api'
import { assert } from '@cluster/prelude'
import { createSourceTree, type SourceEntry, type SourceTree } from '@cluster/rollout'
import type { OpsContext } from '../context.ts'
import { outcomeError } from '../data/outcome-errors.ts'
import type { ApplicationEvent } from '../effects/rollout.ts'
import { FleetOpsError, refusedError } from '../errors.ts'
import { buildApplication } from '../files/build-application.ts'
import { runOperation } from '../wait/poll.ts'
import { type CommitOptions, commitRevision } from './commit-revision.ts'
import { renderApplicationOutcome } from './outcome-text.ts'
import type { PlanOptions } from './plan-revision.ts'
import { pruneRefusal } from './plan-revision.ts'
import { type ApplicationPreview, previewApplication } from './preview.ts'
import { readRevisionFacts } from './revision-facts.ts'
import { watchApplication } from './watch-application.ts'

/**
 * The contents of an application's directory by relative path: unit files, Quadlet files and plain files, or a Compose
 * project. A `SourceEntry` can make a file executable, and stream a large one.
 */
export type ApplicationFiles = Readonly<Record<string, string | Uint8Array | SourceEntry>>

const isTree = (files: ApplicationFiles | SourceTree): files is SourceTree => typeof files.get === 'function'

/** Builds a revision from `files`, and plans it. */
export async function previewFiles(
  context: OpsContext,
  name: string,
  files: ApplicationFiles | SourceTree,
  options: PlanOptions,
): Promise<ApplicationPreview> {
  const built = await buildApplication({
    name,
    directoryName: name,
    files: isTree(files) ? files : createSourceTree(files),
    ...(await readRevisionFacts(context, options.secrets)),
  })
  if (!built.ok) {
    const errors = built.error.filter(({ severity }) => severity === 'error')
    const lines = errors.map(({ path, line, message }) => `${path === '' ? name : `${path}:${line}`}: ${message}`)
    throw new FleetOpsError('fleet-ops/invalid-unit', lines.join('\n'), { hint: errors[0]?.remedy })
  }
  return await previewApplication(context, built.value, { ...options, isNamed: true })
}

/** Builds a revision from `files` and commits it. Resolves to the committed plan. */
export async function commitFiles(
  context: OpsContext,
  name: string,
  files: ApplicationFiles | SourceTree,
  options: CommitOptions,
): Promise<ApplicationPlan> {
  const { plan, content, secrets } = await previewFiles(context, name, files, options)
  if (plan.refusals.length > 0) throw refusedError(plan.refusals)
  if (plan.pruned.length > 0 && !options.mayPrune)
    throw refusedError([{ ...pruneRefusal(plan), hint: 'pass mayPrune to do that' }])
  return await commitRevision(context, plan, content, { ...options, isNamed: true, secrets })
}

/** Waits until the update of a committed plan is done or paused for a canary, and throws at any other outcome. */
export async function awaitUpdate(
  context: OpsContext,
  plan: ApplicationPlan,
  timeoutMs: number | undefined,
  onEvent: ((event: ApplicationEvent) => void) | undefined,
): Promise<ApplicationStatus> {
  const { application, revision } = plan
  const watch = watchApplication(context, application, { kind: 'revision', revision, plan }, { timeoutMs })
  const outcome = await runOperation(watch, onEvent)
  const { kind, status, pending = [], running = [] } = outcome
  const update = `revision ${revision} of ${application}`
  switch (kind) {
    case 'done':
    case 'paused':
      assert(status !== undefined, 'an application that is done or paused exists')
      return status
    case 'rolled-back':
    case 'halted': {
      const failure = status?.newest.failure
      const cause = failure === undefined ? '' : `: ${failure.unit}: ${failure.reason.message}`
      throw new FleetOpsError(`fleet-ops/${kind}`, `${update} was ${kind === 'halted' ? kind : 'rolled back'}${cause}`)
    }
    case 'superseded':
    case 'destroyed':
      throw new FleetOpsError('fleet-ops/withdrawn', `another client has ${kind} ${update}`)
    case 'not-ready':
      throw new FleetOpsError(
        'fleet-ops/start-failed',
        `${pending.map(({ unit }) => unit).join(', ')} did not get ready`,
      )
    case 'restore-failed':
      throw outcomeError('fleet-ops/transfer-failed', renderApplicationOutcome(application, outcome))
    case 'not-stopped':
      throw new FleetOpsError('fleet-ops/stop-failed', `${running.join(', ')} did not stop`)
    case 'timeout':
      throw new FleetOpsError('fleet-ops/timeout', `${update} did not finish in time`, { hint: 'the update continues' })
  }
}
