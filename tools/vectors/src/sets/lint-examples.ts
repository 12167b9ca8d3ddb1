/** An example unit for each of our lint rules, with the output of `systemd-analyze verify` from systemd 252. */
import { type LintFile, type LintTargetFacts, lintUnits } from '@cluster/unit-file'
import { lintCatalogue } from '@cluster/unit-file/internal'
import { differences } from '../differences.ts'
import { objectIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import { caseText } from '../recorded-units.ts'
import type { Difference, VectorCase, VectorFolder } from '../vector-set.ts'

/** Files whose cases have `finding`, `unit` and `verify`: each unit has its finding, with its severity. */
export const lintCases = (folder: VectorFolder): readonly VectorCase[] =>
  recordedFiles(folder, ['id', 'finding', 'unit', 'verify']).flatMap(({ file, cases }) =>
    cases.map((recorded) => ({
      name: `${file}: ${textIn(recorded, 'id')} ${textIn(recorded, 'finding')}`,
      run: () => lintDifferences(recorded),
    })),
  )

type Surroundings = { readonly mode?: number; readonly files?: readonly LintFile[]; readonly context?: LintTargetFacts }

const command = (name: string): string => `[Service]\nExecStart=/bin/${name}\n`

/**
 * The context that some findings need beyond the file: other files, its mode, programs and units, or an older systemd.
 */
const surroundings: Readonly<Record<string, Surroundings>> = {
  UF043: { context: { isExecutable: (path) => path !== '/usr/bin/no-such-program' } },
  UF089: { context: { unitExists: () => false } },
  UF102: { context: { unitExists: () => false } },
  UF107: { mode: 0o777 },
  UF108: { files: [{ path: 'foo.d/x.cfg', text: '[Service]\nNice=1\n' }] },
  UF109: { files: [{ path: 'x.service.d/a.conf', text: command('false') }] },
  UF110: {
    files: ['/usr/lib', '/etc'].map((root) => ({
      path: `${root}/systemd/system/x.service.d/10.conf`,
      text: '[Service]\nNice=1\n',
    })),
  },
  UF111: { context: { systemdVersion: 229 } },
}

function lintDifferences(recorded: RecordedCase): readonly Difference[] {
  const id = textIn(recorded, 'id')
  const { mode, files = [], context = {} } = surroundings[id] ?? {}
  const file = { path: textIn(recorded, 'unit'), text: caseText(recorded), ...(mode === undefined ? {} : { mode }) }
  const found = lintUnits([file, ...files], context).filter((finding) => finding.id === id)
  return [
    ...differences(recorded['severity'], found[0]?.severity, 'severity'),
    ...differences(verifyOf(objectIn(recorded, 'verify')), verifyOfCatalogue(id, recorded), 'verify'),
  ]
}

/** Classifies a recorded run of `systemd-analyze verify` as `fails`, `warns` or `silent`. */
const verifyOf = ({ exit, output }: RecordedCase): string =>
  exit !== 0 ? 'fails' : Array.isArray(output) && output.length > 0 ? 'warns' : 'silent'

/** The catalogue's `verify` value, or the recorded one if the example fails for a reason other than its finding. */
function verifyOfCatalogue(id: string, recorded: RecordedCase): string | undefined {
  return failsOtherwise.has(id)
    ? verifyOf(objectIn(recorded, 'verify'))
    : lintCatalogue.find((entry) => entry.id === id)?.verify
}

/** Rules whose example failed `verify` for another reason: a unit or program was missing on the recording machine. */
const failsOtherwise: ReadonlySet<string> = new Set(['UF054', 'UF055', 'UF082'])
