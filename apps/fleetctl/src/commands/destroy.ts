/**
 * `fleetctl destroy`: removes units from the cluster. Unless `--no-block` is given, waits until no machine has them
 * (docs/rules/fleet.md trap 24).
 */
import { exitCodes, type Invocation } from '@cluster/cli'
import type { FleetUnitState } from '@cluster/fleet-api'
import {
  findStates,
  findUnitsToDestroy,
  isActive,
  type RemovalOptions,
  reasonLines,
  resolveUnits,
  waitForRemoval,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { deactivationFlags, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { describeFailure, printFailure } from '../print/failure.ts'
import { printLines } from '../print/log.ts'
import { createMachineLabels, printAbortedWait, printEvents, timeoutOf } from '../print/progress.ts'
import { collectResults, printNotFound } from '../print/results.ts'

export const command = fleetCommand({
  usage: '[--no-block | --block-attempts N] UNIT|PATTERN...',
  description: 'Waits until the machines have stopped them. Local files stay.',
  examples: [
    { line: 'fleetctl destroy hello.service web@1', about: 'Two units' },
    { line: "fleetctl destroy 'web-*'", about: 'All units with a matching name' },
  ],
  flags: deactivationFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof deactivationFlags>): Promise<number> {
  const { io, fleet, signal } = context
  if (args.length === 0) {
    io.stderr.write('No units given\n')
    return exitCodes.done
  }
  let named: Awaited<ReturnType<typeof resolveUnits>>
  let known: Awaited<ReturnType<typeof findUnitsToDestroy>>
  let states: readonly FleetUnitState[]
  try {
    named = await resolveUnits(context, args, { templates: true })
    const names = named.units.map(({ name }) => name)
    known = await findUnitsToDestroy(fleet, names, signal)
    states = flags.noBlock ? [] : await findStates(fleet, [...known.keys()], signal)
  } catch (error) {
    return printFailure(context, '', error)
  }
  const results = collectResults(io, flags.output)
  const destroyed: string[] = []
  try {
    let exitCode = await printNotFound(context, results, named, known)
    for (const { name } of named.units) {
      const unit = known.get(name)
      if (unit === undefined) continue
      try {
        await fleet.deleteUnit(name, signal)
        destroyed.push(name)
        results.line(`Destroyed ${name}`)
        results.note(name, {
          action: 'destroyed',
          machine: (unit === 'unreadable' ? undefined : unit.machineId) ?? null,
        })
      } catch (error) {
        const { message, more } = describeFailure(error)
        io.stderr.write([`Error destroying units: ${message}`, ...more].map((line) => `${line}\n`).join(''))
        results.note(name, { action: 'failed', reason: message })
        exitCode = exitCodes.failed
      }
    }
    if (flags.noBlock) return exitCode
    const timeoutMs = timeoutOf(flags.blockAttempts)
    return (await waitUntilGone(context, destroyed, { statesBefore: states, timeoutMs })) || exitCode
  } finally {
    results.end()
  }
}

async function waitUntilGone(
  context: FleetContext,
  names: readonly string[],
  options: RemovalOptions,
): Promise<number> {
  const labels = createMachineLabels(context)
  try {
    const leftovers = await printEvents(context, waitForRemoval(context, names, options))
    for (const { name, states } of leftovers) {
      const running = states.filter(isActive)
      const cell = await labels.of(states.map(({ machineId }) => machineId))
      if (running.length === 0) printLines(context, [`${name} is destroyed, but a machine still reports it`])
      else printLines(context, reasonLines(`${name} is destroyed, but still runs`, running, { cell }))
    }
    return leftovers.some(({ states }) => states.some(isActive)) ? exitCodes.failed : exitCodes.done
  } catch (error) {
    return printAbortedWait(context, `${names.join(' ')} is destroyed; its machine stops it`, error)
  }
}
