import { expect, it } from 'vitest'
import { retryDelaysByUnit } from './back-off.ts'
import type { AgentStep } from './round-plan.ts'

const unit = 'a.service'
const load: AgentStep = { kind: 'load', unit, reason: '' }
const orderedStart: AgentStep = { kind: 'start', unit, reason: '', order: '1' }
const inBackOff = { remainingMs: () => 500, reloadRemainingMs: 0 }

it("an operator's start does not wait for the back-off", () => {
  expect(retryDelaysByUnit([orderedStart], inBackOff).has(unit)).toBe(false)
})

it("an operator's start waits for the back-off of the load that it needs", () => {
  expect(retryDelaysByUnit([load, orderedStart], inBackOff).get(unit)).toBe(500)
})
