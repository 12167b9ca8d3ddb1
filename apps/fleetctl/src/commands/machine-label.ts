/** `fleetctl machine label`: changes a machine's labels, after it has shown what that does to units. Not in the original. */

import { confirm, confirmationFlags, exitCodes, outputFlag, printJson, renderLines } from '@cluster/cli'
import {
  findMachine,
  labelScenario,
  machineLabel,
  parseLabelChanges,
  predict,
  readMirror,
} from '@cluster/fleet-ops/internal'
import { machineCompletionArgs } from '../flags.ts'
import { defineFleetSubcommand } from '../fleet-command.ts'
import { printDone, printUsage, unwrapOrThrow } from '../print/messages.ts'
import { predictionLines } from '../print/what-if-report.ts'

export const label = defineFleetSubcommand('machine', {
  name: 'label',
  summary: 'Set or remove labels, which units select with MachineMetadata=',
  usage: '[--dry-run] [--yes] MACHINE KEY=VALUE|KEY-...',
  description:
    'First shows which units start, move or stop, and asks if there are any.\n' +
    'Labels are kept in the cluster, and override "metadata" in the fleet.conf of the machine.',
  examples: [
    { line: 'fleetctl machine label m2 disk=ssd', about: 'Units with MachineMetadata=disk=ssd may run there' },
    { line: 'fleetctl machine label --dry-run m2 disk-', about: 'What happens without this label?' },
  ],
  flags: { ...confirmationFlags, output: outputFlag },
  completionsFrom: machineCompletionArgs,
  run: async (context, { args: [wanted, ...labels], flags }) => {
    const { io, fleet, signal } = context
    if (wanted === undefined || labels.length === 0)
      return printUsage(context, 'Name a machine, and KEY=VALUE or KEY-', 'machine label m2 disk=ssd')
    const snapshot = await readMirror(context)
    const { id, metadata } = unwrapOrThrow('Nothing done: ', findMachine(wanted, snapshot.knownMachines))
    const name = machineLabel(id, snapshot.knownMachines)
    const changes = parseLabelChanges(id, labels)
    if (!changes.ok) return printUsage(context, changes.error, 'machine label m2 disk=ssd rack-')
    for (const { kind, key } of changes.value)
      if (kind === 'remove' && !Object.hasOwn(metadata, key)) io.stderr.write(`${name} has no label ${key}\n`)
    const prediction = predict(snapshot, labelScenario(snapshot, id, changes.value))
    const effects = predictionLines(prediction, snapshot.knownMachines)
    const ended = await confirm(context, flags, {
      plan: renderLines(effects.length === 0 ? ['No unit starts, moves or stops.'] : effects),
      question: `Change the labels of ${name}?`,
      isHarmless: effects.length === 0,
      json: { effects },
    })
    if (ended !== undefined) return ended
    await fleet.changeMetadata(changes.value, signal)
    if (flags.output !== 'json') return printDone(context, `Machine ${name} labelled: ${labels.join(' ')}`)
    printJson(io, { outcome: 'done', machine: id, labels, effects })
    return exitCodes.done
  },
})
