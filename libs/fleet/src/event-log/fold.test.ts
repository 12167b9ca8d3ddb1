import fc from 'fast-check'
import { expect, it } from 'vitest'
import { eventLimits, eventLogCodec, type StoredEvent, sanitizeEventText } from '../registry/event-codec.ts'
import { appendEvents, foldEvent } from './fold.ts'

/** Folds events that are a second apart, each given as `KIND[:TEXT][@MACHINE]`. */
const fold = (...specs: readonly string[]): readonly string[] =>
  specs
    .map((spec, at): StoredEvent => {
      const [text = '', machineId] = spec.split('@')
      return { atMs: at * 1000, kind: text.split(':')[0] ?? '', text, machineId }
    })
    .reduce(foldEvent, [])
    .map(({ text, count, machineId, isOnManyMachines }) =>
      [text, isOnManyMachines ? 'many' : machineId, count].filter(Boolean).join(' '),
    )

it('a unit that flaps does not push out the cause', () => {
  const cycles = Array.from({ length: 500 }, () => ['ended:oom@a', 'restarted@a', 'ready:again@a']).flat()
  expect(fold('replaced', 'ready@a', ...cycles)).toEqual([
    'replaced',
    'ready a',
    'ended:oom a 500',
    'restarted a 500',
    'ready:again a 500',
  ])
})

it.each([
  [['ended:x@a', 'requested', 'ended:x@a']],
  [['ended:x@a', 'step@a', 'ended:x@a']],
  [['ended:x@a', 'moved@b', 'ended:x@a']],
  [['ended:x@a', 'ended:y@a', 'ended:x@b']],
])('does not count across a decision, a reason or a machine: %j', (specs) => expect(fold(...specs)).toHaveLength(3))

it('does not count a failure of today with that of yesterday', () => {
  const failure = { kind: 'ended', text: 'x' }
  expect(foldEvent([{ ...failure, atMs: 0 }], { ...failure, atMs: 86_400_000 })).toHaveLength(2)
})

it('counts the steps of a global unit on 1,000 machines, and keeps the one that differs', () => {
  const steps = Array.from({ length: 1000 }, (_, at) => [`step@m${at}`, `ready@m${at}`]).flat()
  const folded = fold('requested', ...steps.toSpliced(900, 0, 'ended:oom@m449'))
  expect(folded).toHaveLength(12)
  expect(folded).toEqual(expect.arrayContaining(['requested', 'step many 996', 'ready many 996', 'ended:oom m449']))
})

it('sorts in a request that another machine has written late', () => {
  const events = foldEvent([{ atMs: 5, kind: 'placed', text: '' }], { atMs: 4, kind: 'requested', text: '' })
  expect(events.map(({ kind }) => kind)).toEqual(['requested', 'placed'])
})

it('keeps the newest event, at most 40 and at most 8 KiB, and the stored form decodes to the same', () => {
  const text = fc
    .tuple(fc.string({ unit: 'binary', maxLength: 3 }), fc.nat(200))
    .map(([part, times]) => sanitizeEventText(part.repeat(times)))
  fc.assert(
    fc.property(fc.array(fc.tuple(text, text), { minLength: 1, maxLength: 60, size: 'max' }), (texts) => {
      const events = texts.map(([text, lastLine], atMs) => ({ atMs, kind: 'step', text, lastLine }))
      const log = appendEvents(undefined, { events })
      const stored = eventLogCodec.encode(log)
      expect(log.events.length).toBeLessThanOrEqual(eventLimits.eventsPerSubjectMax)
      expect(Buffer.byteLength(stored)).toBeLessThanOrEqual(eventLimits.subjectBytesMax)
      expect(log.events.at(-1)?.text).toBe(events.at(-1)?.text)
      expect(eventLogCodec.decode(stored)).toEqual({ ok: true, value: log })
    }),
    { numRuns: 15 },
  )
})
