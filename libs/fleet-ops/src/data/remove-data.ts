/** Deletes the copies of data that no unit uses, and puts copies into words. Machines are named by their full ID. */

import { type FleetDataCopy, type FleetHomes, isFleetApiError } from '@cluster/fleet-api'
import { isPathWithin } from '@cluster/prelude'
import { excludedKey } from '@cluster/rollout'
import type { OpsContext } from '../context.ts'
import { FleetOpsError } from '../errors.ts'
import { shellQuoted } from '../text.ts'
import { formatBytes } from './backups.ts'

/** What a removal has done. Each of `kept` has `usedBy` or an `obstacle`. */
export type DataRemoval = { readonly removed: readonly FleetDataCopy[]; readonly kept: readonly FleetDataCopy[] }

/** Whether the machine would delete the copy now. */
export const isRemovable = ({ usedBy, obstacle }: FleetDataCopy): boolean =>
  usedBy.length === 0 && obstacle === undefined

/** `loss`: what only this copy may have, as a clause. It is set if the caller has named the copy's machine. */
type UnusedCopy = FleetDataCopy & { readonly loss?: string | undefined }

/**
 * The unused copies of a unit, an application or a data directory, on one machine or on all. A copy on a former home is
 * removable only with `machineId`: the cluster cannot know that the present home has all of its files.
 *
 * @throws FleetApiError
 */
export async function findUnusedCopies(
  context: OpsContext,
  of: string,
  machineId?: string,
): Promise<readonly UnusedCopy[]> {
  const { fleet, signal } = context
  const all = await fleet.listDataCopies({ of }, signal)
  const homes = await fleet.listHomes(signal)
  const withLoss = async (copy: FleetDataCopy): Promise<UnusedCopy> => {
    const loss = await (copy.kind === 'place' ? findLoss : findFormerHomeLoss)(context, copy, homes)
    if (loss === undefined) return copy
    if (machineId !== undefined) return { ...copy, loss }
    const command = `fleetctl data remove ${shellQuoted(copy.unit)} ${copy.machineId}`
    return { ...copy, obstacle: `${loss}; to delete it, name its machine: ${command}` }
  }
  return await Promise.all(all.filter((copy) => (machineId ?? copy.machineId) === copy.machineId).map(withLoss))
}

/** What only this copy may have, as a clause. */
async function findLoss(context: OpsContext, copy: FleetDataCopy, homes: FleetHomes): Promise<string | undefined> {
  const backups = homes.backups?.filter(({ application }) => application === copy.application) ?? []
  const left = backups.flatMap(({ copies }) => copies).filter(({ machine }) => machine === copy.machineId)
  if (left.some(({ hasDiverged }) => hasDiverged)) return 'this copy may have writes that the restored copy lacks'
  if (!isRemovable(copy)) return undefined
  const excluded = backups.flatMap((each) => each.excluded).filter((name) => isPathWithin(excludedKey(name), copy.data))
  if (excluded.length > 0)
    return `it may have the only copy of ${[...new Set(excluded)].join(', ')}, which backups and moves leave out`
  return await findFormerHomeLoss(context, copy, homes)
}

const findFormerHomeLoss = async (context: OpsContext, copy: FleetDataCopy, homes: FleetHomes) =>
  isRemovable(copy) && (await isOnFormerHome(context, copy, homes))
    ? 'it is on a former home, and may have files that the present home lacks'
    : undefined

/** Whether a sticky unit that still exists has left this copy, and now has the same data directory on another machine. */
async function isOnFormerHome(
  { fleet, signal }: OpsContext,
  copy: FleetDataCopy,
  { homes, dataCopies = [] }: FleetHomes,
) {
  const current = dataCopies.filter(({ data, isFormer }) => data === copy.data && !isFormer)
  if (current.some(({ machineId }) => machineId === copy.machineId)) return false
  const sticky = current.filter(({ unit }) => homes.some((home) => home.unit === unit))
  return (await Promise.all(sticky.map(({ unit }) => fleet.getUnit(unit, signal)))).some((unit) => unit !== undefined)
}

/** All copies of an application, as they will be once its units are destroyed. @throws FleetApiError */
export async function findApplicationCopies(
  { fleet, signal }: OpsContext,
  application: string,
  units: readonly string[],
) {
  const copies = await fleet.listDataCopies({ of: `${application}/`, includesUsed: true }, signal)
  return copies.map((copy): FleetDataCopy => ({ ...copy, usedBy: copy.usedBy.filter((unit) => !units.includes(unit)) }))
}

/** Fails unless the caller may delete these copies, so that an application is not destroyed in vain. @throws FleetApiError */
export async function requireRemovalRight(
  { fleet, signal }: OpsContext,
  [first]: readonly FleetDataCopy[],
): Promise<void> {
  if (first !== undefined) await fleet.removeDataCopies({ machineId: first.machineId, copies: [] }, signal)
}

/** Deletes exactly these copies. Each machine checks again that no unit uses them. @throws FleetApiError */
export async function removeCopies(
  { fleet, signal }: OpsContext,
  copies: readonly FleetDataCopy[],
): Promise<DataRemoval> {
  const kept = copies.filter((copy) => !isRemovable(copy))
  const removed: FleetDataCopy[] = []
  for (const [machineId, own] of Map.groupBy(copies.filter(isRemovable), (copy) => copy.machineId)) {
    const request = { machineId, copies: own.map(({ data, path }) => ({ data, path })) }
    const left = await fleet.removeDataCopies(request, signal).catch((error: unknown) => {
      const answer = isFleetApiError(error) ? error.answer : undefined
      if (answer?.status !== 409) throw error
      return own.map((copy) => ({ ...copy, obstacle: answer.message }))
    })
    kept.push(...left)
    removed.push(...own.filter(({ path }) => !left.some((copy) => copy.path === path)))
  }
  return { removed, kept }
}

/** The copies that are gone. @throws FleetOpsError `fleet-ops/data-kept` */
export function requireRemoved({ removed, kept }: DataRemoval): readonly FleetDataCopy[] {
  const [first] = kept
  if (first === undefined) return removed
  const message = [`${kept.length} of ${kept.length + removed.length} copies stay`, ...kept.map(describeKeptCopy)].join(
    '\n  ',
  )
  throw new FleetOpsError('fleet-ops/data-kept', message, { unit: first.unit, machineId: first.machineId })
}

/** `/var/lib/shop on ID (1.5G, state:shop of db.service)` */
export function describeStoredCopy({ path, machineId, bytes, data, kind, unit }: FleetDataCopy): string {
  const size = bytes === undefined ? 'size unknown' : formatBytes(bytes)
  return `${path} on ${machineId} (${size}, ${data} of ${unit}${kind === 'place' ? '' : ' before a restore'})`
}

/** Why a copy stays. */
export function describeKeptCopy(copy: FleetDataCopy): string {
  const reason = copy.usedBy.length > 0 ? `${copy.usedBy.join(', ')} uses it` : copy.obstacle
  return `Keeps ${describeStoredCopy(copy)}: ${reason}`
}

/** The lines of a preview. */
export const describeRemovalOf = (copies: readonly UnusedCopy[]): readonly string[] =>
  copies.map((copy) => {
    const loss = copy.loss === undefined ? '' : `, although ${copy.loss}`
    return isRemovable(copy) ? `Deletes ${describeStoredCopy(copy)}${loss}` : describeKeptCopy(copy)
  })
