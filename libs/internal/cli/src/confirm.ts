/**
 * The one rule for confirmation. A command that can stop or move running units, or delete something, declares
 * `confirmationFlags`, and calls `confirm` before its first write.
 */
import { exitCodes, isInterruption } from './exit.ts'
import { booleanFlag } from './flag-types.ts'
import type { FlagValues } from './flags.ts'
import type { Io } from './io.ts'
import { printJson, renderLines } from './output.ts'

/** `--dry-run` and `--yes`. */
export const confirmationFlags = {
  dryRun: /* @__PURE__ */ booleanFlag({ help: 'Show what would happen, and change nothing' }),
  yes: /* @__PURE__ */ booleanFlag({
    short: 'y',
    help: 'Do not ask to confirm; for scripts, and when stdin is a pipe',
  }),
}

/** The values of `confirmationFlags`, and of `--output` if the command has it. */
export type ConfirmationFlags = FlagValues<typeof confirmationFlags> & { readonly output?: string }

/** What a command is about to do. */
export type Preview = {
  /** For example `Drain m1?`. */
  readonly question: string
  /** A report that is part of the command's text output, and so is printed with `--yes` too. */
  readonly plan?: string
  /** Lines for the person who decides. `--yes` leaves them out. */
  readonly effects?: readonly string[]
  /** This invocation affects no unit and deletes nothing, so it needs neither an answer nor `--yes`. */
  readonly isHarmless?: boolean
  /** Further keys of the JSON that is printed if the command ends here. */
  readonly json?: object
}

type Asker = { readonly io: Io; readonly signal?: AbortSignal }

/**
 * Shows a preview, and asks at the terminal. A pipe or a file on stdin is never taken for an answer.
 *
 * @param describe the preview; or, if that costs requests, a function that is not called with `--yes`
 * @returns `undefined` to go ahead; otherwise the exit code: 0 after a dry run, 1 if not confirmed, 130 after Ctrl-C
 */
export async function confirm(
  asker: Asker,
  { dryRun, yes, output }: ConfirmationFlags,
  describe: Preview | (() => Promise<Preview>),
): Promise<number | undefined> {
  if (yes && !dryRun && typeof describe === 'function') return undefined
  const { io } = asker
  const preview = typeof describe === 'function' ? await describe() : describe
  const { question, plan = '', effects = [], isHarmless = false, json } = preview
  const printsPlan = output !== 'json' && (output !== 'plain' || dryRun)
  if (printsPlan) io.stdout.write(dryRun ? plan + renderLines(effects) : plan)
  if (dryRun) io.stderr.write('Nothing done: this is a dry run\n')
  else if (yes || isHarmless) return undefined
  const unseenPlan = printsPlan && io.stdout.isTerminal ? '' : plan
  const exitCode = dryRun ? exitCodes.done : await ask(asker, unseenPlan, effects, question)
  if (exitCode !== undefined && output === 'json')
    printJson(io, { outcome: dryRun ? 'planned' : 'refused', effects, ...json })
  return exitCode
}

async function ask({ io, signal }: Asker, plan: string, effects: readonly string[], question: string) {
  try {
    const answer = await io.askAtTerminal(`${plan}${renderLines(effects)}${question} [y/N] `, signal)
    if (/^y(es)?$/i.test(answer?.trim() ?? '')) return undefined
    const withoutTerminal = [...effects, 'Nothing done: there is no terminal to confirm on', 'Add --yes to go ahead']
    io.stderr.write(renderLines(answer === undefined ? withoutTerminal : ['Nothing done']))
    return exitCodes.failed
  } catch (error) {
    if (!isInterruption(error)) throw error
    io.stderr.write('\nNothing done\n')
    return exitCodes.interrupted
  }
}
