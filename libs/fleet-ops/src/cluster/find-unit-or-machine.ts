/** Resolves an argument that names a unit or a machine. */
import { err, ok, type Result } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { parseUnitArguments } from '../files/unit-argument.ts'
import { findMachine } from './find-machine.ts'
import { readKnownMachines } from './read-snapshot.ts'

export type UnitOrMachine = { readonly kind: 'unit' | 'machine'; readonly id: string }

/** A unit takes precedence over a machine, which may be down. The error is a one-line message. @throws FleetApiError */
export async function findUnitOrMachine(context: OpsContext, text: string): Promise<Result<UnitOrMachine, string>> {
  const name = parseUnitArguments([text])[0]?.name ?? text
  if ((await context.fleet.getUnit(name, context.signal)) !== undefined) return ok({ kind: 'unit', id: name })
  const machine = findMachine(text, await readKnownMachines(context))
  return machine.ok
    ? ok({ kind: 'machine', id: machine.value.id })
    : err(`There is no unit ${name}, and ${machine.error}`)
}
