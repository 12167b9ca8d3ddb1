import { it } from 'vitest'
import { checkStatusAgainstFaults } from './status-property.ts'

// More than a minute of CPU time, which takes several beside the lab's suites.
const timeout = 900_000

it(
  'status names every unit that has not run for 30 s and a lost failure tolerance, and calls a healed cluster well',
  { timeout },
  () => checkStatusAgainstFaults(60),
)
