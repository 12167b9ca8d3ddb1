/** The states of a reboot in words. */

import type { FleetKnownMachine } from '@cluster/fleet-api'
import { formatAge } from '@cluster/fleet-ops/internal'
import type { Cluster } from './cluster.ts'
import { sentence } from './text.ts'

/** A machine's entry in the reboot queue. */
type Reboot = NonNullable<FleetKnownMachine['reboot']>

/** In the order in which a reboot passes them. */
export const rebootStages = {
  wanted: { word: 'Queued', headline: 'Queued for a reboot', meaning: 'It waits for its turn' },
  leaving: { word: 'Draining', headline: 'Draining for its reboot', meaning: 'Its units move to other machines' },
  cleared: { word: 'Rebooting', headline: 'Rebooting', meaning: 'It shuts down and starts' },
  settling: { word: 'Settling', headline: 'Back from its reboot', meaning: 'Its units get ready again' },
} as const satisfies Record<Reboot['state'], unknown>

/** What a reboot waits for, or else what its state means. */
export function rebootText(cluster: Cluster, { state, problem, waitsFor, windowOpensAtMs }: Reboot): string {
  if (problem !== undefined) return sentence(cluster, problem)
  if (waitsFor === undefined) return rebootStages[state].meaning
  const opens = windowOpensAtMs === undefined ? '' : `, and opens in ${formatAge(windowOpensAtMs - cluster.nowMs)}`
  return `Waits: ${cluster.withLabels(waitsFor.message)}${opens}`
}
