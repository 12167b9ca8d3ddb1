/** `move --leave-data` is an operator's consent that units start on a machine with whatever it has, also with nothing. */
import { dataKey } from '@cluster/unit-file/internal'
import { findGuardedPlaces, hasEnded } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import { failureOf, withCompanions } from '../registry/data-copies.ts'
import type { Registry } from '../registry/registry.ts'
import type { ErrorReply } from './reply.ts'
import { storeRequest } from './step-requests.ts'

/** A unit and its companions of the same application. */
const groupOf = (view: ClusterView, name: string): readonly string[] =>
  withCompanions(view, name).filter((each) => view.records.owner.get(each) === view.records.owner.get(name))

/** Whether a machine has refused to start the unit or a companion without its data. */
export const lacksDataOn = (view: ClusterView, name: string, machine: string): boolean =>
  (view.units.get(name)?.requirements.global === true || view.units.get(name)?.machine === machine) &&
  groupOf(view, name).some((each) => failureOf(view.states.get(each)?.get(machine))?.kind === 'data-missing')

/** The machine no longer expects files in the places of the unit and its companions, until it has seen some again. */
export async function giveUpData({ api }: Registry, view: ClusterView, name: string, machine: string): Promise<void> {
  const given = groupOf(view, name).flatMap((each) =>
    findGuardedPlaces(each, view.units.get(each)?.options ?? []).map(dataKey),
  )
  const key = api.keys.dataInventory(machine)
  const { signal } = new AbortController()
  for (let before = await key.get(); before !== undefined; before = await key.get()) {
    if (!before.entries.some(({ place, hadFiles }) => hadFiles && given.includes(dataKey(place)))) return
    const entries = before.entries.map((entry) =>
      given.includes(dataKey(entry.place)) ? { ...entry, hadFiles: undefined } : entry,
    )
    if ((await key.swap(before, { entries }, signal)) !== undefined) return
  }
}

/** Gives the data up, and restarts the units whose start has failed for lack of it. */
export async function startEmpty(
  registry: Registry,
  view: ClusterView,
  name: string,
  machine: string,
): Promise<ErrorReply | undefined> {
  await giveUpData(registry, view, name, machine)
  for (const unit of groupOf(view, name)) {
    const state = view.states.get(unit)?.get(machine)
    const isRefused =
      hasEnded(state?.activeState ?? '') && ['data-missing', 'dependency'].includes(failureOf(state)?.kind ?? '')
    if (!isRefused || view.units.get(unit)?.targetState !== 'launched') continue
    const refusal = await storeRequest(registry, unit, { kind: 'restart', machine, isForced: true })
    if (refusal !== undefined) return refusal
  }
  return undefined
}
