import { readOptionsOrEmpty, readRequirements } from '@cluster/unit-file/internal'
import { expect, it } from 'vitest'
import type { Unit } from './model.ts'
import { readPlacementSettings } from './placement-settings.ts'
import { createPlannerYielding } from './planner.ts'

/** Plans pending instances on three machines, and counts how often each step between two yields looks at a unit. */
function planInstances(count: number) {
  const options = readOptionsOrEmpty('[X-Fleet]\nSpread=machine\n')
  const [requirements, settings] = [
    readRequirements('web@1.service', options),
    readPlacementSettings('web@1.service', options),
  ]
  let looks = 0
  const units = Array.from(
    { length: count },
    (_, at): Unit => ({
      name: `web@${at}.service`,
      hash: 'a',
      targetState: 'launched',
      requirements,
      settings,
      get constraints() {
        looks++
        return undefined
      },
    }),
  )
  const work = createPlannerYielding({ machines: ['a', 'b', 'c'].map((id) => ({ id, metadata: {} })), units })
  const steps: number[] = []
  for (;;) {
    const before = looks
    const { done, value } = work.next()
    steps.push(looks - before)
    if (done) return { planner: value, looks, longestStep: Math.max(...steps) }
  }
}

it('spreads the instances of a template with work that is linear in their number', () => {
  const { planner, looks } = planInstances(1200)
  expect(['a', 'b', 'c'].map(planner.loadOf)).toEqual([400, 400, 400])
  expect(looks).toBeLessThan(2.2 * planInstances(600).looks)
})

it('yields while it places many pending units', () => {
  const { looks, longestStep } = planInstances(1200)
  expect(longestStep).toBeLessThan(looks / 4)
})
