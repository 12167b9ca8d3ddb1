import { expect, it } from 'vitest'
import { checkPrediction } from './prediction-check.ts'

it.each([
  [['fra-b1'], 'nothing'],
  [['fra-a2', 'fra-a3', 'fra-b2', 'fra-c2', 'fra-c3'], 'brake'],
  [['fra-a1', 'fra-b1'], 'store'],
])('the loss of %j goes as predicted, and %s holds units back', async (machines, obstacle) => {
  expect(await checkPrediction({ scene: 'shop', before: [], change: { kind: 'lose', machines } })).toBe(obstacle)
})
