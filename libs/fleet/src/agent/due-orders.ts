/** Finds the orders (one-time start, stop or restart requests) that this machine must carry out now. */
import type { TargetUnit } from '@cluster/scheduler'
import type { ClusterView } from '../registry/cluster-view.ts'
import { isTimelyOrder } from '../registry/stored-value.ts'
import type { ManagedUnits } from './managed-units.ts'
import type { DueOrder } from './round-plan.ts'

/**
 * For each unit, the latest order that the agent has not taken yet. The unit's state keeps it, because the order's key
 * may expire while the start is held.
 *
 * @param wanted units that this machine should have
 * @param nowMs wall-clock time
 */
export function dueOrders(
  managed: ManagedUnits,
  wanted: readonly TargetUnit[],
  view: ClusterView,
  ownId: string,
  nowMs: number,
): readonly DueOrder[] {
  const due = new Map<string, DueOrder>()
  for (const { name, targetState } of wanted) {
    // A unit that has moved here must not repeat an order that its previous machine carried out.
    const inherited = view.units.get(name)?.ended?.order
    if (inherited !== undefined) managed.dispatch(name, { type: 'order-inherited', order: inherited })
    if (targetState !== 'loaded' && targetState !== 'launched') continue
    const { dueOrder, takenOrder = '' } = managed.get(name)
    const stored = view.orders
      .get(name)
      ?.findLast(({ id, machine }) => (machine === undefined || machine === ownId) && isTimelyOrder(id, nowMs))
    const order = stored === undefined ? dueOrder : { ...stored, unit: name }
    if (order !== undefined && order.id > takenOrder) due.set(name, order)
  }
  for (const [name, { dueOrder }] of managed.entries()) {
    if (dueOrder !== undefined && !due.has(name)) managed.dispatch(name, { type: 'order-due', order: undefined })
  }
  for (const [name, order] of due) managed.dispatch(name, { type: 'order-due', order })
  return [...due.values()]
}
