/** The order of the week's operations. It depends only on the seed. */
import { type Random, seededRandom } from '@cluster/prelude'

export const agents = ['m4', 'm5'] as const

/** The first three are members of the store. */
export const machines = ['m1', 'm2', 'm3', ...agents] as const

export type Machine = (typeof machines)[number]

/** A machine by its name, or by the role that it has when the operation begins. */
export type Target = Machine | 'leader' | 'database'

const routineKinds = [
  'update',
  'bad-update',
  'change-web-login',
  'change-database-password',
  'back-up',
  'move-web',
  'move-database',
  'renew-certificates',
  'rotate-ca',
] as const

export type Operation =
  | { readonly kind: (typeof routineKinds)[number] | 'night' }
  | { readonly kind: 'drain' | 'reboot'; readonly target: Target }
  | { readonly kind: 'power-cut'; readonly target: Target; readonly offSeconds: number }

/** A machine is back before it counts as lost, or long after that. */
const offSeconds = [2, 40]

/**
 * A restart hides a leak. So `m5` never goes down, and `m1` only as the leader, in this many days: the checker needs an
 * agent and a member that run through the second half.
 */
export const daysWithLeaderFaults = 2

/** The operations, without end. Each day has every kind, in an order of its own, and ends with its night. */
export function* scheduleOperations(seed: number): Generator<Operation, never> {
  const random = seededRandom(seed)
  for (let day = 0; ; day += 1) {
    const others: readonly Target[] = day < daysWithLeaderFaults ? ['leader'] : ['m2', 'm3', 'm4']
    const faults = shuffle(offSeconds, random).flatMap((seconds, index): Operation[] => {
      const target = (): Target => (index === 0 ? 'database' : pick(others, random))
      return [
        { kind: 'reboot', target: target() },
        { kind: 'power-cut', target: target(), offSeconds: seconds },
      ]
    })
    const drain: Operation = { kind: 'drain', target: pick(machines, random) }
    yield* shuffle([...routineKinds.map((kind) => ({ kind })), drain, ...faults], random)
    yield { kind: 'night' }
  }
}

const shuffle = <Item>(items: readonly Item[], random: Random): Item[] =>
  items
    .map((item) => ({ item, rank: random.next() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ item }) => item)

const pick = (targets: readonly Target[], random: Random): Target => shuffle(targets, random)[0] ?? 'database'
