/** `fleetctl apply` for files in memory. */

import type { FleetClient } from '@cluster/fleet-api'
import { commitRevision } from '@cluster/fleet-ops/internal'
import { buildRevision, createSourceTree } from '@cluster/rollout'

/** The texts of an application's files, by path. */
export type Files = Readonly<Record<string, string>>

/**
 * Commits the files as the application's next revision, even if a unit fits on no machine.
 *
 * @returns why they are refused, one line each; none if they are committed
 */
export async function applyFiles(fleet: FleetClient, name: string, files: Files): Promise<readonly string[]> {
  const built = buildRevision({ name, files: createSourceTree(files) })
  if (!built.ok) {
    const errors = built.error.filter(({ severity }) => severity === 'error')
    return errors.map(({ path, line, message, remedy }) => `${path && `${path}:${line}: `}${message}; ${remedy}`)
  }
  const options = { isForced: true, isRetry: true }
  const plan = await fleet.planApplication(name, { ...options, revision: built.value.revision })
  if (plan.refusals.length > 0) return plan.refusals.map(({ text, hint }) => `${text}; ${hint}`)
  await commitRevision({ fleet }, plan, built.value, { ...options, mayPrune: true })
  return []
}
