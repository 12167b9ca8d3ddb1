/**
 * `fleetctl brake`: shows or releases the rescheduling that the engine holds back after many machines were lost. Not in
 * the original.
 */

import { exitCodes, type Invocation, outputFlag, paintFor, printJson } from '@cluster/cli'
import { type FleetBrake, orUnsupported } from '@cluster/fleet-api'
import { pluralize, shortMachineId, withMachineLabels } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { wrapText } from '../print/wrap.ts'
import { printUnsupported } from '../shared/cordons.ts'

const brakeFlags = { output: outputFlag }

export const command = fleetCommand({
  usage: '[release]',
  description:
    'When several machines vanish at once, it may be the network. Only a third of all units move then; the others\n' +
    'wait for their machines to return. "release" moves the units of machines that are away now.',
  examples: [
    { line: 'fleetctl brake', about: 'Is anything held back?' },
    { line: 'fleetctl brake release', about: 'The machines are lost for good' },
  ],
  flags: brakeFlags,
  completions: ['release', 'status'],
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof brakeFlags>): Promise<number> {
  const { io, fleet, signal } = context
  const [word = 'status', ...others] = args
  if (others.length > 0 || (word !== 'status' && word !== 'release')) {
    io.stderr.write('Say nothing, or release\nExample: fleetctl brake release\n')
    return exitCodes.usage
  }
  const isJson = flags.output === 'json'
  try {
    const brake = await orUnsupported(fleet.brake(signal))
    if (brake === 'unsupported') return printUnsupported(context, 'show the brake')
    if (word === 'status') {
      if (isJson) printJson(io, brakeJson(brake))
      else io.stdout.write(brakeLines(context, brake))
      return exitCodes.done
    }
    const outcome = await fleet.releaseBrake(signal)
    const isReleased = outcome === 'done' && brake.kind === 'held'
    if (isJson) printJson(io, { released: isReleased ? brake.lostMachines : [] })
    else if (isReleased) {
      const units = pluralize(brake.wouldMove, 'unit')
      io.stdout.write(`Released: ${units} may leave ${brake.lostMachines.map((id) => shortMachineId(id)).join(', ')}\n`)
    } else io.stdout.write('The brake does not hold: there is nothing to release\n')
    return exitCodes.done
  } catch (error) {
    return printFailure(context, `Error ${word === 'release' ? 'releasing' : 'reading'} the brake: `, error)
  }
}

function brakeLines({ io, settings }: FleetContext, brake: FleetBrake): string {
  if (brake.kind === 'idle') return 'The brake does not hold.\n'
  const paint = paintFor(io.stdout, io.env, { noColor: settings.noColor })
  const width = io.stdout.isTerminal ? (io.stdout.columns ?? 80) : undefined
  return [
    `${paint.bad(`The brake holds since ${new Date(brake.sinceMs).toISOString()}.`)}\n`,
    wrapText(`${withMachineLabels(brake.text)}.`, { width }),
    'Look at these machines. If they are lost: fleetctl brake release\n',
  ].join('')
}

/** The JSON keys are a stable interface. */
const brakeJson = (brake: FleetBrake): unknown =>
  brake.kind === 'idle'
    ? { held: false, released: brake.released }
    : {
        held: true,
        since: new Date(brake.sinceMs).toISOString(),
        lostMachines: brake.lostMachines,
        wouldMove: brake.wouldMove,
        moved: brake.moved,
        allowed: brake.allowed,
        placedUnits: brake.placedUnits,
        text: brake.text,
        released: brake.released,
      }
