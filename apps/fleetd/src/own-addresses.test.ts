import { expect, it, vi } from 'vitest'
import { createLostAddressCheck } from './own-addresses.ts'

it.each([
  ['has another one in its place', [['10.0.0.1'], ['10.0.0.2']], true],
  ['has it again', [['10.0.0.1'], ['10.0.0.2'], ['10.0.0.1']], false],
  ['has it as one of several', [['10.0.0.1'], ['192.0.2.1', '10.0.0.1']], false],
  ['has never had it, as behind NAT', [['192.168.0.5'], ['192.168.0.6']], false],
])('whether a machine has lost the address of its certificate if it %s', async (_, history, isLost) => {
  const written: string[] = []
  const seen = { read: async () => written.at(-1), write: async (text: string) => void written.push(text) }
  const answers: boolean[] = []
  const hasLostAddress = createLostAddressCheck(seen, () => history[answers.length] ?? [])
  for (const _ of history) answers.push(await hasLostAddress('10.0.0.1'))
  expect([answers[0], answers.at(-1)]).toEqual([false, isLost])
})

it('leaves the disk alone while the machine keeps its address', async () => {
  const seen = { read: vi.fn(async () => undefined), write: vi.fn(async () => undefined) }
  const hasLostAddress = createLostAddressCheck(seen, () => ['10.0.0.1'])
  for (let minute = 0; minute < 3; minute++) await hasLostAddress('10.0.0.1')
  expect([seen.read.mock.calls.length, seen.write.mock.calls.length]).toEqual([1, 1])
})
