import { expect, it } from 'vitest'
import { createLoopDelay } from './loop-delay.ts'

it('samples the event loop only after a busy interval, and otherwise reports all its work', () => {
  let [activeMs, isEnabled] = [0, false]
  const sample = (isOn: boolean) => (): boolean => {
    isEnabled = isOn
    return true
  }
  const histogram = { max: 60e6, reset: () => undefined, enable: sample(true), disable: sample(false) }
  const delay = createLoopDelay(histogram, () => activeMs)
  const after = (workMs: number) => {
    activeMs += workMs
    return [delay.takeSeconds(), isEnabled]
  }
  expect([3, 800, 900, 3, 3].map(after)).toEqual([
    [0.003, false],
    [0.8, true],
    [0.04, true],
    [0.04, false],
    [0.003, false],
  ])
})
