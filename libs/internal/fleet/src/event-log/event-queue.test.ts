import { expect, it } from 'vitest'
import { createEventQueue } from './event-queue.ts'

const unit = (subject: string) => ({ subjectKind: 'unit', subject }) as const

it('when 50,000 units start at once, it stays bounded, and a failure and a lost machine go first', () => {
  const queue = createEventQueue()
  for (let at = 0; at < 50_000; at++) queue.add(unit(`a@${at}.service`), { atMs: 0, fact: { kind: 'placed' } }, 0)
  queue.add(unit('a@7.service'), { atMs: 1, fact: { kind: 'ended' } }, 1)
  queue.add({ subjectKind: 'machine', subject: 'm' }, { atMs: 1, fact: { kind: 'lost' } }, 1)
  expect([queue.take(1000), queue.take(1000), queue.take(1000)]).toMatchObject([
    { subject: 'a@7.service', events: [{ fact: { kind: 'placed' } }, { fact: { kind: 'ended' } }] },
    { subject: 'm' },
    { subject: 'a@0.service' },
  ])
  expect([queue.takeDropped(), queue.takeDropped()]).toEqual([40_000, 0])
})

it('holds a repeat back for a minute, unless something new comes', () => {
  const queue = createEventQueue()
  const ended = { atMs: 0, fact: { kind: 'ended' } } as const
  queue.written(unit('a'), { events: [ended] }, 0)
  queue.add(unit('a'), { ...ended, atMs: 5000 }, 5000)
  expect(queue.take(10_000)).toBe(60_000)
  queue.add(unit('a'), { atMs: 10_000, fact: { kind: 'failed' } }, 10_000)
  expect(queue.take(10_250)).toMatchObject({ events: [{ atMs: 5000 }, { atMs: 10_000 }] })
})
