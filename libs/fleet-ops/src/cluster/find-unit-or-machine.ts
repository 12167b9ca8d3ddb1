/** Resolves an argument that names a unit, an application or a machine. */
import { err, ok, type Result } from '@cluster/prelude'
import { requireOneUnit } from '../units/require-name.ts'
import { type NameContext, resolveName } from '../units/resolve-names.ts'
import { findMachine } from './find-machine.ts'
import { readKnownMachines } from './read-snapshot.ts'

export type UnitOrMachine = { readonly kind: 'unit' | 'application' | 'machine'; readonly id: string }

/** A unit takes precedence over a machine, which may be down. The error is a one-line message. @throws FleetOpsError */
export async function findUnitOrMachine(context: NameContext, text: string): Promise<Result<UnitOrMachine, string>> {
  const { kind, name, exists } = await resolveName(context, text)
  if (kind === 'application' && exists) return ok({ kind, id: name })
  if (kind !== 'unit' || exists) return ok({ kind: 'unit', id: (await requireOneUnit(context, text)).name })
  const machine = findMachine(text, await readKnownMachines(context))
  return machine.ok
    ? ok({ kind: 'machine', id: machine.value.id })
    : err(`There is no unit ${name}, and ${machine.error}`)
}
