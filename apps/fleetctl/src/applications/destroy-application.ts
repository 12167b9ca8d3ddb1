/** `fleetctl destroy shop/`: the leader removes the units, dependants first, and then the history. Data and homes stay. */
import { exitCodes } from '@cluster/cli'
import { catchUnsupportedRoute } from '@cluster/fleet-api'
import type { ResolvedName } from '@cluster/fleet-ops'
import { membersOf, unknownNameError } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printFailure } from '../print/messages.ts'
import { askToChange, followApplication, printResultJson } from './application-command.ts'

/** Returns the exit code. */
export async function destroyApplication(
  context: FleetContext,
  application: ResolvedName,
  flags: Parameters<typeof followApplication>[3],
): Promise<number> {
  const { fleet, signal } = context
  const { name, exists } = application
  if (!exists) return await destroySecrets(context, application, flags)
  // The leader can be quicker than the first look of the watch, which must still wait for these units to stop.
  const status = await askToChange(context, name, fleet.getApplication(name, signal), flags)
  const units = membersOf(status).map(({ unit }) => unit)
  await askToChange(context, name, fleet.destroyApplication(name, signal), flags)
  return await followApplication(context, name, { kind: 'destroy', units }, flags)
}

/** Removes the secrets of an application that was never applied. Returns the exit code. */
async function destroySecrets(context: FleetContext, unknown: ResolvedName, flags: { readonly output: string }) {
  const { fleet, io, signal } = context
  const { name } = unknown
  const list = await catchUnsupportedRoute(fleet.listSecrets(signal))
  const own = list === 'unsupported' ? [] : list.secrets.filter(({ application }) => application === name)
  if (own.length === 0) return printFailure(context, '', await unknownNameError(context, unknown))
  for (const { name: secret } of own) {
    await askToChange(context, name, fleet.removeSecret(name, { secret }, signal), flags)
    if (flags.output !== 'json') io.stdout.write(`The secret ${name}/${secret} is removed\n`)
  }
  if (flags.output === 'json') printResultJson(context, name, 'destroyed', {})
  return exitCodes.done
}
