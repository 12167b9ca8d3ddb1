/**
 * Publishes which working members of the store this machine cannot reach, so that every machine can report it. A member
 * that is down for all is not published: a thousand agents would each write that. While all members are reached, this
 * loop sends and writes nothing.
 */
import type { FleetStoreMember } from '@cluster/fleet-api'
import type { Clock, Random } from '@cluster/prelude'
import { createTrigger } from '@cluster/prelude'
import { type UnreachedMember, unreachedMembersMax } from '../registry/codec.ts'

export type StoreAccessOptions = {
  readonly list: () => Promise<readonly FleetStoreMember[]>
  /** Called when `unreached` has a new value. */
  readonly onChange: () => void
  readonly clock: Clock
  readonly random: Random
}

/** A member counts as unreached when two lists in a row say so, because one that has just started is missed once. */
const confirmMs = 3000
/** While a member is down or unreached, either may change without a change of this machine's own connections. */
const recheckMs = 90_000

export function createStoreAccess(options: StoreAccessOptions) {
  const { onChange, clock, random } = options
  const trigger = createTrigger(clock)
  let seen: readonly UnreachedMember[] = []
  let published: readonly UnreachedMember[] = []
  let dueMs = Number.POSITIVE_INFINITY
  const checkIn = (delayMs: number): void => {
    dueMs = clock.monotonicMs() + delayMs
    trigger.notify()
  }
  const checkLater = (): void => checkIn(recheckMs * (0.5 + random.next() / 2))

  async function list(): Promise<readonly FleetStoreMember[]> {
    const members = await options.list()
    const before = seen
    seen = members
      .flatMap(({ id, unreachedPort }) => (unreachedPort === undefined ? [] : { member: id, port: unreachedPort }))
      .slice(0, unreachedMembersMax)
    const confirmed = seen.filter(({ member }) => before.some((each) => each.member === member))
    if (JSON.stringify(confirmed) !== JSON.stringify(published)) {
      published = confirmed
      onChange()
    }
    if (confirmed.length < seen.length) checkIn(confirmMs)
    else if (seen.length > 0 || members.some(({ behind }) => behind === undefined)) checkLater()
    else dueMs = Number.POSITIVE_INFINITY
    return members
  }

  return {
    /** The members. Each answer also updates `unreached`. */
    list,
    unreached: () => (published.length === 0 ? undefined : published),
    /** Lists the members now, because the store's client has lost or regained one. */
    check: () => checkIn(0),
    async run(signal: AbortSignal): Promise<void> {
      while (!signal.aborted) {
        await trigger.wait(Math.min(dueMs - clock.monotonicMs(), recheckMs), signal)
        if (signal.aborted || clock.monotonicMs() < dueMs) continue
        checkLater()
        // Not awaited, so that a silent member cannot delay the shutdown. The heartbeat reports a store that is away.
        list().catch(() => undefined)
      }
    },
  }
}
