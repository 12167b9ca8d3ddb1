/**
 * Chooses between fleet 1.0's behaviour and our fix, with one field for each trap in docs/rules/fleet.md §12 that
 * concerns engine or agent decisions. Every policy visits unit files of one priority in name order (trap 38) and measures load as the number
 * of units (trap 39).
 */

/**
 * Switches between fleet 1.0's behaviour and ours. Start from `defaultPolicy` or `fleetPolicy`; an unknown key is
 * refused with `scheduler/invalid-option`. For your own placement rules, see `PlannerOptions`.
 */
export type Policy = {
  /**
   * What an agent does if its own machine is missing from the registry (docs/rules/fleet.md trap 1). `keep-units`:
   * nothing, until the machine is registered again. `unload-units`: it unloads all scheduled units.
   */
  readonly unknownOwnMachine: 'keep-units' | 'unload-units'
  /**
   * How units on a machine in `ClusterState.unconfirmedMachines` are treated (docs/rules/fleet.md trap 5).
   * `keep-units`: they stay until the machine's loss is confirmed. `move-units`: they are rescheduled at once.
   */
  readonly unconfirmedLoss: 'keep-units' | 'move-units'
  /**
   * How long the engine waits after it takes the lease, or after a store outage, before a missing machine counts as
   * lost (docs/rules/fleet.md trap 5). Planners have no clock, so only the service that observes the cluster uses this.
   */
  readonly lossGrace: 'one-ttl' | 'none'
  /**
   * A unit's machine is lost and no other fits. `kept-until-another-fits`: the unit stays assigned, and keeps running
   * if the machine returns. `given-up`: its target is removed (docs/rules/fleet.md §5.4), so a returning machine stops
   * the unit before it is scheduled there again.
   */
  readonly lostPlaces: 'kept-until-another-fits' | 'given-up'
  /** How an invalid stored target state is treated. `wanted`: the unit is scheduled (docs/rules/fleet.md trap 6). */
  readonly unknownTargetState: 'inactive' | 'wanted'
  /**
   * How a unit without a target state is treated (docs/rules/fleet.md trap 7). `wanted`: the engine schedules it, and
   * the agent loads it but never starts it.
   */
  readonly missingTargetState: 'inactive' | 'wanted'
  /** Whether an inactive global unit counts for machine load and `Conflicts=` (docs/rules/fleet.md trap 8). */
  readonly inactiveGlobals: 'ignored' | 'counted'
  /**
   * Which of two units on a machine moves for `Replaces=` (docs/rules/fleet.md trap 9). `replaced-unit-if-it-fits`:
   * the replaced one, with its `MachineOf=` dependents, if another machine fits. `whichever-is-found`: the one visited
   * second goes to the least loaded other machine without any check, or is unscheduled if there is none.
   */
  readonly replacement: 'replaced-unit-if-it-fits' | 'whichever-is-found'
  /**
   * Which unit stays when two on one machine conflict (docs/rules/fleet.md trap 10). `scheduled-first`: engine and
   * agent both prefer scheduled units to global ones, then the smaller name; inactive units do not count.
   * `each-its-own`: the engine unschedules the unit that it visits first, and the agent refuses the larger name, global
   * or not; inactive units count.
   */
  readonly conflicts: 'scheduled-first' | 'each-its-own'
  /**
   * The text of a loaded unit changes. `restarted`: the file is overwritten and the unit restarted, with its
   * dependents, as by `systemctl restart`. `unloaded-first`: the unit is stopped and unloaded first, and its dependents
   * stay stopped.
   */
  readonly changedText: 'restarted' | 'unloaded-first'
  /** Whether planning repeats until it converges, or makes one pass as in fleet (docs/rules/fleet.md traps 9, 40). */
  readonly rounds: 'until-settled' | 'one'
  /** Whether the engine deletes leftover placements of global and of missing units (docs/rules/fleet.md trap 58). */
  readonly staleTargets: 'cleared' | 'kept'
}

/** The policy that reproduces the recorded decisions of fleet 1.0, with units visited in name order. */
export const fleetPolicy: Policy = {
  unknownOwnMachine: 'unload-units',
  unconfirmedLoss: 'move-units',
  lossGrace: 'none',
  lostPlaces: 'given-up',
  unknownTargetState: 'wanted',
  missingTargetState: 'wanted',
  inactiveGlobals: 'counted',
  replacement: 'whichever-is-found',
  conflicts: 'each-its-own',
  changedText: 'unloaded-first',
  rounds: 'one',
  staleTargets: 'kept',
}

/** The `ClusterState.rankOnly` of fleetd: a unit that is short of CPU is slow, but it runs. */
export const fleetRankOnly: readonly string[] = ['cpu']

/** The policy that fleetd uses, with all these fleet 1.0 bugs fixed. Replanning a plan's result gives no tasks. */
export const defaultPolicy: Policy = {
  unknownOwnMachine: 'keep-units',
  unconfirmedLoss: 'keep-units',
  lossGrace: 'one-ttl',
  lostPlaces: 'kept-until-another-fits',
  unknownTargetState: 'inactive',
  missingTargetState: 'inactive',
  inactiveGlobals: 'ignored',
  replacement: 'replaced-unit-if-it-fits',
  conflicts: 'scheduled-first',
  changedText: 'restarted',
  rounds: 'until-settled',
  staleTargets: 'cleared',
}
