/** What all waits for units have in common: the original's lines on stdout, and what is said when one is broken off. */

import { exitCodes, isInterruption } from '@cluster/cli'
import { counted } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { failureOf } from '../print/failure.ts'
import { type Machines, machineCell, machinesById } from '../print/machine-cell.ts'
import type { Results } from '../print/results.ts'
import type { Sighting } from './wait.ts'

export type StateReport = {
  /** Prints `Unit N STATE on MACHINE`. */
  readonly print: (name: string, sighting: Sighting) => Promise<void>
  /** How these machines are shown. */
  readonly cells: (machineIds: readonly string[]) => Promise<(machineId: string) => string>
  /** ` on MACHINE`, ` on 3 machines`, or nothing for none. */
  readonly places: (machineIds: readonly string[]) => Promise<string>
}

/**
 * Prints where units are; machines are asked for when one is needed that is not known yet
 * (docs/rules/fleet.md trap 57).
 */
export function createStateReport({ fleet, signal }: FleetContext, results: Results): StateReport {
  let machines: Machines = new Map()
  const cells: StateReport['cells'] = async (machineIds) => {
    if (machineIds.some((machineId) => !machines.has(machineId))) {
      // Without the list the line still says where: by the ID alone.
      const listed = await fleet.listMachines(signal).catch((error: unknown) => {
        if (isInterruption(error)) throw error
        return []
      })
      machines = machinesById(listed)
    }
    return (machineId) => machineCell(machineId, machines)
  }
  const places: StateReport['places'] = async (machineIds) => {
    const [first, ...others] = machineIds
    if (first === undefined) return ''
    return ` on ${others.length === 0 ? (await cells([first]))(first) : counted(machineIds.length, 'machine')}`
  }
  return {
    cells,
    places,
    print: async (name, { unit }) => {
      const { currentState = '', machineId } = unit ?? {}
      results.note(name, { currentState, machine: machineId ?? null })
      const isNowhere = machineId === undefined || currentState === 'inactive'
      results.line(`Unit ${name} ${currentState}${isNowhere ? '' : await places([machineId])}`)
    },
  }
}

/**
 * Runs a wait; when the person interrupts it, says that what was asked for stays.
 *
 * @param intent what stays: `a.service stays launched`
 */
export async function interruptible(
  context: FleetContext,
  intent: string,
  wait: () => Promise<number>,
): Promise<number> {
  try {
    return await wait()
  } catch (error) {
    if (!isInterruption(error)) {
      const { message, more } = failureOf(error)
      const lines = [`Error waiting for units: ${message}`, ...more, `Your request stands: ${intent}.`]
      context.io.stderr.write(lines.map((line) => `${line}\n`).join(''))
      return exitCodes.failed
    }
    context.io.stderr.write(`Interrupted. Your request stands: ${intent}.\n`)
    return exitCodes.interrupted
  }
}
