/**
 * `fleetctl destroy`: removes units from the cluster. Unless `--no-block` is given, waits until no machine has them
 * (docs/rules/fleet.md trap 24).
 */

import { booleanFlag, confirmationFlags, exitCodes, outputFlag } from '@cluster/cli'
import type { FleetDataCopy } from '@cluster/fleet-api'
import {
  describeRemovalOf,
  findApplicationCopies,
  findUnitStates,
  isActiveOrChanging,
  listSecretNames,
  type RemovalWaitOptions,
  readKnownMachines,
  removeCopies,
  renderFailureReasons,
  requireRemovalRight,
  resolveNames,
  toUnitSelection,
  waitForRemoval,
  withMachineLabels,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { blockFlags, haveBackupPasswordFlag, noBlockFlag, timeoutMsOf } from '../flags.ts'
import { defineUnitsCommand } from '../fleet-command.ts'
import { describeFailure, printFailure, printStderr, printUsage } from '../print/messages.ts'
import { createMachineLabelCache, printAbortedWait, runWithProgress } from '../print/progress.ts'
import { createUnitResultCollector, printUnitsNotFound } from '../print/results.ts'
import { confirmUnits } from '../shared/confirm-units.ts'
import { printRemoval } from '../shared/remove-data.ts'

export const command = defineUnitsCommand({
  usage: '[--no-block | --timeout DURATION] NAME...',
  description: 'Waits until the machines have stopped them. Local files stay, and without --data the data does too.',
  examples: [
    { line: 'fleetctl destroy hello.service web@1', about: 'Two units' },
    { line: "fleetctl destroy 'web-*'", about: 'All units with a matching name' },
    { line: 'fleetctl destroy shop/', about: 'An application: its units, history and secrets' },
  ],
  flags: {
    ...confirmationFlags,
    ...blockFlags,
    data: booleanFlag({ help: "Also delete an application's data on all machines; its snapshots stay" }),
    force: booleanFlag({ help: 'Destroy an application although a restore has left its data incomplete' }),
    haveBackupPassword: haveBackupPasswordFlag,
    noBlock: noBlockFlag,
    output: outputFlag,
  },
  run: async (context, { args, flags }) => {
    const { io, fleet, signal } = context
    const timeoutMs = timeoutMsOf(flags)
    const { names } = await resolveNames(context, args, { includesTemplates: true, includesUnreadable: true })
    if (flags.data && (flags.noBlock || names.some(({ kind }) => kind !== 'application')))
      return printUsage(
        context,
        '--data needs an application, and waits; for a unit, run "data remove" afterwards',
        'destroy --data shop/',
      )
    const machines = flags.data ? await readKnownMachines(context) : new Map()
    const copies = new Map<string, readonly FleetDataCopy[]>()
    for (const { name, units } of flags.data ? names : [])
      copies.set(
        name,
        await findApplicationCopies(
          context,
          name,
          units.map((unit) => unit.name),
        ),
      )
    await requireRemovalRight(context, [...copies.values()].flat())
    const ended = await confirmUnits(context, flags, 'Destroy', names, {
      describeMore: async (application) => [
        ...(await (
          await import('../applications/destroy-application.ts')
        ).describeDeletions(context, application, flags)),
        ...describeRemovalOf(copies.get(application.name) ?? []).map((line) => withMachineLabels(line, machines)),
      ],
    })
    if (ended !== undefined) return ended
    let exitCode: number = exitCodes.done
    for (const application of names.filter(({ kind }) => kind === 'application')) {
      const { destroyApplication } = await import('../applications/destroy-application.ts')
      const own = copies.get(application.name) ?? []
      const isOnlyDataLeft =
        !application.exists && own.length > 0 && (await listSecretNames(context, application.name)).length === 0
      const destroyed = isOnlyDataLeft ? exitCodes.done : await destroyApplication(context, application, flags)
      const removal = destroyed === exitCodes.done && own.length > 0 ? await removeCopies(context, own) : undefined
      exitCode = destroyed || (removal && printRemoval(context, removal, machines, flags.output)) || exitCode
      if (exitCode === exitCodes.interrupted) return exitCode
    }
    const named = toUnitSelection(names.filter(({ kind }) => kind !== 'application'))
    if (named.names.length === 0) return exitCode
    const units = named.units.map(({ name }) => name)
    const statesBefore = flags.noBlock ? [] : await findUnitStates(fleet, units, signal)
    using results = createUnitResultCollector(io, flags.output)
    const destroyed: string[] = []
    exitCode = (await printUnitsNotFound(context, results, named)) || exitCode
    for (const { name, machineId = null } of named.units) {
      try {
        await fleet.deleteUnit(name, signal)
        destroyed.push(name)
        results.line(`Destroyed ${name}`)
        results.note(name, { action: 'destroyed', machine: machineId })
      } catch (error) {
        exitCode = printFailure(context, 'Error destroying units: ', error)
        results.note(name, { action: 'failed', reason: describeFailure(error).message })
      }
    }
    if (flags.noBlock) return exitCode
    return (await waitUntilGone(context, destroyed, { statesBefore, timeoutMs })) || exitCode
  },
})

async function waitUntilGone(
  context: FleetContext,
  names: readonly string[],
  options: RemovalWaitOptions,
): Promise<number> {
  const labels = createMachineLabelCache(context)
  try {
    const leftovers = await runWithProgress(context, waitForRemoval(context, names, options))
    for (const { name, states } of leftovers) {
      const running = states.filter(isActiveOrChanging)
      const cell = await labels.of(states.map(({ machineId }) => machineId))
      if (running.length === 0) printStderr(context, `${name} is destroyed, but a machine still reports it`)
      else printStderr(context, ...renderFailureReasons(`${name} is destroyed, but still runs`, running, { cell }))
    }
    return leftovers.some(({ states }) => states.some(isActiveOrChanging)) ? exitCodes.failed : exitCodes.done
  } catch (error) {
    return printAbortedWait(context, `${names.join(' ')} is destroyed; its machine stops it`, error)
  }
}
