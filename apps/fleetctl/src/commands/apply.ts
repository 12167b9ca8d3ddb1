/** `fleetctl apply`: shows the plan for a directory, asks, commits with one write, and watches. Not in the original. */

import { booleanFlag, confirm, confirmationFlags, exitCodes, type FlagValues, isInterruption } from '@cluster/cli'
import { commitRevision, hasDifferences, joinTruncated, onlyAddsUnits, pruneRefusal } from '@cluster/fleet-ops/internal'
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import {
  askToChange,
  followApplication,
  forceFlag,
  isOutcomeUnknown,
  previewOfPlan,
  printResultJson,
  watchFlags,
} from '../applications/application-command.ts'
import {
  planDirectory,
  printFailedLine,
  printRefusals,
  pullFlag,
  renderDirectoryPlan,
} from '../applications/plan-directory.ts'
import { parseSecretFiles, readSecretFiles, secretFileFlag, warnOfDotenv } from '../applications/secret-values.ts'
import { sourceFlags, sourcePathOf } from '../applications/source-flags.ts'
import { startUploadProgress } from '../applications/upload-progress.ts'
import type { FleetContext } from '../context.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printErrorLines, printFailure, printStderr, printUsage, refusalsOf } from '../print/messages.ts'

/** The plan shows this many changed lines of each file. */
const diffLinesMax = 60

const applyFlags = {
  force: forceFlag,
  ...sourceFlags,
  prune: booleanFlag({ help: 'With --yes: remove the units that are no longer in the directory' }),
  pull: pullFlag,
  restart: booleanFlag({ help: 'Restart all instances, also those that have not changed' }),
  restore: booleanFlag({ help: 'Start the new units that have Backup= with the data of their newest snapshots' }),
  retry: booleanFlag({ help: 'Deploy again although the same files have failed before' }),
  secret: secretFileFlag('Give this secret the content of the file, in the same revision; may repeat'),
  ...confirmationFlags,
  ...watchFlags,
}

export const command = defineFleetCommand({
  usage: '[--name NAME] [--overlay DIRECTORY] [--yes] [--prune] DIRECTORY|FILE',
  description:
    'Checks the unit files, Quadlet files and plain files of a directory, or a Compose file, shows the plan, and asks to confirm.\n' +
    'The cluster then updates a few instances at a time, and rolls back if one fails. Applying the same files again\n' +
    'changes nothing, but starts instances that were stopped by hand.\n' +
    'Exits with 0 when the update is done or paused for a canary, and with 1 if it is refused, rolled back or\n' +
    'halted. The update continues after Ctrl-C. A unit with Backup= then gets its first backup, which must succeed too.',
  examples: [
    { line: 'fleetctl apply shop/', about: 'Deploy or update the application "shop"' },
    { line: 'fleetctl apply -f compose.yaml -f compose.prod.yaml', about: 'These Compose files, with .env' },
    { line: 'fleetctl apply shop/ --overlay production/', about: 'With the drop-ins and files of one environment' },
    { line: 'git pull && fleetctl apply --yes --prune shop/', about: 'From a timer, to follow a repository' },
    { line: 'fleetctl apply --pull shop/', about: 'Update the units whose image tags point to new images' },
    { line: 'fleetctl apply --restart shop/', about: 'Restart all instances, a few at a time' },
    { line: 'fleetctl apply --restore shop/', about: 'In a new cluster: create it from its backups' },
    {
      line: 'fleetctl apply --secret shop.crt=new.crt --secret shop.key=new.key edge/',
      about: 'Change files and secrets in one update',
    },
  ],
  flags: applyFlags,
  errorPrefix: 'Error, nothing was changed: ',
  run: async (context, { args, flags }) => {
    const path = sourcePathOf(args, flags)
    if (path === undefined)
      return printUsage(context, 'Name one directory or file, or each Compose file with -f', 'apply shop/')
    return await applyDirectory(context, path, flags)
  },
})

const restoreNote =
  '\nNew units with Backup= get their newest snapshots. Data that their machines still have is set aside, even if it is newer.\n'

