/** Prints the progress of submitting units, with the same texts and on the same streams as the original fleetctl. */

import { type ConfirmationFlags, confirm, exitCodes, isInterruption } from '@cluster/cli'
import {
  findOwners,
  isTemplate,
  type SubmitCommandName,
  type SubmitEvent,
  type SubmitOptions,
  type SubmittedUnit,
  submissionErrorText,
  submissionNoticeText,
  submitUnits,
  suggestArgumentFix,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { ownedText } from '../shared/confirm-units.ts'
import { describeFailure, printErrorLines, printFailure, printHint, printLogLine, printStderr } from './messages.ts'
import { runWithProgress } from './progress.ts'
import type { UnitResultCollector } from './results.ts'

/** Submits the units and prints the progress. @returns the submitted units, or the exit code after a failure */
export async function submitAndPrint(
  context: FleetContext,
  results: Pick<UnitResultCollector, 'line' | 'note'>,
  options: Omit<SubmitOptions, 'files'>,
): Promise<readonly SubmittedUnit[] | number> {
  let exitCode: number = exitCodes.failed
  const submitted = await runWithProgress(
    context,
    submitUnits(context, { ...options, files: context.files }),
    (event) => {
      if (event.kind === 'send-failed' && isInterruption(event.error)) exitCode = exitCodes.interrupted
      return printSubmitEvent(context, results, options.verb, event)
    },
  )
  // The original fleetctl prints each new unit's state only after it has created the last unit.
  for (const { name, isGlobal, kept, isRequested } of submitted ?? []) {
    if (kept === undefined && !isRequested) results.line(`Unit ${name} ${isGlobal ? '' : 'inactive'}`)
  }
  return submitted ?? exitCode
}

/**
 * Like `confirm`, for `load` and `start`. It asks if a unit is replaced for one of `groups`, the templates and patterns
 * among the arguments.
 */
export async function confirmSubmission(
  context: FleetContext,
  flags: ConfirmationFlags,
  options: Omit<SubmitOptions, 'files'>,
  groups: readonly string[],
): Promise<number | undefined> {
  if (!flags.dryRun && groups.length === 0) return undefined
  const effects: string[] = []
  const replaced: string[] = []
  const results = { line: (text: string) => void effects.push(text), note() {} }
  const dryRun = submitUnits(context, { ...options, files: context.files, isDryRun: true })
  const planned = await runWithProgress(context, dryRun, async (event) => {
    if (event.kind === 'planned' && event.action === 'replace') replaced.push(event.unit)
    // The submission itself prints the notices.
    if (flags.dryRun || event.kind !== 'notice') await printSubmitEvent(context, results, options.verb, event)
  })
  if (planned === undefined) return exitCodes.failed
  const owners = await findOwners(context, replaced)
  const owned = replaced.flatMap((unit) => ownedText(unit, owners) ?? [])
  if (owned.length > 0) return printErrorLines(context, ...owned)
  const question = `Replace ${groups.join(', ')}?`
  return await confirm(context, flags, { effects, question, isHarmless: replaced.length === 0 })
}

const plannedVerbs = { create: 'Creates', replace: 'Replaces', keep: 'Keeps' }

const errorPrefixes = {
  submit: 'Error creating units: ',
  load: 'Error loading units: ',
  start: 'Error starting units: ',
}

async function printSubmitEvent(
  context: FleetContext,
  results: Pick<UnitResultCollector, 'line' | 'note'>,
  verb: SubmitCommandName,
  event: SubmitEvent,
): Promise<void> {
  switch (event.kind) {
    case 'lookup-failed': {
      const which = `${event.units.length === 1 ? 'Unit' : 'Units'}(${event.units.join(' ')})`
      printFailure(context, `Error creating units: error retrieving ${which} from Registry: `, event.error)
      return
    }
    case 'notice': {
      const text = submissionNoticeText(event.notice)
      if (event.notice.kind === 'same') return results.line(text)
      const isLogged = ['problem', 'unknown-key', 'unprotected-data', 'cr-lf'].includes(event.notice.kind)
      return isLogged ? printLogLine(context, 'WARN', text) : printStderr(context, text)
    }
    case 'rejected': {
      const { message, more, hint: remedy } = submissionErrorText(event.error)
      const meant = await suggestArgumentFix(context, event.error, { verb, files: context.files })
      printStderr(context, `Error creating units: ${message}`, ...more, meant)
      return printHint(context, remedy)
    }
    case 'daemon-warning':
      return printLogLine(context, 'WARN', `Unit ${event.unit}: ${event.text}`)
    case 'planned': {
      const { unit, action, targetState } = event
      return results.line(`${plannedVerbs[action]} ${unit}${targetState ? `, to be ${targetState}` : ''}`)
    }
    case 'sent': {
      const { unit, action, targetState } = event
      return results.note(unit, { action, targetState, currentState: 'inactive' })
    }
    case 'kept':
      return results.note(event.unit, {
        action: event.targetState === undefined ? 'unchanged' : 'changed',
        targetState: event.targetState ?? event.before.targetState ?? null,
        currentState: event.before.currentState ?? null,
        machine: event.before.machineId ?? null,
      })
    case 'send-failed': {
      const { unit, error, done, remaining } = event
      const list = (names: readonly string[]): string => names.join(' ') || 'none'
      const isOnly = done.length + remaining.length === 0
      const summary = isOnly ? undefined : `Done before that: ${list(done)}; not done: ${list(remaining)}.`
      if (isInterruption(error))
        return printStderr(context, `Interrupted while ${unit} was sent; it may have arrived.`, summary)
      const { message, more } = describeFailure(error)
      const prefix =
        event.sending === 'text' ? `Error creating units: failed creating unit ${unit}: ` : errorPrefixes[verb]
      printStderr(context, `${prefix}${message}`, ...more, summary)
      if (isTemplate(unit)) printHint(context, `name an instance: fleetctl ${verb} ${unit.replace('@.', '@1.')}`)
    }
  }
}
