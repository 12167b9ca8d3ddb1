/** `fleetctl list-machines`: the machines that are up. */

import { exitCodes, outputForm, printTable } from '@cluster/cli'
import type { FleetMachine } from '@cluster/fleet-api'
import { findMachine, hostNames, isPattern, machinesById, shortMachineId } from '@cluster/fleet-ops'
import { matchGlob } from '@cluster/unit-file'
import type { RunCommand } from '../context.ts'
import { failureOf } from '../print/failure.ts'
import { type Column, chooseColumns, layOut, metadataCell, refuseFields } from '../print/fields.ts'

const columnsFor = (full: boolean): readonly Column<FleetMachine>[] => [
  { name: 'machine', cell: ({ id }) => shortMachineId(id, { full }) },
  { name: 'ip', cell: ({ primaryIp }) => primaryIp || '-' },
  { name: 'host', cell: ({ hostName }) => hostName ?? '-' },
  { name: 'metadata', cell: ({ metadata }) => metadataCell(metadata) },
  { name: 'cordon', cell: ({ cordon }) => cordon ?? '-' },
]

export const run: RunCommand = async ({ io, fleet, signal }, { args, flags }) => {
  const known = columnsFor(flags.boolean('full'))
  const columns = chooseColumns(flags.text('fields'), known)
  if (!columns.ok) return refuseFields(io, flags, columns.error)
  try {
    const all = await fleet.listMachines(signal)
    const { machines, complaints } = chooseMachines(all, args, flags.text('metadata'))
    // The recorded columns, unless there is more to tell: host names to a person, cordons to everybody.
    const shown = flags.given('fields')
      ? columns.value
      : known.filter(({ name }) => {
          if (name === 'host') return io.stdout.isTerminal && machines.some(({ hostName }) => hostName !== undefined)
          return name !== 'cordon' || machines.some(({ cordon }) => cordon !== undefined)
        })
    printTable(io, outputForm(flags.text('output')), {
      ...layOut(shown, machines),
      withoutHeading: flags.boolean('no-legend'),
      json: machines.map(({ id, primaryIp, hostName, metadata, cordon }) => ({
        machine: id,
        ip: primaryIp || null,
        host: hostName ?? null,
        metadata,
        cordon: cordon ?? null,
      })),
    })
    for (const complaint of complaints) io.stderr.write(`${complaint}\n`)
    return complaints.length > 0 ? exitCodes.failed : exitCodes.done
  } catch (error) {
    const { message, more } = failureOf(error)
    const lines = [`Error retrieving list of active machines from fleet API (${message})`, ...more]
    io.stderr.write(lines.map((line) => `${line}\n`).join(''))
    return 1
  }
}

/** The machines that are named, by any of their names or a pattern over them, and have the metadata. */
function chooseMachines(
  all: readonly FleetMachine[],
  args: readonly string[],
  metadata: string,
): { readonly machines: readonly FleetMachine[]; readonly complaints: readonly string[] } {
  const byId = machinesById(all)
  const wanted = new Set<string>()
  const complaints: string[] = []
  for (const arg of args) {
    if (isPattern(arg)) {
      for (const machine of all) {
        if ([machine.id, machine.primaryIp, ...hostNames(machine)].some((name) => matchGlob(arg, name)))
          wanted.add(machine.id)
      }
      continue
    }
    const found = findMachine(arg, byId)
    if (found.ok) wanted.add(found.value.id)
    else complaints.push(`Cannot list ${arg}: ${found.error}`)
  }
  const pairs = metadata.split(',').filter((pair) => pair !== '')
  const machines = all.filter(
    (machine) =>
      (args.length === 0 || wanted.has(machine.id)) &&
      pairs.every((pair) => {
        const [key = '', ...value] = pair.split('=')
        const has = machine.metadata[key]
        return value.length === 0 ? has !== undefined : has === value.join('=')
      }),
  )
  return { machines, complaints }
}
