/** `fleetctl cordon` and `uncordon`. Each machine's change is reported, even if a later one fails. */

import { confirm, confirmationFlags, exitCodes, type Preview, printJson } from '@cluster/cli'
import {
  findMachines,
  machineLabel,
  planQuestions,
  predict,
  readKnownMachines,
  readMirror,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { machineCompletionArgs, outputFlags } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printFailure, printUsage, unwrapOrThrow } from '../print/messages.ts'
import { predictionLines } from '../print/what-if-report.ts'

/** Declares `cordon` or `uncordon`. @param remark the last line of its description */
export const defineCordonCommand = (verb: 'cordon' | 'uncordon', remark: string, example: string) =>
  defineFleetCommand({
    usage: 'MACHINE...',
    description: `Name a machine by its ID, a prefix of its ID, its address or its host name.\n${remark}`,
    examples: [{ line: `fleetctl ${verb} m1`, about: example }],
    flags: { ...outputFlags, ...confirmationFlags },
    completionsFrom: machineCompletionArgs,
    errorPrefix: 'Error reading the machines: ',
    run: async (context, { args, flags }) => {
      const { io, fleet, signal } = context
      if (args.length === 0) return printUsage(context, 'Name one machine or more', `${verb} 1a000000`)
      const known = await readKnownMachines(context)
      const ids = unwrapOrThrow('Nothing done: ', findMachines(args, known)).map(({ id }) => id)
      const mayAsk = flags.dryRun || verb === 'uncordon'
      const ended = mayAsk ? await confirm(context, flags, () => preview(context, verb, ids)) : undefined
      if (ended !== undefined) return ended
      const changed: { readonly machine: string; readonly cordon: 'cordoned' | null }[] = []
      let exitCode: number = exitCodes.done
      try {
        for (const id of ids) {
          await (verb === 'cordon' ? fleet.cordon({ machineId: id, drain: false }, signal) : fleet.uncordon(id, signal))
          changed.push({ machine: id, cordon: verb === 'cordon' ? 'cordoned' : null })
          const isStillOut = verb === 'uncordon' && known.get(id)?.fault !== undefined
          const caveat = isStillOut ? ', but it gets no units while it cannot run them: see "fleetctl status"' : ''
          if (flags.output !== 'json') io.stdout.write(`Machine ${machineLabel(id, known)} ${verb}ed${caveat}\n`)
        }
      } catch (error) {
        const left = ids.slice(changed.length).map((id) => machineLabel(id, known))
        exitCode = printFailure(context, `Error, not ${verb}ed: ${left.join(', ')}: `, error)
      }
      if (flags.output === 'json') printJson(io, changed)
      return exitCode
    },
  })

/** A machine that is uncordoned takes the running units that had nowhere else to go. */
async function preview(context: FleetContext, kind: 'cordon' | 'uncordon', ids: readonly string[]): Promise<Preview> {
  const snapshot = await readMirror(context)
  const scenario = planQuestions([{ kind, args: ids.filter((id) => snapshot.machines.has(id)) }], snapshot)
  const prediction = predict(snapshot, scenario.ok ? scenario.value : {})
  const names = ids.map((id) => machineLabel(id, snapshot.knownMachines)).join(', ')
  return {
    effects: [
      `${kind === 'cordon' ? 'Cordons' : 'Uncordons'} ${names}`,
      ...predictionLines(prediction, snapshot.knownMachines),
    ],
    question: `Uncordon ${names}?`,
    isHarmless:
      kind === 'cordon' ||
      !prediction.moves.some(({ from = '', to }) => snapshot.machines.has(from) && ids.includes(to)),
  }
}