/** Returns the exit code. `start` calls this too, and does not ask if a new application only adds units. */
export async function applyDirectory(
  context: FleetContext,
  path: string,
  flags: FlagValues<typeof applyFlags> & { readonly isCreationConfirmed?: boolean },
): Promise<number> {
  const isJson = flags.output === 'json'
  const secretFiles = parseSecretFiles(flags.secret)
  if (secretFiles === undefined)
    return printUsage(context, 'Give --secret NAME=FILE, once for each secret', 'apply --secret shop.key=new.key edge/')
  const printRefused = (error: unknown): never => {
    const outcome = isInterruption(error) ? 'interrupted' : 'refused'
    if (isJson) printResultJson(context, flags.name || null, outcome, { refusals: refusalsOf(error) })
    throw error
  }
  const secrets = await readSecretFiles(context, secretFiles).catch(printRefused)
  const options = {
    isForced: flags.force,
    isPull: flags.pull,
    isRestart: flags.restart,
    isRetry: flags.retry,
    isRestore: flags.restore,
    secrets,
  }
  const planned = await planDirectory(context, path, flags, { ...options, isDryRun: flags.dryRun }).catch(printRefused)
  if (!planned.ok) {
    if (isJson) printResultJson(context, flags.name || null, 'refused', { problems: planned.error })
    return printErrorLines(context, 'Nothing done')
  }
  const { plan, content } = planned.value
  const units = secretFiles.size === 0 ? [] : content.revision.groups.map(({ text }) => readOptionsOrEmpty(text))
  for (const [secret, value] of Object.entries(secrets)) warnOfDotenv(context, secret, value, units)
  const { application: name, newStorage, areImagesCurrent, inputs, publishedPorts, newlyReadable } = plan
  // The question names the units that leave, so a typed answer covers their removal.
  const mayPrune = flags.prune || !flags.yes
  const needsPrune = !mayPrune && plan.pruned.length > 0
  const refusals = plan.refusals.length === 0 && needsPrune ? [pruneRefusal(plan)] : plan.refusals
  if (refusals.length > 0) {
    await printRefusals(context, planned.value, refusals)
    if (isJson) printResultJson(context, name, 'refused', { plan: { ...plan, refusals }, refusals })
    return printErrorLines(context, 'Nothing done')
  }
  const removal = plan.pruned.length === 0 ? '' : `, and remove ${joinTruncated(plan.pruned, 3)}`
  const yes = flags.yes || (flags.isCreationConfirmed === true && (await onlyAddsUnits(context, planned.value)))
  const ended = await confirm(
    context,
    { ...flags, yes },
    {
      ...previewOfPlan(plan),
      plan: (await renderDirectoryPlan(context, planned.value, diffLinesMax)) + (flags.restore ? restoreNote : ''),
      question: `\nApply${removal}?`,
    },
  )
  if (ended !== undefined) return ended
  const upload = startUploadProgress(context)
  const committing = commitRevision(context, plan, content, {
    ...options,
    secrets: planned.value.secrets,
    isNamed: flags.name !== '',
    mayPrune,
    onUpload: upload.show,
  }).finally(upload.clear)
  const committed = await askToChange(context, name, committing, { output: flags.output, plan }).catch(
    (error: unknown) => {
      if (!isOutcomeUnknown(error)) throw error
      const exitCode = isInterruption(error)
        ? exitCodes.interrupted
        : printFailure(context, 'Error committing: ', error)
      printStderr(context, 'The revision may have been committed. It is safe to run the same command again.')
      return exitCode
    },
  )
  if (typeof committed === 'number') return committed
  if (!isJson && hasDifferences(committed)) context.io.stdout.write('\n')
  const goal = {
    kind: 'revision',
    revision: committed.revision,
    plan: { ...committed, newStorage, areImagesCurrent, inputs, publishedPorts, newlyReadable },
  } as const
  const exitCode = await followApplication(context, name, goal, { ...flags, isApply: true })
  if (exitCode === exitCodes.failed) await printFailedLine(context, planned.value)
  return exitCode
}
