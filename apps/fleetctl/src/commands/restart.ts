/**
 * `fleetctl restart`: units stopped and started again, one after another, a global one machine by machine. When one does
 * not come back, the next is left alone.
 */

import { exitCodes, outputForm } from '@cluster/cli'
import type { FleetUnit } from '@cluster/fleet-api'
import { differsHere, isGlobal, sourceOf, type UnitArgument, type UnitFiles } from '@cluster/fleet-ops'
import { findStates, findUnits, tellNotFound, unitsNamed } from '../arguments/lookup.ts'
import { relaunch } from '../change/relaunch.ts'
import type { FleetContext, RunCommand } from '../context.ts'
import { readLocalUnits } from '../files/local-units.ts'
import { printFailure } from '../print/failure.ts'
import { log } from '../print/log.ts'
import { collectResults } from '../print/results.ts'
import { createStateReport, interruptible } from '../wait/settle.ts'
import { type SettleOptions, type SettlingUnit, settleStart } from '../wait/settle-start.ts'

export const run: RunCommand = async (context, { args, flags }) => {
  const { io, fleet, files, signal } = context
  if (args.length === 0) {
    io.stderr.write('No units given\n')
    return exitCodes.done
  }
  const results = collectResults(io, outputForm(flags.text('output')))
  const report = createStateReport(context, results)
  const options: SettleOptions = { targetState: 'launched', attempts: flags.number('block-attempts'), results, report }
  try {
    const { units: named, unmatched, byPattern } = await unitsNamed(context, args)
    const [known, local] = await Promise.all([
      findUnits(
        fleet,
        named.map(({ name }) => name),
        signal,
      ),
      readLocalUnits(files, named),
    ])
    const missing = named.filter(({ name }) => !known.has(name))
    for (const { name } of missing) results.note(name, { action: 'not-found' })
    let exitCode = await tellNotFound(context, missing, unmatched)
    const units = named.flatMap((argument) => {
      const unit = known.get(argument.name)
      return unit === undefined ? [] : [{ argument, unit }]
    })
    for (const [index, { argument, unit }] of units.entries()) {
      const { name } = unit
      if (!isRunning(unit)) {
        if (byPattern.has(name)) continue
        if (unit.currentState !== 'loaded') {
          const { machineId, targetState } = unit
          const hint = targetState === 'launched' ? `fleetctl why ${name}` : `fleetctl start ${name}`
          io.stderr.write(`Unable to restart unit ${name} in state inactive\nSee "${hint}".\n`)
          results.note(name, { action: 'failed', machine: machineId ?? null, reason: 'in state inactive' })
          exitCode = exitCodes.failed
          continue
        }
      }
      const restarted = await restartUnit(context, unit, argument, local, options)
      if (restarted === exitCodes.done) continue
      const left = units.slice(index + 1).map((other) => other.unit.name)
      if (left.length > 0) io.stderr.write(`Not restarted: ${left.join(' ')}.\n`)
      return restarted
    }
    return exitCode
  } catch (error) {
    return printFailure(context, 'Error restarting units: ', error)
  } finally {
    results.end()
  }
}

const isRunning = ({ name, options, currentState, targetState }: FleetUnit): boolean =>
  isGlobal(name, options) ? targetState === 'launched' : currentState === 'launched'

async function restartUnit(
  context: FleetContext,
  unit: FleetUnit,
  argument: UnitArgument,
  local: UnitFiles,
  options: SettleOptions,
): Promise<number> {
  const { io, fleet, signal } = context
  const { name } = unit
  if (differsHere(local, argument, unit)) {
    io.stderr.write(
      `WARNING: ${argument.path} differs from what the cluster has and restarts now; ` +
        `to run it: fleetctl start --replace ${argument.path}\n`,
    )
  }
  const statesBefore = await findStates(fleet, [name], signal)
  const settling: SettlingUnit = {
    name,
    options: unit.options,
    isGlobal: isGlobal(name, unit.options),
    source: sourceOf(unit, argument, local),
    statesBefore,
  }
  return await interruptible(context, `${name} is to be launched; fleet keeps trying`, async () => {
    if (settling.isGlobal) return await restartEverywhere(context, settling, options)
    let waited: SettlingUnit | undefined = settling
    if (unit.currentState === 'loaded') {
      log(context, 'INFO', `Unit(${name}) already loaded, starting.`)
      await fleet.putUnit(name, { targetState: 'launched' }, signal)
    } else {
      waited = await relaunch(context, settling, { kind: 'restart' }, options.attempts)
    }
    options.results.note(name, { action: 'restarted', targetState: 'launched' })
    const exitCode = waited === undefined ? exitCodes.failed : await settleStart(context, [waited], options)
    if (exitCode === exitCodes.done && unit.currentState !== 'loaded')
      log(context, 'INFO', `Unit(${name}) was restarted.`)
    return exitCode
  })
}

/** One machine after the other, so that the unit is never down on all of them. */
async function restartEverywhere(context: FleetContext, unit: SettlingUnit, options: SettleOptions): Promise<number> {
  const { name, statesBefore } = unit
  const { results, report } = options
  const machines = statesBefore.map(({ machineId }) => machineId)
  if (statesBefore.some((state) => state.report === undefined)) {
    context.io.stderr.write(`Unable to restart global unit ${name}: not all of its machines run this fleetd\n`)
    results.note(name, { action: 'failed', reason: 'not all of its machines run this fleetd' })
    return exitCodes.failed
  }
  if (machines.length === 0) context.io.stderr.write(`${name} is on no machine\n`)
  for (const [index, machineId] of machines.entries()) {
    const waited = await relaunch(context, unit, { kind: 'restart', machineId }, options.attempts)
    const exitCode =
      waited === undefined ? exitCodes.failed : await settleStart(context, [{ ...waited, onlyOn: machineId }], options)
    if (exitCode !== exitCodes.done) {
      const left = machines.slice(index + 1)
      if (left.length > 0) context.io.stderr.write(`${name} was not restarted${await report.places(left)}.\n`)
      return exitCode
    }
    results.note(name, { action: 'restarted', targetState: 'launched' })
    results.line(`Unit ${name} launched${await report.places([machineId])}`)
  }
  return exitCodes.done
}
