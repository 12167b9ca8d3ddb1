/** Mistakes in rolling updates. The simulation must find each within 500 seeds. */
import type { Mutation } from '../planted-bug.ts'

const planner = (file: string): string => `libs/internal/rollout/src/planner/${file}.ts`

export const rolloutBugs: readonly Mutation[] = [
  {
    name: 'step-not-counted',
    about: 'an instance does not count as unavailable in the round in which its step is admitted',
    file: planner('admission'),
    find: 'for (const each of hit) takeAway(ledgerOf(groupOf(each.unit.name)), each)',
    replace: '',
  },
  {
    name: 'follower-not-counted',
    about: 'a move does not count in the groups of its followers',
    file: planner('admission'),
    find: 'takesCompanions) return cluster.companionsOf(unit.name)',
    replace: 'takesCompanions) return []',
  },
  {
    name: 'no-state-is-down',
    about: 'an instance whose state has expired is updated without a budget',
    file: planner('phases'),
    find: "  unknown: 'unknown',",
    replace: "  unknown: 'unready',",
  },
  {
    name: 'ready-is-passed',
    about: 'a spare passes as soon as it is ready',
    file: planner('instance-timer'),
    find: 'nowMs >= readySinceMs + minReadyMs',
    replace: 'nowMs >= readySinceMs',
  },
  {
    name: 'missing-is-lost',
    about: 'a global unit gets its new text while machines have not registered again yet after an outage',
    file: 'libs/internal/fleet/src/leader/rollout/observation.ts',
    find: '...missingMachines()].sort()',
    replace: '].sort()',
  },
  {
    name: 'no-deadline-alarm',
    about: 'the leader does not wake up at a deadline',
    file: 'libs/internal/fleet/src/leader/rollout/rollout-planner.ts',
    find: 'Math.min(wakeAtMs, nextLossAtMs)',
    replace: 'nextLossAtMs',
  },
  {
    name: 'hook-ignored',
    about: 'a group does not wait for the groups before it',
    file: planner('update-order'),
    find: 'open: blockedBy === undefined ? group.goal : undefined',
    replace: 'open: group.goal',
  },
]
