import { unitFromText } from '@cluster/scheduler'
import { expect, it } from 'vitest'
import { isEligibleMachine } from './eligibility.ts'

it.each([
  ['', true],
  ['MachineID=01234567', true],
  ['MachineID=0123', false],
  ['MachineMetadata=role=web', false],
])('"%s" allows the machine: %s', (line, isEligible) => {
  const machine = { id: '0123456789abcdef', metadata: { role: 'db' } }
  expect(isEligibleMachine(unitFromText('a.service', `[X-Fleet]\n${line}`), machine)).toBe(isEligible)
})
