/**
 * A snapshot of the overlay on one machine: leases, external interface and kernel state. Status, plan and check are
 * computed from it, in the daemon and in commands. Pure.
 */
import {
  commandText,
  diffNetworkState,
  type NetworkState,
  type ObservedFirewallRules,
  type OverlayFirewallConfig,
  type OwnershipRules,
  type PacketDrops,
  planFirewallChanges,
  type TunnelProbe,
} from '@cluster/net-state'
import { describeOwnershipConflict } from '../kernel/kernel-reconciler.ts'
import { acceptedPeers, type LeaseCheckContext, type PeerDecision } from '../peers/evaluate-lease.ts'

/** The leases in the store and the state of the kernel, as `readOverlay` has read them. */
export type OverlaySnapshot = {
  readonly local: LeaseCheckContext
  readonly decisions: readonly PeerDecision[]
  readonly ownership: OwnershipRules
  /** The observed kernel state. */
  readonly observed: NetworkState
  readonly filter: { readonly wanted: OverlayFirewallConfig; readonly observed: ObservedFirewallRules }
  /** Incoming packets that were dropped within one second; absent if not measured. */
  readonly drops?: PacketDrops | undefined
  /** What came back from the peer that is checked; absent if nothing was sent. */
  readonly probe?: TunnelProbe | undefined
  /** What came back from the container that is checked; absent if nothing was sent. */
  readonly container?: { readonly address: string; readonly probe: TunnelProbe } | undefined
  /** The firewall rules of all programs; absent if not read. */
  readonly ruleset?: string | undefined
}

/** The desired kernel state. */
export const desiredKernelState = ({ local, decisions }: Pick<OverlaySnapshot, 'local' | 'decisions'>): NetworkState =>
  local.backend.desired(local, acceptedPeers(decisions))

/** The difference between the desired and the observed kernel state, as readable lines. */
export type KernelChangePlan = {
  /** Shell commands such as `ip route replace 10.5.34.0/24 …`. Empty if the kernel is up to date. */
  readonly lines: readonly string[]
  /** Explains each lease or route that the plan leaves out. */
  readonly notes: readonly string[]
}

/** The changes that a daemon would make to the kernel now. */
export function planKernelChanges(overlay: OverlaySnapshot): KernelChangePlan {
  const { commands, refusals } = diffNetworkState(desiredKernelState(overlay), overlay.observed, overlay.ownership)
  const notes = overlay.decisions
    .filter((decision) => decision.kind !== 'peer')
    .map(({ lease, reason }) => `${lease.subnetText} of ${lease.publicIpText}: ${reason}`)
  return {
    lines: [...commands.map(commandText), ...diffFirewallRules(overlay.filter)],
    notes: [...refusals.map((refusal) => describeOwnershipConflict(refusal).join(': ')), ...notes],
  }
}

/** The missing (`+`) and surplus (`-`) filter rules. */
export const diffFirewallRules = ({ wanted, observed }: OverlaySnapshot['filter']): readonly string[] =>
  planFirewallChanges(wanted, observed).differences.map((line) => `${observed.mode} ${line}`)
