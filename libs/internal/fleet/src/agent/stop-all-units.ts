/**
 * Implements `drain_on_stop`: stops and unloads every unit of this machine when fleetd exits. systemd orders the stops,
 * as in a shutdown. This is not `fleetctl drain`, where the engine moves units away while the machine keeps running.
 */
import { forEachLimited } from '../for-each-limited.ts'
import type { AgentContext } from './context.ts'

const stopsAtOnce = 8

/** Retries until no unit is loaded or the signal fires. */
export async function stopAllUnits({ units, events, clock }: AgentContext, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      const loaded = [...(await units.list()).keys()]
      if (loaded.length === 0) return
      await forEachLimited(loaded, stopsAtOnce, async (unit) => {
        await units.unload(unit)
        events.agentTask({ kind: 'unload', unit, reason: 'fleetd is stopping, and stops its units' })
      })
    } catch (error) {
      events.agentFailed(error)
      await clock.sleep(1000, signal)
    }
  }
}
