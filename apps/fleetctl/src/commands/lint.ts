/** `fleetctl lint`: checks local unit files, without contacting fleetd. Not in the original. */
import {
  booleanFlag,
  choiceFlag,
  defineCommand,
  exitCodes,
  type Invocation,
  integerFlag,
  paintFor,
  printJson,
  stringFlag,
} from '@cluster/cli'
import { isQuadletFile, quadletFindings } from '@cluster/fleet-ops/quadlet'
import {
  fixUnits,
  type LintContext,
  type LintFile,
  type LintFinding,
  type LintOmission,
  type LintSeverity,
  lintReport,
  sarifLog,
} from '@cluster/unit-file'
import type { Context } from '../context.ts'
import type { FoundFiles, LintFiles } from '../files/lint-files.ts'
import { unitFileBytesMax } from '../files/local-files.ts'
import { describeFailure } from '../print/failure.ts'
import {
  findingJson,
  linesOf,
  omissionJson,
  renderFinding,
  renderOmission,
  renderSummary,
  textOf,
} from '../print/lint-report.ts'
import { version } from '../version.ts'

const lintFlags = {
  fix: booleanFlag({ help: 'Repair the files in place; comments and order stay' }),
  maxFindings: integerFlag({ default: 200, help: 'Show at most N findings per file, worst first (0 = all)' }),
  name: stringFlag({ placeholder: 'UNIT', default: 'stdin.service', help: 'Name of the unit on stdin' }),
  output: choiceFlag({
    choices: ['text', 'json', 'sarif'],
    default: 'text',
    placeholder: 'FORM',
    help: 'Form of the answer: text, json or sarif',
  }),
  severity: choiceFlag({
    choices: ['error', 'warning', 'info'],
    default: 'warning',
    placeholder: 'LEVEL',
    help: 'Show findings from this level on: error, warning or info',
  }),
  systemdVersion: integerFlag({ default: 252, help: 'The oldest systemd that runs these units' }),
  thisMachine: booleanFlag({ help: 'Also check that programs and other units exist on this computer' }),
}

const ranks: Readonly<Record<LintSeverity, number>> = { error: 0, warning: 1, info: 2 }

const isSeverity = (text: string): text is LintSeverity => Object.hasOwn(ranks, text)

/** Binds the command to a file system, which tests replace. */
export const runOn =
  (disk: LintFiles) =>
  async (context: Context, { args, flags }: Invocation<typeof lintFlags>): Promise<number> => {
    const { io } = context
    if (args.length === 0) {
      io.stderr.write('Name files or folders of units, or - for stdin\nExample: fleetctl lint units/\n')
      return exitCodes.usage
    }
    const severity = flags.severity
    const rank = isSeverity(severity) ? ranks[severity] : ranks.warning
    const isShown = (finding: LintFinding): boolean => ranks[finding.severity] <= rank
    const found = await find(context, disk, args, flags.name)
    const { files, unreadable } = found
    for (const { path, why, remedy } of unreadable) io.stderr.write(`Cannot lint ${path}: ${why}\n${remedy}\n`)
    if (files.length === 0) return exitCodes.failed

    const quadlet = files.filter(isQuadletFile)
    const units = files.filter((file) => !quadlet.includes(file))
    const lintContext = await contextOf(disk, units, {
      isOnThisMachine: flags.thisMachine,
      systemdVersion: flags.systemdVersion,
    })
    const fixed = flags.fix ? fixUnits(units, lintContext, isShown) : { files: units, fixed: [] }
    const isWritten = flags.fix ? await write(context, disk, units, fixed.files, fixed.fixed) : true
    const most = flags.maxFindings
    const linted = lintReport(fixed.files, lintContext, { findingsMax: most > 0 ? most : Infinity })
    const findings = [...linted.findings, ...(await quadletFindings(quadlet, context.files))]
    const { omissions } = linted
    const report: Report = {
      form: flags.output,
      findings,
      shown: findings.filter(isShown),
      omissions,
      shownOmissions: omissions.flatMap((omission) => shownPart(omission, rank)),
      files: [...fixed.files, ...quadlet],
      // With `--fix -`, stdout carries the fixed text, so findings must go to stderr.
      isFilter: flags.fix && args.includes('-'),
    }
    print(context, report)
    const isWhole = unreadable.length === 0 && isWritten && omissions.every(({ why }) => why === undefined)
    return !isWhole || findings.some((finding) => finding.severity === 'error') ? exitCodes.failed : exitCodes.done
  }

