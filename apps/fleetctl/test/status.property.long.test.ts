import { it } from 'vitest'
import { checkStatusAgainstFaults } from './status-property.ts'

it('status names every unit that has not run for 30 s and a lost failure tolerance, and calls a healed cluster well', () =>
  checkStatusAgainstFaults(60))
