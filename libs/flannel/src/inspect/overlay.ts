/**
 * A snapshot of the overlay on one machine: leases, external interface and kernel state. Status, plan and check are
 * computed from it, in the daemon and in commands. Pure.
 */
import type { NetworkState, ObservedFilter, OverlayFilter, Ownership, PacketDrops } from '@cluster/linux-net/state'
import { commandText, diff, filterPlan } from '@cluster/linux-net/state'
import { refusalText } from '../kernel/kernel-reconciler.ts'
import { type LocalContext, type PeerDecision, peersOf } from '../peers/evaluate-lease.ts'
import type { Plan } from './plan.ts'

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
export const desiredOf = ({ local, decisions }: Pick<Overlay, 'local' | 'decisions'>): NetworkState =>
  local.backend.desired(local, peersOf(decisions))

/** The changes that a daemon would make to the kernel now. */
export function planOf(overlay: Overlay): Plan {
  const { commands, refusals } = diff(desiredOf(overlay), overlay.observed, overlay.ownership)
  const notes = overlay.decisions.flatMap((decision) =>
    decision.kind === 'peer'
      ? []
      : [`${decision.lease.subnetText} of ${decision.lease.publicIpText}: ${decision.reason}`],
  )
  return {
    lines: [...commands.map(commandText), ...filterDifferences(overlay.filter)],
    notes: [...refusals.map((refusal) => refusalText(refusal).join(': ')), ...notes],
  }
}

/** The missing (`+`) and surplus (`-`) filter rules. */
export const filterDifferences = ({ wanted, observed }: Overlay['filter']): readonly string[] =>
  filterPlan(wanted, observed).differences.map((line) => `${observed.mode} ${line}`)