async function find(
  { io }: Context,
  disk: LintFiles,
  args: readonly string[],
  nameOfStdin: string,
): Promise<FoundFiles> {
  const paths = [...new Set(args.filter((arg) => arg !== '-'))]
  const found = await disk.find(paths)
  if (!args.includes('-')) return found
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of io.stdin) {
    const bytes = typeof chunk === 'string' ? new TextEncoder().encode(chunk) : chunk
    chunks.push(bytes)
    sizeBytes += bytes.length
    if (sizeBytes > unitFileBytesMax) {
      const why = `it has more than ${unitFileBytesMax} bytes, which is more than a unit has`
      return { ...found, unreadable: [...found.unreadable, { path: '-', why, remedy: 'give it a unit file' }] }
    }
  }
  return { ...found, files: [...found.files, { path: nameOfStdin, text: Buffer.concat(chunks) }] }
}

async function contextOf(
  disk: LintFiles,
  files: readonly LintFile[],
  { isOnThisMachine, systemdVersion }: { readonly isOnThisMachine: boolean; readonly systemdVersion: number },
): Promise<LintContext> {
  const { isBeside, isInstalled, isExecutable } = await disk.surroundings(files)
  return isOnThisMachine
    ? { systemdVersion, unitExists: (name) => isBeside(name) || isInstalled(name), isExecutable }
    : { systemdVersion, unitExists: (name) => (isBeside(name) ? true : undefined) }
}

/** Writes the fixed files and reports each fix. Returns false if a file could not be written. */
async function write(
  { io }: Context,
  disk: LintFiles,
  before: readonly LintFile[],
  after: readonly LintFile[],
  fixed: readonly LintFinding[],
): Promise<boolean> {
  let isWhole = true
  for (const [index, file] of after.entries()) {
    // Only stdin has no mode. Its text always goes to stdout, even if nothing was fixed.
    if (file.mode === undefined) io.stdout.write(textOf(file))
    if (file === before[index]) continue
    const failure = file.mode === undefined ? undefined : await disk.write(file).then(() => undefined, describeFailure)
    if (failure !== undefined) {
      isWhole = false
      const more = failure.more.map((line) => `${line}\n`).join('')
      io.stderr.write(`Cannot write ${file.path}, it stays as it was: ${failure.message}\n${more}`)
      continue
    }
    for (const { id, path, range, fix } of fixed) {
      if (path === file.path) io.stderr.write(`${path}:${range.start.line}: fixed ${id}: ${fix?.title ?? ''}\n`)
    }
  }
  return isWhole
}

type Report = {
  readonly form: string
  readonly findings: readonly LintFinding[]
  readonly shown: readonly LintFinding[]
  /** For each file, the findings that were cut off, for example by `--max-findings`. */
  readonly omissions: readonly LintOmission[]
  /** `omissions`, restricted to the severities that `--severity` selects. */
  readonly shownOmissions: readonly LintOmission[]
  readonly files: readonly LintFile[]
  /** Whether stdout carries the text of a unit. */
  readonly isFilter: boolean
}

/** Restricts an omission's counts to the selected severities; empty if nothing remains. */
function shownPart(omission: LintOmission, rank: number): readonly LintOmission[] {
  const { error, warning, info } = omission.counts
  const counts = { error, warning: rank >= ranks.warning ? warning : 0, info: rank >= ranks.info ? info : 0 }
  const isNothing = counts.error + counts.warning + counts.info === 0 && omission.why === undefined
  return isNothing ? [] : [{ ...omission, counts }]
}

function print({ io, settings }: Context, report: Report): void {
  const { form, shown, shownOmissions, files, isFilter } = report
  if (form !== 'text' && !isFilter) {
    const json = (): unknown => [...shown.map(findingJson), ...shownOmissions.map(omissionJson)]
    printJson(io, form === 'json' ? json() : sarifLog(shown, { name: 'fleetctl', version }, shownOmissions))
    return
  }
  const sink = isFilter ? io.stderr : io.stdout
  const paint = paintFor(sink, io.env, { noColor: settings.noColor })
  const lines = linesOf(files)
  for (const finding of shown) sink.write(renderFinding(finding, lines.get(finding.path) ?? [], paint))
  for (const omission of shownOmissions) sink.write(renderOmission(omission, paint))
  io.stderr.write(`${renderSummary(report, { files: files.length })}\n`)
}

export const command = defineCommand<Context, typeof lintFlags>({
  usage: '[--fix] FILE|FOLDER|-...',
  description:
    'Reads files on this computer, each by itself and all together. Does not ask the cluster.\n' +
    'Exits with 1 if there are errors.',
  examples: [
    { line: 'fleetctl lint units/', about: 'A folder, with its drop-ins' },
    { line: 'fleetctl lint --fix units/web@.service', about: 'Repair mistakes that have only one solution' },
    { line: 'fleetctl lint --output sarif units/', about: 'For a code host' },
    { line: 'fleetctl lint --name web.service - < draft', about: 'A text from elsewhere' },
  ],
  flags: lintFlags,
  run: async (context, invocation) => runOn((await import('../files/lint-files.ts')).lintFiles)(context, invocation),
})
