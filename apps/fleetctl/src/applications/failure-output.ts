/** `fleetctl logs --revision N shop/`: all output of the run that has failed a revision. */
import { exitCodes } from '@cluster/cli'
import {
  findLogHost,
  type JournalFormat,
  readFailureOutput,
  readKnownMachines,
  renderUpdateFailure,
  requireApplicationName,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printStderr, refusal } from '../print/messages.ts'
import { forTerminal } from '../print/outline.ts'
import { askAbout } from './application-command.ts'

/** Also prints the run that has failed the rollback of that revision. Returns failure if lines are missing. */
export async function printFailureOutput(context: FleetContext, typed: string, number: number, render: JournalFormat) {
  const { io, fleet, signal } = context
  const name = await requireApplicationName(context, typed)
  const [history, { newest, rollbackFailure }, machines] = await Promise.all([
    askAbout(context, name, fleet.applicationHistory(name, signal)),
    askAbout(context, name, fleet.getApplication(name, signal)),
    readKnownMachines(context),
  ])
  const failed = history.filter(({ failure }) => failure !== undefined)
  const failure = failed.find((entry) => entry.number === number)?.failure
  if (failure === undefined) {
    const others = failed.length === 0 ? '' : ` These have failed: ${failed.map((entry) => entry.number).join(', ')}.`
    throw refusal(`${name} has no failed revision ${number}.${others}`, `For all its lines: fleetctl logs ${name}/`)
  }
  let exitCode: number = exitCodes.done
  for (const each of [failure, ...(rollbackFailure && newest.number === number ? [rollbackFailure] : [])]) {
    const [heading = '', ...excerpt] = renderUpdateFailure(each)
    printStderr(context, ...forTerminal([each === failure ? heading : `the rollback failed too: ${heading}`], machines))
    const host = findLogHost(each.machine ?? '', [...machines.values()])
    for await (const event of readFailureOutput(context, each)) {
      if (event.kind === 'lines') {
        io.stdout.write(event.lines.map((line) => `${render(line, host)}\n`).join(''))
        await io.stdout.drained?.()
      } else {
        printStderr(context, ...forTerminal([`Output is missing: ${event.message}`, ...excerpt], machines))
        exitCode = exitCodes.failed
      }
    }
  }
  return exitCode
}
