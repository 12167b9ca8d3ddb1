import type { Entry } from '@cluster/raft'
import { emptyConfiguration } from '@cluster/raft/internal'
import { expect, it } from 'vitest'
import { entryKind } from '../entry.ts'
import type { ConsensusToApplyMessage, LogToConsensusMessage } from '../threads/messages.ts'
import { RingOutbox } from '../threads/outbox.ts'
import { MessageReceiver, MessageSender, ringRecordKind } from '../threads/records.ts'
import { createRingMemory, RingReader, RingWriter } from '../threads/ring.ts'
import { LogRecovery } from './recovery.ts'

function recover({
  lastIndex = 0,
  commit = 0,
  founding = null as Uint8Array | null,
  kind = entryKind.empty as number,
}) {
  const wake = { signal: () => undefined }
  const [logRing, applyRing] = [createRingMemory(4096, 'local'), createRingMemory(4096, 'local')]
  const log = new MessageSender<LogToConsensusMessage>(new RingWriter(logRing, wake))
  const identity = { clusterId: 'c1', memberId: 'a', extra: '' }
  const hardState = { term: 1, votedFor: undefined, commit }
  log.post({ type: 'opened', opened: { identity, isFresh: false, hardState, snapshot: undefined, warnings: [] } })
  for (let index = 1; index <= lastIndex; index += 1) log.sendEntry(index, 1, kind, new Uint8Array(0))
  log.post({ type: 'recovered' })
  const appended: Entry[] = []
  const recovery = new LogRecovery({
    fromLog: new MessageReceiver(new RingReader(logRing, wake)),
    toApply: new RingOutbox(new RingWriter(applyRing, wake)),
    log: { append: (entry) => void appended.push(entry) },
    founding,
    recentMax: 10,
  })
  recovery.step()
  const apply = new MessageReceiver<ConsensusToApplyMessage>(new RingReader(applyRing, wake))
  const relayed: (number | string)[] = []
  while (apply.next())
    relayed.push(apply.kind === ringRecordKind.entry ? apply.view.getFloat64(apply.offset, true) : apply.message().type)
  return { relayed, appended, start: recovery.finish().start(emptyConfiguration) }
}

it('relays only committed entries, and gives Raft the uncommitted tail too', () => {
  const { relayed, start } = recover({ lastIndex: 3, commit: 2 })
  expect(relayed).toEqual(['opened', 1, 2, 'recovered'])
  expect(start.entries.at(-1)?.index).toBe(3)
})

it('writes entry 1 into the empty log of a founding member, and not of a joining one', () => {
  expect(recover({ founding: new Uint8Array(0) }).appended).toMatchObject([{ index: 1, term: 1 }])
  expect(recover({ founding: null }).appended).toEqual([])
})

it('relays an entry of a newer version even if it is not committed, so that the start fails', () => {
  expect(recover({ lastIndex: 2, commit: 1, kind: 99 }).relayed).toEqual(['opened', 1, 2, 'recovered'])
})
