/** Detects that another client has withdrawn the request for which a wait polls. Pure. */

/** A fleetd may show the target state from before the request for this long, for example after a failover. */
const staleTargetMsMax = 10_000

/**
 * Creates the check for one unit's wait. Call it at each poll, with whether the unit's target state is the requested one.
 * The other client may have come before the first poll, so a request that never shows also counts as withdrawn.
 */
export function createWithdrawalCheck(): (isInForce: boolean, elapsedMs: number) => boolean {
  let wasInForce = false
  return (isInForce, elapsedMs) => {
    wasInForce ||= isInForce
    return !isInForce && (wasInForce || elapsedMs >= staleTargetMsMax)
  }
}

/** Whether a unit's target state still asks for a stop or an unload. An unload, or the unit's removal, includes a stop. */
export const isStopInForce = (requested: string, targetState = 'inactive'): boolean =>
  targetState === requested || targetState === 'inactive'
