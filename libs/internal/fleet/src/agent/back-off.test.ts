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

it.each(['start', 'restart', 'reload-unit'] as const)("an operator's %s waits for a failed daemon-reload", (kind) => {
  const delays = retryDelaysByUnit([{ ...orderedStart, kind }], { ...inBackOff, reloadRemainingMs: 2000 })
  expect(delays.get(unit)).toBe(2000)
})

it("an operator's stop waits for neither a load nor a daemon-reload", () => {
  const steps: readonly AgentStep[] = [load, { ...orderedStart, kind: 'stop' }]
  expect(retryDelaysByUnit(steps, { ...inBackOff, reloadRemainingMs: 2000 }).has(unit)).toBe(false)
})
