/** Recorded from systemd 252: a command line → commands or the verdict, and what the started process gets. */
import { type ExecCommand, evaluateUnit, expandCommandArguments } from '@cluster/unit-file'
import {
  createSpecifierExpander,
  mergeEnvironments,
  parseEnvAssignments,
  parseEnvironmentFile,
  parseExecLine,
} from '@cluster/unit-file/internal'
import { differences } from '../differences.ts'
import { objectIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import { commandDifferences, messageDifferences, recordedMachine } from '../recorded-units.ts'
import type { Difference, VectorFolder, VectorSet } from '../vector-set.ts'

/** Cases give an Exec line as `value`, and expect either parsed `commands` or the `argv` under an `environment`. */
export const execLines: VectorSet = {
  name: 'exec-lines',
  cases: (folder) => [
    ...casesOf(folder, ['unit', 'value', 'environment', 'argv'], compareStart),
    ...casesOf(folder, ['unit', 'value', 'commands'], compareLine),
  ],
}

const casesOf = (
  folder: VectorFolder,
  fields: readonly string[],
  compare: (recorded: RecordedCase) => readonly Difference[],
): ReturnType<VectorSet['cases']> =>
  recordedFiles(folder, fields).flatMap(({ file, cases }) =>
    cases.map((recorded) => ({ name: `${file}: ${textIn(recorded, 'name')}`, run: () => compare(recorded) })),
  )

/** The lines were recorded as the only command of a oneshot service, on line 3. */
function compareLine(recorded: RecordedCase): readonly Difference[] {
  const text = `[Service]\nType=oneshot\nExecStart=${textIn(recorded, 'value')}\n`
  const evaluation = evaluateUnit(text, { unitName: textIn(recorded, 'unit'), specifiers: recordedMachine })
  const commands = evaluation.commands.get('ExecStart') ?? []
  const loadState = recorded['loadState'] ?? 'loaded'
  return [
    ...differences(loadState, evaluation.loadState, 'loadState'),
    ...(loadState === 'loaded' ? shownCommands(recorded['commands'], commands) : []),
    ...(recorded['commands'] === null ? [] : messageDifferences(recorded, evaluation.messages)),
  ]
}

/** Compares commands. A recorded `null` means that D-Bus could not return them because an argument is not UTF-8. */
function shownCommands(expected: unknown, commands: readonly ExecCommand[]): readonly Difference[] {
  if (expected !== null) return commandDifferences(expected, commands, 'commands')
  const isHidden = commands.some(({ argv }) => argv.some((word) => /\p{Cs}/u.test(word)))
  return isHidden ? [] : differences(null, commands, 'commands')
}

/** The part of systemd's default environment that the recorded cases use. */
const managerEnvironment = parseEnvAssignments(['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'])

function compareStart(recorded: RecordedCase): readonly Difference[] {
  const unitName = textIn(recorded, 'unit')
  const line = parseExecLine(textIn(recorded, 'value'), createSpecifierExpander(unitName, recordedMachine))
  const given = Object.entries(objectIn(recorded, 'environment')).map(([name, value]) => `${name}=${String(value)}`)
  const file = parseEnvironmentFile(
    recorded['environmentFile'] === undefined ? '' : textIn(recorded, 'environmentFile'),
  )
  const environment = mergeEnvironments(managerEnvironment, parseEnvAssignments(given), file.environment)
  const messages = [
    ...line.findings,
    ...file.invalid.map((assignment) => ({
      priority: 'error' as const,
      text: `Ignoring invalid environment assignment '${assignment}': FILE`,
    })),
  ]
  return [
    ...differences(
      recorded['argv'],
      line.commands.map((command) => expandCommandArguments(command, environment)),
      'argv',
    ),
    ...messageDifferences(recorded, messages, { lines: 'other-file' }),
  ]
}
