/** Reads and writes of the keys of coordinated reboots that do not go through a view. */
import type { Kv } from '@cluster/kv'
import type { RebootRequest, RebootWrite } from '@cluster/rollout'
import { isSlotOf } from '@cluster/rollout/internal'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

export function createRebootStore(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'engine')

  const swapRequest = (
    machine: string,
    before: RebootRequest | undefined,
    after: RebootRequest | undefined,
    signal: AbortSignal,
  ) => keys.rebootRequest(machine).swap(before, after, signal)

  return {
    /** Compare-and-set of a machine's request. Resolves to the revision of the write, or `undefined` for a conflict. */
    swapRequest,
    /** Makes a write of the leader; see `swapRequest`. */
    execute: (write: RebootWrite, signal: AbortSignal) =>
      write.kind === 'slots'
        ? keys.rebootSlots().swap(write.before, write.after, signal)
        : swapRequest(write.machine, write.before, undefined, signal),
    /** Reads a machine's request, the slot that was given for it, and why it waits. A view may be too old to reboot by. */
    async read(machine: string, signal: AbortSignal) {
      const stored = await keys.rebootSlots().get(signal)
      const request = await keys.rebootRequest(machine).get(signal)
      const slot = stored?.slots.find((each) => each.machine === machine && isSlotOf(each, request))
      const wait = slot ?? stored?.waits?.find((each) => each.machine === machine) ?? stored
      return { request, slot, waitsFor: wait?.waitsFor }
    },
  }
}
