/** The methods of `FleetOps` for applications and their secrets. */

import type { ApplicationStatus } from '@cluster/fleet-api'
import { assert } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { requireSaved } from '../data/outcome-errors.ts'
import { findApplicationCopies, removeCopies, requireRemovalRight, requireRemoved } from '../data/remove-data.ts'
import { runFirstBackups } from '../data/run-backup.ts'
import type { ApplicationGoal } from '../effects/rollout.ts'
import { FleetOpsError, stateError } from '../errors.ts'
import type { Application, DestroyOptions, FleetOps } from '../fleet-ops.ts'
import { readApplicationHealth } from '../health/application-health.ts'
import { findUnitStates } from '../units/lookup.ts'
import { requireApplicationName, unknownNameError } from '../units/require-name.ts'
import { parseName, type ResolvedName, resolveName } from '../units/resolve-names.ts'
import { defaultTimeoutMs, runOperation } from '../wait/poll.ts'
import { isActiveOrChanging } from '../wait/unit-status.ts'
import { waitForRemoval } from '../wait/wait-for-removal.ts'
import { commitFiles, type FilesContext, previewFiles } from './apply.ts'
import { awaitUpdate, type UpdateWait } from './await-update.ts'
import { countReady } from './outcome-text.ts'
import { hasDifferences } from './preview.ts'
import {
  findGoalOfSecrets,
  findScalableGroup,
  listSecretNames,
  removeSecrets,
  requestDestroy,
  requestRollback,
} from './requests.ts'
import { encodeSecret } from './secret-values.ts'

export function createApplicationMethods(base: FilesContext) {
  const { fleet } = base
  return {
    async apply(typed, files, { signal, timeoutMs, onEvent, ...options } = {}) {
      const context = { ...base, signal }
      const plan = await commitFiles(context, withoutSlash(typed), files, options)
      const { application, revision } = plan
      const wait = { timeoutMs: timeoutMs ?? (options.isRestore ? Infinity : undefined), onEvent }
      const updated = await follow(context, application, { kind: 'revision', revision, plan }, wait)
      if (updated.state !== 'done') return updated
      for (const outcome of await runOperation(runFirstBackups(context, updated, { timeoutMs }), onEvent))
        requireSaved(outcome, { application, revision })
      return updated
    },
    async diff(typed, files, { signal, ...options } = {}) {
      const dryRun = { ...options, isDryRun: true }
      const { plan, warnings } = await previewFiles({ ...base, signal }, withoutSlash(typed), files, dryRun)
      return { ...plan, hasDifferences: hasDifferences(plan), warnings }
    },
    async rollback(typed, { signal, timeoutMs, onEvent, ...request } = {}) {
      const context = { ...base, signal }
      const name = await requireApplicationName(context, typed)
      const plan = await requireFound(context, name, requestRollback(context, name, request))
      return await follow(context, name, { kind: 'revision', revision: plan.revision, plan }, { timeoutMs, onEvent })
    },
    async promote(typed, { signal, ...wait } = {}) {
      const context = { ...base, signal }
      const name = await requireApplicationName(context, typed)
      const revision = await requireFound(context, name, fleet.promoteApplication(name, {}, signal))
      return await follow(context, name, { kind: 'revision', revision }, wait)
    },
    async scale(typed, count, { signal, isForced, ...wait } = {}) {
      const context = { ...base, signal }
      const { group, application, near } = await findScalableGroup(context, typed)
      if (application === undefined) {
        const hint = near ? `Did you mean ${near}?` : 'give a template Replicas= in [X-Fleet], and deploy it with apply'
        throw new FleetOpsError('fleet-ops/not-found', `no application has ${group}`, { hint })
      }
      const request = fleet.scaleApplication(application, { group, count, isForced }, signal)
      const plan = await requireFound(context, application, request)
      return await follow(context, application, { kind: 'scale', plan }, wait)
    },
    async destroy(typed, { signal, removesData, ...options } = {}) {
      const context = { ...base, signal }
      const resolved = await resolveName(context, typed, { includesTemplates: true, includesUnreadable: true })
      if (removesData && resolved.kind !== 'application')
        throw new FleetOpsError('fleet-ops/invalid-argument', 'removesData needs an application, such as "shop/"', {
          hint: 'destroy the unit, and then call removeData',
        })
      if (removesData) await requireRemovalRight(context, await findApplicationCopies(context, resolved.name, []))
      await (resolved.kind === 'application' ? destroyApplication : destroyUnits)(context, resolved, options)
      if (removesData)
        requireRemoved(await removeCopies(context, await findApplicationCopies(context, resolved.name, [])))
    },
    listApplications: async ({ signal } = {}) => (await fleet.listApplications(signal)).map(toApplication),
    async getApplication(typed, { signal } = {}) {
      const context = { ...base, signal }
      const name = await requireApplicationName(context, typed)
      const status = await requireFound(context, name, fleet.getApplication(name, signal))
      const { isHealthy, problems } = await readApplicationHealth(context, status)
      return { ...toApplication(status), isHealthy, problems }
    },
    async history(typed, { signal } = {}) {
      const context = { ...base, signal }
      const name = await requireApplicationName(context, typed)
      return await requireFound(context, name, fleet.applicationHistory(name, signal))
    },
    createSecretKey: async ({ signal } = {}) => (await fleet.createSecretKey({}, signal)).key,
    async setSecrets(typed, values, options = {}) {
      const { signal, only, isForced, hasBackupPassword, timeoutMs = defaultTimeoutMs, onEvent } = options
      const context = { ...base, signal }
      const application = withoutSlash(typed)
      const secrets = Object.entries(values).map(([name, value]) => ({ name, base64: encodeSecret(value), only }))
      const stored = await fleet.setSecrets(application, { secrets, isForced, hasBackupPassword }, signal)
      const goal = await findGoalOfSecrets(context, application, stored)
      if (goal !== undefined) await awaitUpdate(context, application, goal, { timeoutMs, onEvent })
    },
    async listSecrets(typed, { signal } = {}) {
      const { secrets } = await fleet.listSecrets(signal)
      return secrets.filter(({ application }) => typed === undefined || application === withoutSlash(typed))
    },
    async removeSecret(typed, secret, { signal, hasBackupPassword } = {}) {
      const application = withoutSlash(typed)
      const query = { secret, hasBackupPassword: hasBackupPassword || undefined }
      if ((await fleet.removeSecret(application, query, signal)) === 'no-such-secret')
        throw new FleetOpsError('fleet-ops/not-found', `there is no secret ${application}/${secret}`)
    },
  } satisfies Partial<FleetOps>
}

