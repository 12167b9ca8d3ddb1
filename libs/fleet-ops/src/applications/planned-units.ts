/** The units of an application that is not applied yet, as the input of a prediction. */
import { err, ok, type Result } from '@cluster/prelude'
import { type Revision, revisionInstances } from '@cluster/rollout'
import { fleetSettingKeys, readOptionsOrEmpty, renderOptions } from '@cluster/unit-file/internal'
import type { OpsContext } from '../context.ts'

/**
 * The units in the plan of `apply`, without the keys that a unit outside an application cannot have. A replica above the
 * count has no text. The units of deleted files are left out, because they stay until all others have passed.
 *
 * @returns as the error, a message if the name or a unit belongs to another application
 * @throws FleetApiError
 */
export async function listPlannedUnits(
  { fleet, signal }: OpsContext,
  { name, revision }: { readonly name: string; readonly revision: Revision },
): Promise<Result<readonly { readonly unit: string; readonly text: string | undefined }[], string>> {
  const { groups, pruned, refusals } = await fleet.planApplication(name, { revision }, signal)
  const foreign = refusals.find(({ kind }) => kind === 'other-directory' || kind === 'foreign-unit')
  if (foreign !== undefined) return err(foreign.text)
  const scale = groups.flatMap(({ name, scaled }) => (scaled?.isReset === false ? [[name, scaled.count]] : []))
  const wanted = Array.from(revisionInstances(revision, Object.fromEntries(scale)).values(), ({ name, text }) => {
    const options = readOptionsOrEmpty(text).filter((option) => fleetSettingKeys[option.name]?.isApplyOnly !== true)
    return { unit: name, text: renderOptions(options) }
  })
  const surplus = groups
    .flatMap(({ instances }) => instances)
    .filter(({ unit, change }) => change === 'remove' && !pruned.includes(unit))
  return ok([...wanted, ...surplus.map(({ unit }) => ({ unit, text: undefined }))])
}
