import { describe, expect, it } from 'vitest'
import { lintUnits } from '../src/index.ts'
import { knownFindings } from './lint-known-findings.ts'
import { isRecorded, realUnits } from './real-units.ts'

const files = realUnits()
const findings = lintUnits(files, { unitExists: () => true }).filter(({ severity }) => severity !== 'info')
const placed = findings.map(({ id, path }) => ({ id, unit: path.replace(/^.*\/system\//, '') }))
const textOf = ({ id, unit }: { readonly id: string; readonly unit: string }): string => `${id} ${unit}`
const found = placed.map(textOf)
const known = new Set(knownFindings.map(textOf))

describe(isRecorded ? 'the corpus of real units' : 'the units of this machine', () => {
  it('has no error', () => expect(findings.filter(({ severity }) => severity === 'error')).toEqual([]))

  it('has few unlisted warnings', () =>
    expect(found.filter((text) => !known.has(text)).length).toBeLessThan(Math.max(5, files.length / 5)))
})

describe.skipIf(!isRecorded)(
  'the recorded corpus (needs ../shared/vectors/corpus, which is not in the repository; without it, all tests of real units read those of this machine)',
  () => {
    it('has the listed warnings, each of them, and no others', () =>
      expect([...new Set(found)].sort()).toEqual([...known].sort()))
  },
)