const withoutSlash = (name: string): string => name.replace(/\/$/, '')

const toApplication = (status: ApplicationStatus): Application => ({
  ...status,
  ...countReady(status),
  revision: status.wanted,
})

/** Awaits a request about an application. @throws FleetOpsError `fleet-ops/not-found` */
export async function requireFound<Value>(
  context: OpsContext,
  name: string,
  request: Promise<Value | 'no-such-application'>,
): Promise<Value> {
  const reply = await request
  if (reply !== 'no-such-application') return reply
  throw await unknownNameError(context, parseName(`${name}/`))
}

async function follow(
  context: OpsContext,
  name: string,
  goal: ApplicationGoal,
  { timeoutMs = defaultTimeoutMs, onEvent }: UpdateWait,
): Promise<Application> {
  const status = await awaitUpdate(context, name, goal, { timeoutMs, onEvent })
  assert(status !== undefined, 'an application that is done or paused exists')
  return toApplication(status)
}

async function destroyApplication(
  context: OpsContext,
  resolved: ResolvedName,
  { timeoutMs = defaultTimeoutMs, onEvent, ...request }: DestroyOptions,
): Promise<void> {
  const { name, exists } = resolved
  if (exists) {
    const goal = await requireFound(context, name, requestDestroy(context, name, request))
    await awaitUpdate(context, name, goal, { timeoutMs, onEvent })
    return
  }
  const secrets = await listSecretNames(context, name)
  if (secrets.length === 0) throw await unknownNameError(context, resolved)
  await removeSecrets(context, name, secrets, request)
}

async function destroyUnits(
  context: OpsContext,
  resolved: ResolvedName,
  { timeoutMs = defaultTimeoutMs, onEvent }: DestroyOptions,
): Promise<void> {
  const { fleet, signal } = context
  if (!resolved.exists) throw await unknownNameError(context, resolved)
  const names = resolved.units.map(({ name }) => name)
  const statesBefore = await findUnitStates(fleet, names, signal)
  for (const name of names) await fleet.deleteUnit(name, signal)
  const leftovers = await runOperation(waitForRemoval(context, names, { statesBefore, timeoutMs }), onEvent)
  const running = leftovers.flatMap(({ states }) => states).find(isActiveOrChanging)
  if (running !== undefined)
    throw stateError('fleet-ops/stop-failed', `${running.name} is destroyed, but still runs`, running)
}
