/** Tracks the external interface while the service runs, and finds it again when its MTU or address changes. */

import type { NetworkState } from '@cluster/net-state'
import { createTrigger } from '@cluster/prelude'
import { validateExternalInterface } from './await-start.ts'
import type { FlannelEvents } from './events.ts'
import type { ExternalInterface } from './external.ts'
import type { OverlayDeps } from './membership.ts'

type ExternalFollowerOptions = Pick<OverlayDeps, 'findExternal' | 'clock'> & {
  readonly first: ExternalInterface
  /** Throws if the overlay cannot use the new interface; the previous one then stays in use. */
  readonly check: (found: ExternalInterface, signal: AbortSignal) => Promise<void>
  /** Called after the switch to the new interface. */
  readonly onChange: (found: ExternalInterface, before: ExternalInterface, signal: AbortSignal) => Promise<void>
  readonly intervalMs: number
  readonly events: Pick<FlannelEvents, 'externalChanged' | 'externalMissing'>
}

export function createInterfaceTracker(options: ExternalFollowerOptions) {
  const { first, findExternal, check, onChange, intervalMs, clock, events } = options
  const trigger = createTrigger(clock)
  let external = first
  let isStale = false
  let isMissing = false

  async function search(signal: AbortSignal): Promise<void> {
    const found = validateExternalInterface(await findExternal(signal))
    if (isSame(found, external)) return
    await check(found, signal)
    const before = external
    external = found
    events.externalChanged(found)
    await onChange(found, before, signal)
  }

  return {
    external: () => external,
    /** Compares the interface with the observed kernel state, and schedules a new search if they differ. */
    look({ links, addresses }: NetworkState) {
      const link = links.find(({ name }) => name === external.device)
      const hasAddress = addresses.some(
        ({ device, address }) => device === external.device && address.split('/')[0] === external.interfaceAddress,
      )
      if (link !== undefined && link.mtu === external.mtu && hasAddress && !isMissing) return
      isStale = true
      trigger.notify()
    },
    /** Looks up the external interface again whenever `look` has detected a change, until the signal aborts. */
    async run(signal: AbortSignal) {
      while (!signal.aborted) {
        await trigger.wait(intervalMs, signal)
        if (!isStale || signal.aborted) continue
        isStale = false
        try {
          await search(signal)
          isMissing = false
        } catch (error) {
          if (!isMissing && !signal.aborted) events.externalMissing(error)
          isMissing = true
        }
      }
    },
  }
}

const isSame = (one: ExternalInterface, other: ExternalInterface): boolean =>
  (['device', 'mtu', 'interfaceAddress', 'publicIp'] as const).every((field) => one[field] === other[field])
