/** What a reboot does beyond the drain with which it begins, and what its cancellation does. */
import { isFleetApiError } from '@cluster/fleet-api/browser'
import type { OpsContext } from '@cluster/fleet-ops'
import { compareNames, joinTruncated } from '@cluster/fleet-ops/internal'
import { predictAction } from './action-prediction.ts'
import type { Cluster } from './cluster.ts'
import { type Effect, leaderEffect, storeEffect } from './loss-effects.ts'
import { requestReboots } from './request-reboots.ts'
import { holdsRebootSlot } from './status.ts'
import { countOf, shortUnitName } from './text.ts'

/** Each machine costs one plan, and the preview is computed again after each change. */
const simulatedMax = 30

const note = (text: string, tone: Effect['tone'] = 'idle'): Effect => ({ kind: 'units', tone, text })

/** Why fleetd would refuse these reboots, as for a machine whose fleetd is too old. @throws FleetApiError */
export const findRebootRefusal = (context: OpsContext, machines: readonly string[]): Promise<string | undefined> =>
  requestReboots(context, machines, { isDryRun: true }).then(
    () => undefined,
    (error: unknown) =>
      isFleetApiError(error) && error.answer?.status === 409 ? error.answer.message : Promise.reject(error),
  )

/** `headline` is set for several machines, which have no single prediction. */
export function remarksOnReboot(cluster: Cluster, machines: readonly string[]) {
  const drains =
    machines.length > simulatedMax
      ? []
      : machines.map((id) => predictAction(cluster, { kind: 'drain', machines: [id] }))
  const predictions = drains.flatMap((drain) => (drain?.ok ? drain.value : []))
  const staying = predictions
    .flatMap(({ unplaced }) => unplaced.items)
    .flatMap(({ unit, stays }) => (stays ? shortUnitName(unit) : []))
    .sort(compareNames)
  const blocked = predictions.flatMap(({ moves }) => moves.items.flatMap(({ step }) => step?.waitsFor ?? []))
  const stores = machines.flatMap((id) => storeEffect(cluster, [id]) ?? [])
  const hasNoStore = cluster.details.store === undefined && machines.includes(cluster.details.servedBy ?? '')
  const isSingle = machines.length === 1
  const notes = [
    staying.length > 0 &&
      note(`Down while ${isSingle ? 'it' : 'their machine'} reboots: ${joinTruncated(staying, 8)}.`, 'waiting'),
    machines.length > simulatedMax && note('Units that cannot move are down while their machine reboots.', 'waiting'),
    !isSingle &&
      blocked.length > 0 &&
      note(
        `Some have to wait until ${joinTruncated([...new Set(blocked)].map(shortUnitName), 3)} can serve.`,
        'waiting',
      ),
    stores.find(({ tone }) => tone === 'failed') ?? stores[0],
    hasNoStore && note('The store has no other member, so nothing can move or be changed meanwhile.', 'waiting'),
    isSingle && leaderEffect(cluster, machines),
    machines.includes(cluster.details.servedBy ?? '') &&
      note(`This page has no connection while ${cluster.label(cluster.details.servedBy ?? '')} reboots.`),
    note('Global units stop with their machine. Units that have moved do not move back.'),
  ]
  return {
    ...(!isSingle && {
      headline: `${countOf(machines.length, 'machine')} are drained and rebooted in turn, the leader last`,
    }),
    notes: notes.filter((each) => each !== undefined && each !== false),
  }
}

export function remarksOnRebootCancellation({ machines, label }: Cluster, ids: readonly string[]) {
  const queued = ids.flatMap((id) => machines.get(id) ?? []).filter(({ reboot }) => reboot !== undefined)
  const [first, second] = queued
  const notes = queued
    .filter(holdsRebootSlot)
    .map(({ id, reboot }) =>
      reboot?.state === 'leaving'
        ? note(`${label(id)} takes units again. Those that have moved do not move back.`)
        : note(`The reboot of ${label(id)} has begun. The next machine no longer waits for it to recover.`, 'waiting'),
    )
  const isAutomatic = queued.some(({ reboot }) => reboot?.source !== undefined && reboot.source !== 'operator')
  return {
    headline:
      first === undefined
        ? 'No such reboot is in the queue any more'
        : `${second === undefined ? `${label(first.id)} leaves` : `${countOf(queued.length, 'machine')} leave`} the queue`,
    notes: [...notes, ...(isAutomatic ? [note('A machine that has asked by itself asks again later.')] : [])],
  }
}
