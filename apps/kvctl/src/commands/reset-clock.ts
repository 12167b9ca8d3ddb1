/** `reset-clock`: corrects the time of a kvd cluster. etcd has no such request. */
import { exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { totalDeadline } from '../open-api.ts'
import { withPlainFailures } from './auth.ts'

export const resetClock = command({
  description: 'Uses the clocks of a majority of the members, so set those first. Every key keeps its remaining TTL.',
  argsMax: 0,
  run: (context) =>
    withPlainFailures(context, async (api) => {
      const movedMs = await api.resetClock({ signal: totalDeadline(context) })
      const direction = movedMs < 0 ? 'back' : 'forward'
      context.io.stdout.write(`Set the cluster's time ${direction} by ${Math.round(Math.abs(movedMs) / 1000)} s\n`)
      return exitCode.done
    }),
})
