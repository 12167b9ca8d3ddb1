/**
 * A snapshot of the overlay on one machine: leases, external interface and kernel state. Status, plan and check are
 * computed from it, in the daemon and in commands. Pure.
 */
import {
  commandText,
  diff,
  filterPlan,
  type NetworkState,
  type ObservedFilter,
  type OverlayFilter,
  type Ownership,
  type PacketDrops,
} from '@cluster/linux-net/state'
import { describeRefusal } from '../kernel/kernel-reconciler.ts'
import { type LocalContext, type PeerDecision, peersOf } from '../peers/evaluate-lease.ts'

export type Overlay = {
  readonly local: LocalContext
  readonly decisions: readonly PeerDecision[]
  readonly ownership: Ownership
  /** The observed kernel state. */
  readonly observed: NetworkState
  readonly filter: { readonly wanted: OverlayFilter; readonly observed: ObservedFilter }
  /** Incoming packets that were dropped within one second; absent if not measured. */
  readonly drops?: PacketDrops
}

/** The desired kernel state. */
export const desiredStateOf = ({ local, decisions }: Pick<Overlay, 'local' | 'decisions'>): NetworkState =>
  local.backend.desired(local, peersOf(decisions))

/** The difference between the desired and the observed kernel state, as readable lines. */
export type Plan = {
  /** Shell commands such as `ip route replace 10.5.34.0/24 …`. Empty if the kernel is up to date. */
  readonly lines: readonly string[]
  /** Explains each lease or route that the plan leaves out. */
  readonly notes: readonly string[]
}

/** The changes that a daemon would make to the kernel now. */
export function planOf(overlay: Overlay): Plan {
  const { commands, refusals } = diff(desiredStateOf(overlay), overlay.observed, overlay.ownership)
  const notes = overlay.decisions
    .filter((decision) => decision.kind !== 'peer')
    .map(({ lease, reason }) => `${lease.subnetText} of ${lease.publicIpText}: ${reason}`)
  return {
    lines: [...commands.map(commandText), ...filterDifferences(overlay.filter)],
    notes: [...refusals.map((refusal) => describeRefusal(refusal).join(': ')), ...notes],
  }
}

/** The missing (`+`) and surplus (`-`) filter rules. */
export const filterDifferences = ({ wanted, observed }: Overlay['filter']): readonly string[] =>
  filterPlan(wanted, observed).differences.map((line) => `${observed.mode} ${line}`)
