import { expect, it } from 'vitest'
import { hasLostAddress } from './own-addresses.ts'

it.each([
  ['has another one in its place', [['10.0.0.1'], ['10.0.0.2']], true],
  ['has it again', [['10.0.0.1'], ['10.0.0.2'], ['10.0.0.1']], false],
  ['has it as one of several', [['10.0.0.1'], ['192.0.2.1', '10.0.0.1']], false],
  ['has never had it, as behind NAT', [['192.168.0.5'], ['192.168.0.6']], false],
])('whether a machine has lost the address of its certificate if it %s', async (_, history, isLost) => {
  const written: string[] = []
  const seen = { read: async () => written.at(-1), write: async (text: string) => void written.push(text) }
  const answers: boolean[] = []
  for (const addresses of history) answers.push(await hasLostAddress('10.0.0.1', seen, () => addresses))
  expect([answers[0], answers.at(-1)]).toEqual([false, isLost])
})

it('a loopback address is never lost', async () => {
  const seen = { read: async () => '127.0.0.103', write: async () => undefined }
  expect(await hasLostAddress('127.0.0.103', seen, () => ['127.0.0.1'])).toBe(false)
})
