/** What the loss of machines would do to the store, the brake and the engine's leader. */
import { canAcknowledge, failureTolerance } from '@cluster/fleet-api/internal'
import { findStoreMembers, pluralize } from '@cluster/fleet-ops/internal'
import { applyRescheduleBrake, createPlanner, type EngineTask, type Planner } from '@cluster/scheduler'
import type { Cluster } from './cluster.ts'
import type { Tone } from './status.ts'

/** A consequence other than the move of a unit, as a sentence. */
export type Effect = {
  readonly kind: 'store' | 'brake' | 'leader' | 'data' | 'units'
  readonly tone: Tone
  readonly text: string
}

/** The effect on the store; `undefined` if none of the machines has a member that works. Its tone is `failed` without a quorum. */
export function storeEffect({ details: { store }, machines }: Cluster, lost: readonly string[]): Effect | undefined {
  if (store === undefined) return undefined
  const gone = new Set(lost.flatMap((id) => findStoreMembers(id, store, machines)))
  if (![...gone].some((member) => member.votes && canAcknowledge(member))) return undefined
  const members = store.members.map((member) => (gone.has(member) ? { ...member, behind: undefined } : member))
  const voters = members.filter(({ votes }) => votes)
  const left = `${voters.filter(canAcknowledge).length} of ${pluralize(voters.length, 'member')}`
  const mayFail = failureTolerance(members)
  if (mayFail < 0) {
    const text = `The store would have ${left}, and no quorum. Units on other machines keep running, but nothing can move or be changed.`
    return { kind: 'store', tone: 'failed', text }
  }
  const text = `The store goes on with ${left}, and may lose ${mayFail === 0 ? 'no' : mayFail} more.`
  return { kind: 'store', tone: mayFail === 0 ? 'waiting' : 'ok', text }
}

/** The loss of a drained or rebooting machine is no sign of a broken network, so the brake neither counts it nor holds its units. */
export const isPlannedLoss = ({ machines }: Cluster, id: string): boolean =>
  machines.get(id)?.cordon === 'draining' || machines.get(id)?.reboot?.state === 'cleared'

/**
 * The instances above their group's count on these machines, without the spares of steps that are under way. The leader
 * keeps such an instance while a member is unavailable, but removes it once its machine is lost, whatever the brake does.
 * Applications in an update are left out, because a rollback may need their instances.
 */
export const findLostSurplus = ({ details, units }: Cluster, lost: readonly string[]): readonly string[] =>
  details.applications
    .filter(({ state }) => state !== 'rolling' && state !== 'paused')
    .flatMap(({ groups }) => groups)
    .flatMap(({ members = [] }) => members)
    .flatMap(({ unit, role }) => (role === 'leaving' && lost.includes(units.get(unit)?.machineId ?? '') ? unit : []))

/** Whether the brake would keep the units on the lost machines. Moves of the last minute are not known here. */
export function brakeEffect(
  cluster: Cluster,
  machineIds: readonly string[],
  tasks: readonly EngineTask[],
): Effect | undefined {
  const { details, machines, units, nowMs } = cluster
  const policy = details.brakePolicy
  const lost = machineIds.filter((id) => !isPlannedLoss(cluster, id))
  if (policy === 'off' || !lost.some((id) => cluster.unitsOn(id).length > 0)) return undefined
  const until = 'until the machines return, or an admin releases it'
  if (details.brake?.kind === 'held')
    return {
      kind: 'brake',
      tone: 'waiting',
      text: `The brake holds already, and would hold these units too, ${until}.`,
    }
  const lostAtMs = new Map(lost.map((id) => [id, nowMs]))
  for (const { id, state, downSinceMs } of machines.values())
    if (state === 'lost' && downSinceMs !== undefined && !isPlannedLoss(cluster, id)) lostAtMs.set(id, downSinceMs)
  if ([...lostAtMs.values()].filter((atMs) => atMs > nowMs - policy.windowMs).length <= policy.freeLosses)
    return undefined
  const decision = applyRescheduleBrake(
    // Units that leave a drained machine are not counted.
    tasks.filter(({ machine }) => lostAtMs.has(machine)),
    {
      nowMs,
      placedUnits: [...units.values()].filter(({ machineId }) => machineId !== undefined).length,
      liveMachines: new Set([...cluster.upMachines().keys()].filter((id) => !lostAtMs.has(id))),
      history: { lostAtMs, movedAtMs: [] },
    },
    policy,
  )
  if (decision.kind === 'allowed') return undefined
  const { wouldMove, allowed, placedUnits } = decision.reason
  const text = `The brake would hold: ${wouldMove} of ${placedUnits} units would move at once, and it allows ${allowed}. They stay ${until}.`
  return { kind: 'brake', tone: 'waiting', text }
}

/** Warns that the brake may hold after all, because it also counts the moves after a recent loss. */
export function recentLossEffect(cluster: Cluster, lost: readonly string[]): Effect | undefined {
  const { details, machines, label, nowMs } = cluster
  const policy = details.brakePolicy
  if (policy === 'off' || lost.every((id) => isPlannedLoss(cluster, id))) return undefined
  const recent = [...machines.values()].find(
    ({ id, state, downSinceMs = 0 }) =>
      state === 'lost' && downSinceMs > nowMs - policy.windowMs && !isPlannedLoss(cluster, id),
  )
  const text = recent && `${label(recent.id)} was lost just now. Its moves count towards the brake, which may hold.`
  return text === undefined ? undefined : { kind: 'units', tone: 'waiting', text }
}

export function leaderEffect({ details, label }: Cluster, lost: readonly string[]): Effect | undefined {
  const leader = details.engine?.machineId
  if (leader === undefined || !lost.includes(leader)) return undefined
  return { kind: 'leader', tone: 'idle', text: `${label(leader)} leads the engine; another member takes over first.` }
}

/** The scheduler of this page is that of the fleetd that answers, which need not be the one that decides. */
export function versionEffect({ details: { version, leaderVersion } }: Cluster): Effect | undefined {
  if (version === undefined || leaderVersion === undefined || version === leaderVersion) return undefined
  const text = `This is the answer of fleetd ${version}. The leader runs ${leaderVersion}, and may decide differently.`
  return { kind: 'leader', tone: 'waiting', text }
}

const heldPlanners = new WeakMap<object, Planner>()

/** A planner that, like the engine, leaves units on the lost machines for which the brake holds. */
export function plannerWithBrake(cluster: Cluster): Planner {
  const [planner, { brake }] = [cluster.planner(), cluster.details]
  if (brake?.kind !== 'held') return planner
  const { state } = cluster.snapshot()
  const unconfirmedMachines = [...cluster.details.unconfirmedMachines, ...brake.lostMachines]
  const held = heldPlanners.get(state) ?? createPlanner({ ...state, unconfirmedMachines }, planner.policy)
  heldPlanners.set(state, held)
  return held
}
