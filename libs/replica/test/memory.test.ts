/** In a flood the lines of the consensus thread never run empty. They must not hold what has left them. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { PendingProposals } from '../src/consensus/pending-proposals.ts'
import { RingOutbox } from '../src/threads/outbox.ts'
import { createRingMemory, RingWriter } from '../src/threads/ring.ts'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

/** Gives 100 pieces of data to `add`, and says after `work` whether the first and the last one are still in memory. */
async function heldOf(add: (data: Uint8Array) => void, work: () => void): Promise<readonly boolean[]> {
  const all = Array.from({ length: 100 }, (_, number) => {
    const data = new Uint8Array(200).fill(number)
    add(data)
    return new WeakRef(data)
  })
  work()
  // A weak reference holds on until the end of its turn.
  await nextTurn()
  collectGarbage()
  return [all[0], all.at(-1)].map((one) => one?.deref() !== undefined)
}

it('a proposal that is committed is freed while others wait', async () => {
  const own = new PendingProposals()
  const held = await heldOf(
    (data) => own.add(data),
    () => own.settle(new Uint8Array(8)),
  )
  expect([held, own.count]).toEqual([[false, true], 99])
})

it('a message that is in the ring is freed while others wait', async () => {
  const outbox = new RingOutbox(new RingWriter(createRingMemory(4096, 'local'), { signal: () => undefined }))
  const held = await heldOf(
    (message) => outbox.relayEntry(message),
    () => outbox.flush(),
  )
  expect([held, outbox.isEmpty]).toEqual([[false, true], false])
})
