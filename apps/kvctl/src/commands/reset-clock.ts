/** `reset-clock`: corrects the cluster time by which kvd (our etcd server) expires keys. etcd has no such request. */

import { runAdminRequest } from '../admin-command.ts'
import { defineKvctlCommand } from '../define-command.ts'

export const resetStoreClockCommand = defineKvctlCommand({
  description: 'Uses the clocks of a majority of the members, so set those first. Every key keeps its remaining TTL.',
  argsMax: 0,
  run: (context) =>
    runAdminRequest(context, async (api) => {
      const movedMs = await api.resetClock(api.deadline())
      return [`Set the cluster's time ${movedMs < 0 ? 'back' : 'forward'} by ${Math.round(Math.abs(movedMs) / 1000)} s`]
    }),
})
