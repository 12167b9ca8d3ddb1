import type { Message } from '@cluster/raft'
import { describe, expect, it } from 'vitest'
import { CommitIndexBatcher } from './commit-batching.ts'

/** A leader that writes one entry after the other. `sent` has the appends as `previous index + entries @ commit`. */
function createLeader() {
  const sent: string[] = []
  const clock = { nowMs: 0 }
  const record = (message: Message): void => {
    if (message.type === 'append-entries')
      sent.push(`${message.previousIndex}+${message.entries.length}@${message.commit}`)
  }
  const batching = new CommitIndexBatcher(record, () => clock.nowMs)
  const head = { type: 'append-entries', from: 'a', to: 'b', term: 1, previousTerm: 1 } as const
  let index = 0
  const append = (): void => {
    const entries = [{ index: index + 1, term: 1, kind: 'command', data: new Uint8Array(0) } as const]
    batching.sendAppend({ ...head, previousIndex: index, entries, commit: index })
    index += 1
  }
  const commit = (): void => batching.sendAppend({ ...head, previousIndex: index, entries: [], commit: index })
  const write = (count: number, pauseMs = 0): void => {
    for (let done = 0; done < count; done += 1) {
      clock.nowMs += pauseMs
      append()
      commit()
    }
  }
  return { batching, sent, clock, append, write }
}

describe('CommitIndexBatcher', () => {
  it.each([
    ['a short burst of writes', 8, 0],
    ['writes with pauses between them', 50, 10],
  ])('sends each commit index at once for %s', (_, count, pauseMs) => {
    const { batching, sent, write } = createLeader()
    write(count, pauseMs)
    expect(sent).toHaveLength(2 * count)
    expect(batching.msUntilDue).toBe(Number.POSITIVE_INFINITY)
  })

  it('sends the entries of a stream at once, and the latest commit index after 10 ms', () => {
    const { batching, sent, clock, write } = createLeader()
    write(11)
    expect(sent.splice(0).slice(16)).toEqual(['8+1@8', '9+1@8', '10+1@8'])
    clock.nowMs = 9
    batching.sendDue()
    expect([sent.length, batching.msUntilDue]).toEqual([0, 1])
    clock.nowMs = 10
    batching.sendDue()
    expect(sent).toEqual(['11+0@11'])
    expect(batching.msUntilDue).toBe(Number.POSITIVE_INFINITY)
  })

  it('sends a withheld commit index in time even if the entries after it do not commit', () => {
    const { batching, sent, clock, append, write } = createLeader()
    write(10)
    append()
    clock.nowMs = 10
    batching.sendDue()
    expect(sent.slice(-2)).toEqual(['10+1@8', '11+0@10'])
  })

  it('withholds nothing from a follower that has clients', () => {
    const { batching, sent, write } = createLeader()
    write(10)
    sent.length = 0
    batching.noteClient('b')
    write(1)
    expect(sent).toEqual(['10+0@10', '10+1@10', '11+0@11'])
  })
})
