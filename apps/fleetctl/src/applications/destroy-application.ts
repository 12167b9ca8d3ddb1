/** `fleetctl destroy shop/`: the leader removes the units, dependants first, and then the history. Data and homes stay. */
import { exitCodes } from '@cluster/cli'
import { instancesOf, pluralize, type ResolvedName, unknownNameError } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printFailure } from '../print/messages.ts'
import { askAbout, askToChange, followApplication, printResultJson } from './application-command.ts'

type PasswordFlag = { readonly haveBackupPassword: boolean }

const passwordOption = ({ haveBackupPassword }: PasswordFlag) => (haveBackupPassword ? { hasBackupPassword: true } : {})

type DestroyFlags = PasswordFlag & { readonly force: boolean }

const destroyOptions = (flags: DestroyFlags) => ({ ...passwordOption(flags), ...(flags.force && { isForced: true }) })

const removeSecret = (
  { fleet, signal }: FleetContext,
  name: string,
  secret: string,
  flags: PasswordFlag,
  isDryRun?: true,
) => fleet.removeSecret(name, { secret, ...passwordOption(flags), ...(isDryRun && { isDryRun }) }, signal)

/** The lines of a preview that name the history and the secrets of an application. Throws fleetd's refusal. */
export async function describeDeletions(context: FleetContext, { name, exists }: ResolvedName, flags: DestroyFlags) {
  const { fleet, signal } = context
  const names = await listSecretNames(context, name)
  const secrets = names.map((secret) => `Deletes the secret ${name}/${secret}`)
  for (const secret of exists ? [] : names)
    await askAbout(context, name, removeSecret(context, name, secret, flags, true))
  if (!exists) return secrets
  await askAbout(context, name, fleet.destroyApplication(name, { ...destroyOptions(flags), isDryRun: true }, signal))
  const history = await askAbout(context, name, fleet.applicationHistory(name, signal))
  return [`Deletes the history of ${name}: ${pluralize(history.length, 'revision')}`, ...secrets]
}

async function listSecretNames({ fleet, signal }: FleetContext, name: string): Promise<readonly string[]> {
  const { secrets } = await fleet.listSecrets(signal)
  return secrets.flatMap((each) => (each.application === name ? each.name : []))
}

/** Returns the exit code. */
export async function destroyApplication(
  context: FleetContext,
  application: ResolvedName,
  flags: Parameters<typeof followApplication>[3] & DestroyFlags,
): Promise<number> {
  const { fleet, signal } = context
  const { name, exists } = application
  if (!exists) return await destroySecrets(context, application, flags)
  // The leader can be quicker than the first look of the watch, which must still wait for these units to stop.
  const status = await askToChange(context, name, fleet.getApplication(name, signal), flags)
  const units = instancesOf(status).map(({ unit }) => unit)
  await askToChange(context, name, fleet.destroyApplication(name, destroyOptions(flags), signal), flags)
  return await followApplication(context, name, { kind: 'destroy', units }, flags)
}

/** Removes the secrets of an application that was never applied. Returns the exit code. */
async function destroySecrets(
  context: FleetContext,
  unknown: ResolvedName,
  flags: PasswordFlag & { readonly output: string },
) {
  const { io } = context
  const { name } = unknown
  const own = await listSecretNames(context, name)
  if (own.length === 0) return printFailure(context, '', await unknownNameError(context, unknown))
  // A refusal must come before the first removal.
  for (const secret of own) await askToChange(context, name, removeSecret(context, name, secret, flags, true), flags)
  for (const secret of own) {
    await askToChange(context, name, removeSecret(context, name, secret, flags), flags)
    if (flags.output !== 'json') io.stdout.write(`The secret ${name}/${secret} is removed\n`)
  }
  if (flags.output === 'json') printResultJson(context, name, 'destroyed', {})
  return exitCodes.done
}
