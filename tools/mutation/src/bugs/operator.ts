/** Mistakes that scripts of the simulated operator find. */
import type { PlantedBug } from '../planted-bug.ts'

export const operatorBugs: readonly PlantedBug[] = [
  {
    name: 'home-ignored',
    about: 'the scheduler moves a sticky unit off a lost machine',
    file: 'libs/scheduler/src/rules/constraints.ts',
    find: 'if (home !== undefined) homes.set(unit.name, home)',
    replace: '',
    promise: ['tools/simulate/README.md', 'No data is started empty'],
    test: ['tools/simulate/test/operator.test.ts', 'a database waits for its machine'],
  },
  {
    name: 'withdrawn-unit-starts',
    about: 'an agent starts a unit that has moved away during the daemon-reload',
    file: 'libs/fleet/src/agent/execute.ts',
    find: 'if (isWithdrawn(unit))',
    replace: 'if (false)',
    promise: ['tools/simulate/README.md', 'Nothing runs that the operator did not ask to run'],
    test: ['tools/simulate/test/operator.test.ts', 'a unit that moves while its machine loads it'],
  },
]
