/** The one word for the state of a unit or a machine, from the same classification as `fleetctl status`. */

import { type UnitStatusKind, unitStatusKinds } from '@cluster/fleet-api'
import { deriveUnitFailureReason, type MachineDetails, type UnitHealth } from '@cluster/fleet-ops/internal'

/** How much attention a state needs. Each tone has its own shape, and `ok` and `idle` have no colour. */
export type Tone = 'failed' | 'waiting' | 'progress' | 'ok' | 'idle'

/** A state as a user interface shows it. */
export type Status = { readonly tone: Tone; readonly word: string }

/** Sentences that the reader must not miss, and a command to copy. */
export type Notice = {
  readonly tone: Tone
  readonly lines: readonly string[]
  readonly command?: string | undefined
  /** What to do if that does not help. It may be irreversible, so it comes last. */
  readonly lastResort?: { readonly text: string; readonly command?: string | undefined } | undefined
}

/** How many rows of a list are in a state, and the term of the list's filter that shows them. */
export type StateCount = Status & { readonly count: number; readonly term: string }

/** The state of a unit on the machine where it is worst. */
export type ShownUnit = Status & UnitHealth

/** How each kind of status is shown. */
export const unitStatuses: Readonly<Record<UnitStatusKind, Status>> = {
  unreadable: { tone: 'failed', word: 'Unreadable' },
  failed: { tone: 'failed', word: 'Failed' },
  restarting: { tone: 'failed', word: 'Restarting' },
  'not-ready': { tone: 'waiting', word: 'Not ready' },
  stopped: { tone: 'waiting', word: 'Stopped' },
  stray: { tone: 'waiting', word: 'Stray' },
  outdated: { tone: 'progress', word: 'Outdated' },
  'not-loaded': { tone: 'progress', word: 'Not loaded' },
  unknown: { tone: 'waiting', word: 'Unknown' },
  stopping: { tone: 'progress', word: 'Stopping' },
  starting: { tone: 'progress', word: 'Starting' },
  pulling: { tone: 'progress', word: 'Pulling' },
  waiting: { tone: 'waiting', word: 'Waiting' },
  running: { tone: 'ok', word: 'Running' },
  finished: { tone: 'ok', word: 'Finished' },
  skipped: { tone: 'idle', word: 'Skipped' },
  loaded: { tone: 'idle', word: 'Loaded' },
  inactive: { tone: 'idle', word: 'Inactive' },
}

/** Adds the tone and the word to the status of a unit on one machine. */
export const toShownUnit = (health: UnitHealth): ShownUnit => ({ ...health, ...unitStatuses[health.kind] })

/** Orders statuses, the worst first. */
export const severityRank = ({ kind }: UnitHealth): number => unitStatusKinds.indexOf(kind)

/** The worst of a unit's entries, of which there must be one; a global unit has one for each machine. */
export const worstHealth = (healths: readonly UnitHealth[]): UnitHealth =>
  healths.reduce((worst, each) => (severityRank(each) < severityRank(worst) ? each : worst))

/** The reason that `fleetctl status` gives for a run. A stale report has none, and orderly work only an observed one. */
export function reportedReason({ kind, tone, state }: ShownUnit): UnitHealth['reason'] {
  if (state === undefined || kind === 'unknown' || tone === 'ok') return undefined
  const reason = deriveUnitFailureReason(state)
  return reason.kind === 'unknown' && (tone === 'progress' || tone === 'idle') ? undefined : reason
}

const machineStatuses: Readonly<Record<NonNullable<MachineDetails['state']>, Status>> = {
  up: { tone: 'ok', word: 'Up' },
  cordoned: { tone: 'idle', word: 'Cordoned' },
  draining: { tone: 'progress', word: 'Draining' },
  drained: { tone: 'idle', word: 'Drained' },
  'shutting-down': { tone: 'progress', word: 'Shutting down' },
  'shut-down': { tone: 'idle', word: 'Shut down' },
  lost: { tone: 'failed', word: 'Lost' },
}

/** Whether a machine's reboot has begun, and is not over. */
export const holdsRebootSlot = ({ reboot }: MachineDetails): boolean =>
  reboot !== undefined && reboot.state !== 'wanted'

/** The status of a machine. A reboot explains all its other states, but not a loss. */
export const machineStatus = (machine: MachineDetails): Status =>
  holdsRebootSlot(machine) && machine.state !== 'lost'
    ? { tone: 'progress', word: 'Rebooting' }
    : machineStatuses[machine.state ?? machine.cordon ?? 'up']
