import { expect, it } from 'vitest'
import { createReclaimer } from './reclaimer.ts'

it('reclaims one slice a turn, waits while it is blocked, and tells each caller once when it is done', () => {
  const progress = ['more', 'blocked', 'more', 'done', 'done'] as const
  const trace: string[] = []
  const due: (() => void)[] = []
  let slices = 0
  const reclaim = createReclaimer(
    { reclaim: () => progress[slices++] ?? expect.fail('nothing is left to reclaim') },
    {
      nextTurn: (step) => void due.push(step),
      after: (ms, step) => {
        trace.push(`wait ${ms} ms`)
        due.push(step)
        return () => undefined
      },
    },
  )
  reclaim(() => trace.push(`first after ${slices}`))
  reclaim()
  expect([slices, due.length]).toEqual([0, 1])
  due.shift()?.()
  reclaim(() => {
    trace.push(`second after ${slices}`)
    reclaim(() => trace.push(`third after ${slices}`))
  })
  expect([slices, due.length]).toEqual([1, 1])
  while (due.length > 0) due.shift()?.()
  expect(trace).toEqual(['wait 100 ms', 'first after 4', 'second after 4', 'third after 5'])
})
