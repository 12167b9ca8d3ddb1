import { describe, expect, it } from 'vitest'
import { createMemoryReleaser, findMallocTrim } from './system-memory.ts'

const mib = 2 ** 20

/** A collection runs for `collectionMs`, and waits `waitMs` for a processor. */
const initial = { nowMs: 0, cpuMs: 0, usedMib: 20, totalMib: 30, collectionMs: 40, waitMs: 0, canMeasure: true }

/** A thread that has grown to 30 MiB, of which a compaction leaves 20. */
function openThread(given: Partial<typeof initial> = {}, pauseMsMax?: number) {
  const state = { ...initial, ...given }
  const calls: string[] = []
  const release = createMemoryReleaser(
    {
      monotonicMs: () => state.nowMs,
      cpuMs: () => state.cpuMs,
      measure: () => {
        if (!state.canMeasure) throw new Error('EMFILE: too many open files, uv_resident_set_memory')
        return { usedBytes: state.usedMib * mib, totalBytes: state.totalMib * mib }
      },
      collect: () => {
        calls.push('collect')
        state.nowMs += state.collectionMs + state.waitMs
        state.cpuMs += state.collectionMs
      },
      compact: () => {
        calls.push('compact')
        state.totalMib = 20
      },
      trim: () => void calls.push('trim'),
    },
    pauseMsMax,
  )
  /** Lets time pass, and returns what the releaser then does. */
  const after = (seconds: number, { cpuShare = 0.01, growthMib = 0 } = {}): string => {
    state.nowMs += seconds * 1000
    state.cpuMs += seconds * 1000 * cpuShare
    state.totalMib += growthMib
    release()
    return calls.splice(0).join(' ')
  }
  /** The seconds at which the thread collects, during an hour. */
  const collectionsInAnHour = (growthMib: number): readonly number[] =>
    Array.from({ length: 360 }, (_, at) => 10 * (at + 1)).filter(() => after(10, { growthMib }).includes('collect'))
  return { state, after, collectionsInAnHour }
}

describe('releasing memory', () => {
  it('gives back what the start took, once', () => {
    const { after, collectionsInAnHour } = openThread()
    expect([after(10, { cpuShare: 0.3 }), after(1), after(9)]).toEqual(['', '', 'collect compact trim'])
    expect(collectionsInAnHour(0)).toEqual([])
  })

  it('never pauses a busy process, and gives back what a burst took after half a minute of rest', () => {
    const { after, collectionsInAnHour } = openThread()
    collectionsInAnHour(10)
    expect(after(10, { cpuShare: 0.11, growthMib: 50 })).toBe('')
    expect([after(10), after(10), after(10)]).toEqual(['trim', 'trim', 'collect compact trim'])
  })

  it('does not end a process that has no file descriptor left, and tries again', () => {
    const { state, after } = openThread()
    state.canMeasure = false
    expect(after(10)).toBe('trim')
    state.canMeasure = true
    expect(after(10)).toBe('collect compact trim')
  })

  it('does not pause for a large heap', () => expect(openThread({ usedMib: 65 }).after(10)).toBe('trim'))

  it('does not compact if the pause would exceed a second', () => {
    expect(openThread({ collectionMs: 200 }).after(10)).toBe('collect compact trim')
    expect(openThread({ collectionMs: 201 }).after(10)).toBe('collect trim')
    expect(openThread({ collectionMs: 201 }, 2500).after(10)).toBe('collect trim')
  })

  it.each([
    ['slow', { collectionMs: 201 }],
    ['overloaded', { waitMs: 961 }],
  ])('tries ever more rarely while the machine is %s, and compacts afterwards', (_, given) => {
    const { state, collectionsInAnHour } = openThread(given)
    expect(collectionsInAnHour(0)).toEqual([10, 30, 70, 150, 310, 630, 1230, 1830, 2430, 3030])
    Object.assign(state, { collectionMs: 40, waitMs: 0 })
    expect(collectionsInAnHour(0)).toEqual([30])
    expect(state.totalMib).toBe(20)
  })

  it('tries again within a minute if the collection only had to wait for a processor', () => {
    const { state, collectionsInAnHour } = openThread({ waitMs: 240 })
    expect(collectionsInAnHour(0).slice(0, 6)).toEqual([10, 30, 70, 130, 190, 250])
    state.waitMs = 0
    expect(collectionsInAnHour(0)).toEqual([10])
    expect(state.totalMib).toBe(20)
  })

  it.each([
    [200, 'collect compact trim'],
    [150, 'collect trim'],
    [50, 'trim'],
  ])('keeps a pause below %d ms if the thread asks for that', (pauseMsMax, calls) =>
    expect(openThread({}, pauseMsMax).after(10)).toBe(calls),
  )

  it('collects ever more rarely while an idle process makes garbage', () =>
    expect(openThread().collectionsInAnHour(10)).toEqual([10, 30, 70, 150, 310, 630, 1230, 1830, 2430, 3030]))
})

it('calls malloc_trim if this Node has node:ffi, whose interface may still change', () => {
  const trim = findMallocTrim()
  trim?.()
  expect(trim !== undefined).toBe(process.getBuiltinModule('node:ffi') !== undefined)
})
