/** Mistakes that scripts of the simulated operator find. */
import type { PlantedBug } from '../planted-bug.ts'

export const operatorBugs: readonly PlantedBug[] = [
  {
    name: 'crashes-not-added-up',
    about: 'a revision is done although its instances and its spare crash in turn',
    file: 'libs/rollout/src/planner/group-progress.ts',
    find: 'const servers = isRolling ?',
    replace: 'const servers = false ?',
    promise: ['docs/deploying.md', 'Crashes count over all instances and spares'],
    test: ['tools/simulate/test/operator.test.ts', 'the script versions.late-crash.txt keeps every promise'],
  },
  {
    name: 'replay-restarted',
    about: 'a database that replays its log is restarted after ReadyTimeoutSec=',
    file: 'libs/rollout/src/planner/instances.ts',
    find: 'const failing = isOverdue ? undefined : found',
    replace: 'const failing = found',
    promise: ['docs/writing-units.md', 'A unit with data is not killed for a slow start'],
    test: ['tools/simulate/test/operator.test.ts', 'the script work.replay-deadline.txt keeps every promise'],
  },
  {
    name: 'stop-counts-as-start',
    about: 'ReadyTimeoutSec= counts the stop of the old process',
    file: 'libs/fleet/src/leader/rollout/runs.ts',
    find: 'isStopping: isStopping(state) || undefined,',
    replace: '',
    promise: ['docs/writing-units.md', 'It counts from the start of the new process'],
    test: ['tools/simulate/test/operator.test.ts', 'the script versions.slow-stop.txt keeps every promise'],
  },
  {
    name: 'skip-is-consent',
    about: 'a service that a condition has skipped counts as ready, and frees its share of the budget',
    file: 'libs/unit-file/src/fleet/settings.ts',
    find: 'isGlobal === true ||',
    replace: 'true ||',
    promise: ['docs/writing-units.md', 'A skipped service has failed'],
    test: ['tools/simulate/test/operator.test.ts', 'the script agreement.skipped-service.txt keeps every promise'],
  },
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
