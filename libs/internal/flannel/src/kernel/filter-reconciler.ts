/** Keeps the rules of the packet filter correct. A failure is logged once, and the next check tries again. */
import type { KernelPacketFilter, OverlayFirewallConfig } from '@cluster/net-state'
import { describeError } from '@cluster/prelude'
import type { FlannelEvents } from '../events.ts'

export function createFirewallReconciler(
  filter: Pick<KernelPacketFilter, 'sync' | 'remove'>,
  wanted: () => OverlayFirewallConfig,
  events: Pick<FlannelEvents, 'filterSet' | 'filterFailed'>,
) {
  let problem: string | undefined
  let why: 'start' | 'repair' = 'start'
  let written: OverlayFirewallConfig | undefined
  return {
    /** Checks the rules and corrects them. Never throws. */
    async sync(signal: AbortSignal) {
      try {
        const config = wanted()
        const differences = await filter.sync(config, signal)
        // Rules that follow a changed lease are no repair.
        if (differences.length > 0 && (why === 'start' || config === written)) events.filterSet({ why })
        written = config
        problem = undefined
        why = 'repair'
      } catch (error) {
        if (problem === undefined && !signal.aborted) events.filterFailed(error)
        problem = describeError(error).join(': ')
        // The next write of the firewall rules is a retry, so do not log it as repairing an outside change.
        why = 'start'
      }
    },
    /** Removes the rules of networks that this machine has left. */
    async removeFormer(networks: readonly string[], signal: AbortSignal) {
      for (const network of networks) {
        await filter.remove(network, signal).catch((error: unknown) => {
          if (!signal.aborted) events.filterFailed(error)
        })
      }
    },
    /** The error of the last sync, if it failed. */
    problem: () => problem,
  }
}
