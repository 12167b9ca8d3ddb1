/** What `exec` and `run` have in common. */
import { booleanFlag, type FlagValues, stringFlag } from '@cluster/cli'
import type { ExecRequest } from '@cluster/fleet-api'
import { chooseUnit, findUpMachine, readKnownMachines } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { unitCompletionArgs } from '../flags.ts'
import { printStderr, unwrapOrThrow } from '../print/messages.ts'

export const sessionFlags = {
  machine: stringFlag({ placeholder: 'MACHINE', help: 'For a global unit: on this machine' }),
  noTty: booleanFlag({ short: 'T', help: 'Give the command no terminal, although fleetctl has one' }),
}

/** The parts of the declaration of both commands. As with ssh, 255 tells a failure of fleetctl from most of the command's. */
export const sessionCommand = {
  flags: sessionFlags,
  completionsFrom: unitCompletionArgs,
  ownArgsMax: () => 1,
  errorPrefix: 'Cannot run the command: ',
  refusalPrefix: 'Cannot run the command: ',
  errorExitCode: 255,
}

/** What a shell reports for a program that SIGPIPE has ended. */
const brokenPipeExitCode = 141

type Session = Pick<ExecRequest, 'command' | 'isTask'> & FlagValues<typeof sessionFlags> & { readonly name: string }

/** Runs the command with this process's streams, and returns its exit code. @throws FleetApiError, FleetOpsError */
export async function runSession(
  context: FleetContext,
  { name, command, isTask, machine, noTty }: Session,
): Promise<number> {
  const { io, host, fleet, signal } = context
  const { name: unit, isChosen } = await chooseUnit(context, name)
  if (isChosen) printStderr(context, `Using ${unit}`)
  const machineId =
    machine === ''
      ? undefined
      : unwrapOrThrow('Cannot run it there: ', findUpMachine(machine, await readKnownMachines(context))).id
  using reader = await io.watchReader()
  using local = await host.openTerminal()
  const term = /^[\w.+-]{1,64}$/.exec(io.env['TERM'] ?? '')?.[0] ?? 'dumb'
  const terminal = noTty || local.size === undefined ? undefined : { ...local.size, name: term }
  const ended = new AbortController()
  const end = (): void => ended.abort()
  for (const cause of [signal, reader.gone]) cause.addEventListener('abort', end)
  signal.throwIfAborted()
  const request: ExecRequest = {
    command,
    isTask,
    machineId,
    terminal,
    input: local.input,
    async onOutput(stream, bytes) {
      const { writeBytes, drained } = io[stream]
      if (writeBytes === undefined) local.write(stream, bytes)
      else writeBytes(bytes)
      await drained?.()
    },
    onOpen(control) {
      signal.removeEventListener('abort', end)
      local.forwardSignals(control)
      if (terminal !== undefined) local.enterRawMode(control)
    },
  }
  try {
    return await fleet.exec(unit, request, ended.signal)
  } catch (error) {
    if (reader.gone.aborted) return brokenPipeExitCode
    throw error
  }
}
