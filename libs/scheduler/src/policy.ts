/**
 * Chooses between fleet 1.0's behaviour and our fix, with one field for each trap in docs/rules/fleet.md §12 that
 * concerns engine or agent decisions. Every policy visits units in name order (trap 38) and measures load as the number
 * of units (trap 39).
 */

export type Policy = {
  /**
   * Trap 1: the agent's own machine has no record in the registry. `keep-units`: nothing is done until it is
   * registered again. `unload-units`: no scheduled unit belongs here, all of them are unloaded.
   */
  readonly unknownOwnMachine: 'keep-units' | 'unload-units'
  /**
   * Trap 5: units on a machine of `ClusterState.unconfirmedMachines`. `keep-units`: they keep their place until the
   * loss is confirmed. `move-units`: a machine that is not listed is gone.
   */
  readonly unconfirmedLoss: 'keep-units' | 'move-units'
  /**
   * Trap 5: how long a leader waits after taking the lease, and after the store was away, before a missing machine
   * counts as lost. Planners have no clock; the service that observes the cluster reads this.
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
   * Trap 7: the unit has no target state. `wanted`: the engine schedules it, and the agent loads it but never starts
   * it.
   */
  readonly missingTargetState: 'inactive' | 'wanted'
  /** Trap 8: whether a global unit that should not run counts as load and as conflict, in engine and agent. */
  readonly inactiveGlobals: 'ignored' | 'counted'
  /**
   * Trap 9: two units in a Replaces relation on one machine. `replaced-unit-if-it-fits`: the replaced unit moves, with
   * the units that follow it, to a machine that fits; without one it stays. `whichever-is-found`: the other one of
   * the unit visited first is put on the least loaded machine unchecked, or unscheduled if there is no other machine.
   */
  readonly replacement: 'replaced-unit-if-it-fits' | 'whichever-is-found'
  /**
   * Trap 10: which unit stays when two on one machine conflict. `scheduled-first`: engine and agent both prefer
   * scheduled units to global ones, then the smaller name; inactive units do not count. `each-its-own`: the engine
   * unschedules the unit that it visits first, and the agent refuses the larger name, global or not; inactive units
   * count.
   */
  readonly conflicts: 'scheduled-first' | 'each-its-own'
  /**
   * The text of a loaded unit changes. `restarted`: the file is overwritten and the unit restarted, with its
   * dependents, as by `systemctl restart`. `unloaded-first`: the unit is stopped and unloaded first, and its dependents
   * stay stopped.
   */
  readonly changedText: 'restarted' | 'unloaded-first'
  /** Traps 40 and 9: whether a plan goes on until nothing is left to do, or is one pass of fleet's engine. */
  readonly rounds: 'until-settled' | 'one'
  /** Trap 58: target keys of global units and of units that do not exist. */
  readonly staleTargets: 'cleared' | 'kept'
}

/** Decides exactly as fleet 1.0 was recorded to decide, visiting in name order. */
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

/** The policy that fleetd uses, with every trap fixed. Planning the result of a plan gives no further tasks. */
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
