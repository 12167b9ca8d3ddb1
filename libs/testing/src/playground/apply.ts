/** `fleetctl apply` for files in memory. */
import type { FleetClient } from '@cluster/fleet-api/browser'
import { commitRevision } from '@cluster/fleet-ops'
import { buildRevision, createSourceTree } from '@cluster/rollout'

/** The texts of an application's files, by path. */
export type Files = Readonly<Record<string, string>>

/** Commits the files as the application's next revision. Returns why not, one line each; none if it is committed. */
export async function applyFiles(fleet: FleetClient, name: string, files: Files): Promise<readonly string[]> {
  const built = buildRevision({ name, files: createSourceTree(files) })
  if (!built.ok) return built.error.map(({ path, line, message, remedy }) => `${path}:${line}: ${message}; ${remedy}`)
  const options = { isForced: true, mayPrune: true, isRetry: true }
  const plan = await fleet.planApplication(name, { revision: built.value.revision, isForced: true })
  if (plan.refusals.length > 0) return plan.refusals.flatMap(({ text, hint }) => [text, hint])
  await commitRevision({ fleet }, plan, built.value, options)
  return []
}
