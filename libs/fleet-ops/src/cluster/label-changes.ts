/** Changes of a machine's labels (its metadata): their syntax, and their effect on units. */
import type { MetadataChange } from '@cluster/fleet-api'
import { err, ok, type Result } from '@cluster/prelude'
import type { Machine } from '@cluster/scheduler'
import type { WhatIfScenario } from '../predict/prediction.ts'
import type { FleetSnapshot } from './cluster-snapshot.ts'

/** Parses arguments as kubectl does: `KEY=VALUE` sets a label, and `KEY-` removes it. The error is a one-line message. */
export function parseLabelChanges(
  machineId: string,
  args: readonly string[],
): Result<readonly MetadataChange[], string> {
  const changes = new Map<string, MetadataChange>()
  for (const arg of args) {
    const [, key, value] = /^(?!\.+[=-]?(?:=|$))([\w.-]{1,256})(?:=(.*)|-)$/s.exec(arg) ?? []
    if (key === undefined)
      return err(`${JSON.stringify(arg)} is neither KEY=VALUE nor KEY-; a key has letters, digits, ".", "-" and "_"`)
    if (value === '') return err(`${arg} has no value; to remove the label, write ${key}-`)
    // `MachineMetadata=` splits at `=`, and the registry cuts longer values, so no unit could ask for these.
    if (value !== undefined && !/^[^=\p{Cc}]{1,1000}$/u.test(value))
      return err(`the value of ${key} must have at most 1000 characters, without "=" and control characters`)
    if (changes.has(key)) return err(`${key} is named twice`)
    changes.set(key, value === undefined ? { kind: 'remove', machineId, key } : { kind: 'set', machineId, key, value })
  }
  return ok([...changes.values()])
}

/** The machine after an operator has made these changes. */
export function withLabelChanges(machine: Machine, changes: readonly MetadataChange[]): Machine {
  const changed = (before: Machine['metadata'] = {}): Machine['metadata'] => {
    const metadata = new Map(Object.entries(before))
    for (const change of changes) {
      if (change.kind === 'set') metadata.set(change.key, change.value)
      else metadata.delete(change.key)
    }
    return Object.fromEntries(metadata)
  }
  return { ...machine, metadata: changed(machine.metadata), apiMetadata: changed(machine.apiMetadata) }
}

/** The scenario of these changes, for `predict`. Nothing happens on a machine that is down. */
export const labelScenario = (
  { state }: FleetSnapshot,
  machineId: string,
  labels: readonly MetadataChange[],
): WhatIfScenario => ({
  changes: state.machines
    .filter(({ id }) => id === machineId)
    .map((machine) => ({ kind: 'put-machine', machine: withLabelChanges(machine, labels) })),
})
