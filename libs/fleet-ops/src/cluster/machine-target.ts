/** Resolves an argument that names a machine, or a unit on it. Source: docs/rules/fleet.md §10.4. */

import type { FleetMachine } from '@cluster/fleet-api'
import { err, ok, type Result } from '@cluster/prelude'
import { requireOneUnit } from '../units/require-name.ts'
import { type NameContext, parseName } from '../units/resolve-names.ts'
import { isGlobalUnit } from './cluster-snapshot.ts'
import { findUpMachine } from './find-machine.ts'
import { isMachineUp } from './machine-label.ts'
import { readKnownMachines } from './read-snapshot.ts'

/** `message` is the original fleetctl's text; `more` is an additional hint. */
export type SshTargetError = { readonly message: string; readonly more?: string | undefined }

export type SshTarget = {
  readonly machineName: string
  readonly unitName: string
  /** A positional argument that may name a machine or a unit; absent if `machineName` or `unitName` is set. */
  readonly either: string | undefined
}

/** Resolves the target of `fleetctl ssh`. @throws FleetApiError */
export async function resolveSshTarget(
  context: NameContext,
  { machineName, unitName, either }: SshTarget,
): Promise<Result<FleetMachine, SshTargetError>> {
  const refuse = (message: string, more?: string) => err({ message, more })
  if (machineName !== '' && unitName !== '')
    return refuse('Both machine and unit flags provided, please specify only one.')
  if (machineName === '' && unitName === '' && either === undefined)
    return refuse('Unable to proceed: one machine or unit must be provided', 'Example: fleetctl ssh m1')
  const machines = await readKnownMachines(context)
  if (machineName !== '') {
    const machine = findUpMachine(machineName, machines)
    return machine.ok ? machine : refuse('Unable to proceed: machine does not exist', machine.error)
  }
  // An application that is called like a machine must not hide that machine.
  const isMachine = either !== undefined && findUpMachine(either, machines).ok
  const { name } = isMachine ? parseName(either) : await requireOneUnit(context, either ?? unitName)
  const unit = await context.fleet.getUnit(name, context.signal)
  const placedOn = machines.get(unit?.machineId ?? '')
  const ofUnit = isMachineUp(placedOn) ? placedOn : undefined
  if (either === undefined) {
    if (unit === undefined) return refuse('Unable to proceed: unit does not exist')
    if (isGlobalUnit(name, unit.options)) {
      return refuse('Unable to proceed: global units unsupported', `${name} runs on every machine: name one of them`)
    }
    return ofUnit === undefined
      ? refuse('Could not determine address of machine.', `"fleetctl why ${name}" tells where it is`)
      : ok(ofUnit)
  }
  const machine = findUpMachine(either, machines)
  if (machine.ok && ofUnit !== undefined) {
    return refuse(
      `Unable to proceed: ambiguous argument, both machine and unit found for \`${either}\`.\n` +
        'Please use flag `-m` or `-u` to refine the search',
    )
  }
  if (machine.ok) return machine
  if (ofUnit !== undefined) return ok(ofUnit)
  const why = unit === undefined ? machine.error : `no machine has ${name}: "fleetctl why ${name}" shows the reason`
  return refuse('Unable to proceed: could not find matching unit or machine', why)
}
