/** Reads and writes of the keys of coordinated reboots that do not go through a view. */
import type { Kv } from '@cluster/kv'
import type { RebootWrite } from '@cluster/rollout'
import { isSlotOf } from '@cluster/rollout'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

export function createRebootStore(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'engine')

  return {
    /** Makes a write of the leader; resolves to its revision, or to `undefined` for a conflict. */
    execute: (write: RebootWrite, signal: AbortSignal) =>
      write.kind === 'slots'
        ? keys.rebootSlots().swap(write.before, write.after, signal)
        : keys.rebootRequest(write.machine).swap(write.before, undefined, signal),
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
