/**
 * A snapshot of the overlay on one machine: leases, external interface and kernel state. Status, plan and check are
 * computed from it, in the daemon and in commands. Pure.
 */
import type { NetworkState, ObservedFilter, OverlayFilter, Ownership, PacketDrops } from '@cluster/linux-net/state'
import { commandText, diff, filterPlan } from '@cluster/linux-net/state'
import { refusalText } from '../kernel/kernel-keeper.ts'
import { type Judgement, peersOf, type Standpoint } from '../peers/judge-peers.ts'
import type { Plan } from './plan.ts'

export type Overlay = {
  readonly standpoint: Standpoint
  readonly judgements: readonly Judgement[]
  readonly ownership: Ownership
  /** The observed kernel state. */
  readonly observed: NetworkState
  readonly filter: { readonly wanted: OverlayFilter; readonly observed: ObservedFilter }
  /** Incoming packets that were dropped within one second; absent if not measured. */
  readonly drops?: PacketDrops
}

/** The desired kernel state. */
export const desiredOf = ({ standpoint, judgements }: Pick<Overlay, 'standpoint' | 'judgements'>): NetworkState =>
  standpoint.backend.desired(standpoint, peersOf(judgements))

/** The changes that a daemon would make to the kernel now. */
export function planOf(overlay: Overlay): Plan {
  const { commands, refusals } = diff(desiredOf(overlay), overlay.observed, overlay.ownership)
  const notes = overlay.judgements.flatMap((judgement) =>
    judgement.kind === 'peer'
      ? []
      : [`${judgement.lease.subnetText} of ${judgement.lease.publicIpText}: ${judgement.reason}`],
  )
  return {
    lines: [...commands.map(commandText), ...filterDifferences(overlay.filter)],
    notes: [...refusals.map((refusal) => refusalText(refusal).join(': ')), ...notes],
  }
}

/** The missing (`+`) and surplus (`-`) filter rules. */
export const filterDifferences = ({ wanted, observed }: Overlay['filter']): readonly string[] =>
  filterPlan(wanted, observed).differences.map((line) => `${observed.mode} ${line}`)
