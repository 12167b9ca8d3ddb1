/**
 * `fleetctl cordon` and `uncordon`. Machines are changed one at a time, and each change is reported even if a later one
 * fails.
 */
import { exitCodes, type Invocation, type outputFlag, printJson } from '@cluster/cli'
import { type FleetCordon, orUnsupported } from '@cluster/fleet-api'
import { findMachines, type MachinesById, machineLabel, machinesById } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { printFailure } from '../print/failure.ts'

export type CordonChange = {
  readonly verb: string
  /** The past participle for messages: `cordoned` or `uncordoned`. */
  readonly done: string
  /** The resulting value of `cordon` in the JSON output. */
  readonly cordon: 'cordoned' | null
  readonly change: (machineId: string) => Promise<'done'>
}

/** Applies the change to each named machine. */
export async function changeCordons(
  context: FleetContext,
  { args, flags }: Invocation<{ output: typeof outputFlag }>,
  { verb, done, cordon, change }: CordonChange,
): Promise<number> {
  const { io, fleet, signal } = context
  if (args.length === 0) {
    io.stderr.write(`Name one machine or more\nExample: fleetctl ${verb} 1a000000\n`)
    return exitCodes.usage
  }
  const form = flags.output
  const changed: { readonly machine: string; readonly cordon: 'cordoned' | null }[] = []
  const end = (code: number): number => {
    if (form === 'json') printJson(io, changed)
    return code
  }
  try {
    const [machines, cordons] = await Promise.all([
      fleet.listMachines(signal),
      orUnsupported(fleet.listCordons(signal)),
    ])
    if (cordons === 'unsupported') return printUnsupported(context, verb)
    const known = withAway(machinesById(machines), cordons)
    const found = findMachines(args, known)
    if (!found.ok) {
      io.stderr.write(`Nothing done: ${found.error}\n`)
      return exitCodes.failed
    }
    for (const [index, { id }] of found.value.entries()) {
      try {
        await change(id)
      } catch (error) {
        const left = found.value.slice(index).map((machine) => machineLabel(machine.id, known))
        return end(printFailure(context, `Error, not ${done}: ${left.join(', ')}: `, error))
      }
      changed.push({ machine: id, cordon })
      if (form !== 'json') io.stdout.write(`Machine ${machineLabel(id, known)} ${done}\n`)
    }
    return end(exitCodes.done)
  } catch (error) {
    return printFailure(context, 'Error reading the machines: ', error)
  }
}

/** Reports that fleetd lacks the route for a command, and returns exit code 1. */
export function printUnsupported({ io }: FleetContext, verb: string): number {
  io.stderr.write(`Cannot ${verb}: this fleetd is the original one, or older than this fleetctl\n`)
  return exitCodes.failed
}

/** Adds cordoned machines that are down, so that they can be uncordoned. */
const withAway = (up: MachinesById, cordons: readonly FleetCordon[]): MachinesById =>
  new Map([
    ...cordons.map(({ machineId }) => [machineId, { id: machineId, metadata: {}, primaryIp: '' }] as const),
    ...up,
  ])
