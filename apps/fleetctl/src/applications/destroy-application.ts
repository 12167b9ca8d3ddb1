/** `fleetctl destroy shop/`: the leader removes the units, dependants first, and then the history. Data and homes stay. */
import { exitCodes } from '@cluster/cli'
import {
  type DestroyRequest,
  listSecretNames,
  pluralize,
  type ResolvedName,
  removeSecrets,
  requestDestroy,
  unknownNameError,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printFailure } from '../print/messages.ts'
import { askAbout, askToChange, followApplication, printResultJson } from './application-command.ts'

type DestroyFlags = { readonly haveBackupPassword: boolean; readonly force: boolean }

const requestOf = ({ haveBackupPassword, force }: DestroyFlags): DestroyRequest => ({
  hasBackupPassword: haveBackupPassword,
  isForced: force,
})

/** The lines of a preview that name the history and the secrets of an application. Throws fleetd's refusal. */
export async function describeDeletions(context: FleetContext, { name, exists }: ResolvedName, flags: DestroyFlags) {
  const { fleet, signal } = context
  const names = await listSecretNames(context, name)
  const secrets = names.map((secret) => `Deletes the secret ${name}/${secret}`)
  const dryRun = { ...requestOf(flags), isDryRun: true } as const
  if (!exists) {
    await askAbout(context, name, removeSecrets(context, name, names, dryRun))
    return secrets
  }
  await askAbout(context, name, requestDestroy(context, name, dryRun))
  const history = await askAbout(context, name, fleet.applicationHistory(name, signal))
  return [`Deletes the history of ${name}: ${pluralize(history.length, 'revision')}`, ...secrets]
}

/** Returns the exit code. */
export async function destroyApplication(
  context: FleetContext,
  application: ResolvedName,
  flags: Parameters<typeof followApplication>[3] & DestroyFlags,
): Promise<number> {
  const { name, exists } = application
  if (!exists) return await destroySecrets(context, application, flags)
  const goal = await askToChange(context, name, requestDestroy(context, name, requestOf(flags)), flags)
  return await followApplication(context, name, goal, flags)
}

/** Removes the secrets of an application that was never applied. Returns the exit code. */
async function destroySecrets(
  context: FleetContext,
  unknown: ResolvedName,
  flags: DestroyFlags & { readonly output: string },
) {
  const { io } = context
  const { name } = unknown
  const own = await listSecretNames(context, name)
  if (own.length === 0) return printFailure(context, '', await unknownNameError(context, unknown))
  const onRemoved = (secret: string): void => {
    if (flags.output !== 'json') io.stdout.write(`The secret ${name}/${secret} is removed\n`)
  }
  await askToChange(context, name, removeSecrets(context, name, own, requestOf(flags), onRemoved), flags)
  if (flags.output === 'json') printResultJson(context, name, 'destroyed', {})
  return exitCodes.done
}
