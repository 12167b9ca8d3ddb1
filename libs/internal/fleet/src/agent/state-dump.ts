/** The state that fleetd prints on SIGUSR1, in fleet's format (docs/rules/fleet.md). */
import type { UnitSummary } from './managed-units.ts'
import type { LastPublishedState } from './publication-plan.ts'

/** Has only names, states and hashes: the reports of units contain their output, and so possibly a secret. */
export function dumpAgentState(
  units: ReadonlyMap<string, UnitSummary>,
  published: ReadonlyMap<string, LastPublishedState>,
): Readonly<Record<string, unknown>> {
  const targets = [...units].map(([name, { launchedHash }]) => [name, launchedHash ? 'launched' : 'loaded'])
  const states = [...published].flatMap(([name, { state }]) => {
    if (state === undefined) return []
    const { loadState, activeState, subState, machine, hash } = state.value
    const systemd = { LoadState: loadState, ActiveState: activeState, SubState: subState }
    return [[name, { ...systemd, MachineID: machine, UnitHash: hash, UnitName: name }]]
  })
  return {
    Agent: { Cache: { TargetStates: Object.fromEntries(targets) } },
    // The publisher has no queue: each round computes its writes anew.
    UnitStatePublisher: { Cache: Object.fromEntries(states), ToPublish: {} },
    UnitStateGenerator: { Subscribed: [...units.keys()] },
  }
}
