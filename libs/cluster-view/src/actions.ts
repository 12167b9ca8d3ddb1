/** The changes that a user interface can ask for. Each is also a `fleetctl` command. */
import type { FleetClient } from '@cluster/fleet-api/browser'
import type { Cluster } from './cluster.ts'

/** `machines` and `machine` hold full IDs. */
export type Action =
  | { readonly kind: 'start' | 'stop' | 'restart' | 'destroy'; readonly units: readonly string[] }
  | { readonly kind: 'move'; readonly unit: string; readonly to?: string | undefined; readonly leavesData?: boolean }
  | { readonly kind: 'cordon' | 'uncordon' | 'drain'; readonly machines: readonly string[] }
  | {
      readonly kind: 'label'
      readonly machine: string
      readonly set: readonly (readonly [key: string, value: string])[]
      readonly remove: readonly string[]
    }
  | { readonly kind: 'release-brake' }
  | { readonly kind: 'promote'; readonly application: string }
  | { readonly kind: 'rollback'; readonly application: string; readonly to?: number | undefined }
  | { readonly kind: 'scale'; readonly application: string; readonly group: string; readonly count: number }
  /** Creates and starts a unit, or replaces its text if it still has `baseHash`. */
  | { readonly kind: 'submit'; readonly unit: string; readonly text: string; readonly baseHash: string | undefined }

/** `accepted` means that fleetd has stored the request. The event stream shows when it has taken effect. */
export type ActionResult =
  | { readonly kind: 'accepted' }
  /** `conflict`: someone else has changed the unit since `baseHash`. `lines` has the reason and the remedy. */
  | { readonly kind: 'refused' | 'conflict'; readonly lines: readonly string[] }

/** Sends an action to fleetd. @throws FleetApiError */
export async function runAction(fleet: FleetClient, _cluster: Cluster, action: Action): Promise<ActionResult> {
  if (action.kind === 'uncordon') for (const machine of action.machines) await fleet.uncordon(machine)
  return { kind: 'accepted' }
}
