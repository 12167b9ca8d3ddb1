/**
 * `units/N/order`: something to do once with a unit. (A target state, in contrast, is kept.) An addition to fleet's
 * API. An order that no machine would take is refused, so that nobody waits for it.
 */
import type { UnitOrder } from '@cluster/fleet-api'
import type { ClusterView, RegistryOrder, RegistryUnit } from '../registry/cluster-view.ts'
import type { Registry } from '../registry/registry.ts'
import { isTimelyOrder } from '../registry/stored-value.ts'
import type { RouteHandler } from './context.ts'
import { errorReply } from './reply.ts'
import { canExist, noSuchUnit, readableUnit } from './units.ts'

/** So often somebody else may be quicker with an order to the same machines. */
const attemptsMax = 10

export const orderUnit: RouteHandler<'order'> = async ({ registry, nowMs }, { name, input, signal, noteChange }) => {
  noteChange(input.kind)
  if (!canExist(name)) return noSuchUnit()
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const stored = await registry.readUnit(name, signal)
    if (stored === undefined) return noSuchUnit()
    const unit = readableUnit(stored, name)
    const objection = await objectionTo(input, unit, stored, registry, signal)
    if (objection !== undefined) return errorReply(409, objection)
    const { kind, machineId: machine } = input
    const id = nextOrderId(name, stored, nowMs())
    const order: RegistryOrder = { id, kind, machine }
    const before = stored.orders.get(name)?.find((other) => other.machine === machine)
    const given = await registry.api.giveOrder(name, order, before, signal)
    if (given.ok) return id
  }
  return errorReply(409, `others give orders to ${name} all the time: try again`)
}

/** Why nobody would carry the order out; `undefined`: somebody will. */
async function objectionTo(
  { machineId }: UnitOrder,
  unit: RegistryUnit,
  { states, machines }: ClusterView,
  registry: Registry,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { name } = unit
  if (unit.targetState !== 'launched' && unit.targetState !== 'loaded') {
    return `no machine has ${name}: nobody wants it loaded; start it first`
  }
  const isListed = async (id: string): Promise<boolean> => (await registry.readMachine(id, signal)) !== undefined
  const havers = [...(states.get(name)?.keys() ?? [])]
  if (machineId !== undefined) {
    if (!(await isListed(machineId))) return `there is no machine ${machineId}, or it is lost`
    const hasIt = unit.requirements.global ? havers.includes(machineId) : unit.machine === machineId
    return hasIt ? undefined : `${name} is not on machine ${machineId}`
  }
  if (unit.machine !== undefined && !unit.requirements.global) {
    return machines.has(unit.machine) ? undefined : `machine ${unit.machine}, which has ${name}, is lost`
  }
  // A scheduled unit that some machine has but none is to have is just being moved: the next one takes the order.
  for (const id of havers) if (await isListed(id)) return undefined
  return `no machine has ${name}: "fleetctl why ${name}" shows the reason`
}

/** Later than every order that the unit was given before, also by machines whose clocks are ahead. */
function nextOrderId(unit: string, { states, orders }: ClusterView, nowMs: number): string {
  const given = (orders.get(unit) ?? []).map(({ id }) => id)
  const taken = [...(states.get(unit)?.values() ?? [])].map(({ report }) => report?.order ?? '')
  const latest = Math.max(0, ...[...given, ...taken].filter((id) => isTimelyOrder(id, nowMs)).map(Number))
  return String(Math.max(nowMs, latest + 1)).padStart(13, '0')
}
