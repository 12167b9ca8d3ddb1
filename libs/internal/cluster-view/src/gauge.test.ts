import { expect, it } from 'vitest'
import { toGauges } from './gauge.ts'

const gibibyte = 2 ** 30
const capacity = { gpu: 2, cpu: 400, memory: 4 * gibibyte }

it('gives memory, CPU and the other amounts in this order, and calls only a rule overcommitted', () => {
  const allocated = { memory: 4.5 * gibibyte, cpu: 450, constructor: 1 }
  expect(toGauges({ capacity, allocated }).map(({ text, share, excess }) => [text, share, excess])).toEqual([
    ['4.5G of 4G', 1, '512M too much'],
    ['4.5 of 4 cores', 1, undefined],
    ['1 of 0', 1, '1 too much'],
    ['0 of 2', 0, undefined],
  ])
})

it('shows a change, and nothing for a machine that reports no capacity', () => {
  const [memory] = toGauges({ capacity, allocated: {} }, { memory: gibibyte })
  expect(memory).toMatchObject({ text: '1G → 0 of 4G', share: 0, shareBefore: 0.25 })
  expect(toGauges({ allocated: { memory: 1 } })).toEqual([])
})
