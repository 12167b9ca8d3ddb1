/** A change of a machine's metadata, typed as the arguments of `fleetctl machine label`. */
import { parseLabelChanges } from '@cluster/fleet-ops/internal'
import { ok, type Result } from '@cluster/prelude'
import type { Action } from './actions.ts'

/** Parses `KEY=VALUE KEY-`. Double quotes keep spaces. The error is a one-line message. */
export function parseLabelAction(machine: string, text: string): Result<Action, string> {
  const labels = (text.match(/(?:[^\s"]|"[^"]*"?)+/g) ?? ['']).map((word) => word.replaceAll('"', ''))
  const changes = parseLabelChanges(machine, labels)
  return changes.ok ? ok({ kind: 'label', machine, labels }) : changes
}
