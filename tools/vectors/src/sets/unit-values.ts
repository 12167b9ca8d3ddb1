/** Recorded from systemd 252: one assignment in an otherwise good unit → the value it keeps, or its complaint. */
import { assert } from '@cluster/prelude'
import { evaluateUnit, type UnitEvaluation } from '@cluster/unit-file'
import {
  type KnownOption,
  knownOption,
  knownOptions,
  parseBoolean,
  parseMode,
  parseNanoseconds,
  parsePermyriad,
  parseSignal,
  parseSize,
  parseTimeSpan,
} from '@cluster/unit-file/internal'
import { differences } from '../differences.ts'
import { isJsonObject, objectIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import { messageDifferences, recordedMachine } from '../recorded-units.ts'
import type { Difference, VectorCase, VectorFolder, VectorSet } from '../vector-set.ts'

/**
 * Files whose cases have `section`, `key`, `value` and `property`: compared are whether the value is accepted, the
 * complaints, whether the unit loads, and the value itself where the library reads values of its type (calendar
 * expressions, CPU lists and filter flags are kept as text). Files with `sections` list the properties of each key.
 */
export const unitValues: VectorSet = {
  name: 'unit-values',
  cases: (folder) => [...valueCases(folder), ...optionCases(folder)],
}

const valueCases = (folder: VectorFolder): readonly VectorCase[] =>
  recordedFiles(folder, ['section', 'key', 'value', 'property']).flatMap(({ file, cases }) => {
    const context = contextOf(folder.readJson(file))
    return cases.map((recorded, index) => ({
      name: `${file}: ${index + 1} ${textIn(recorded, 'key')}=${textIn(recorded, 'value')}`,
      run: () => valueDifferences(recorded, context, `vv${String(index).padStart(4, '0')}`),
    }))
  })

const contextOf = (json: unknown): RecordedCase => (isJsonObject(json) ? objectIn(json, 'context') : {})

/** For each section, a valid unit to put the tested line in: its type, and the text before and after the line. */
const surroundings: Readonly<Record<string, readonly [type: string, before: string, behind: string]>> = {
  Unit: ['service', '[Service]\nExecStart=/bin/true\n[Unit]\n', ''],
  Service: ['service', '[Service]\nExecStart=/bin/true\n', ''],
  Socket: ['socket', '[Socket]\nListenStream=/run/x\n', ''],
  // A timer needs a trigger. It comes last, because an empty trigger resets the earlier ones.
  Timer: ['timer', '[Timer]\n', '\nOnBootSec=1\n'],
}

/** @param stem the unit's name without its suffix, numbered as in the recording */
function valueDifferences(recorded: RecordedCase, context: RecordedCase, stem: string): readonly Difference[] {
  const section = textIn(recorded, 'section')
  const key = textIn(recorded, 'key')
  const value = textIn(recorded, 'value')
  const around = surroundings[section]
  assert(around !== undefined, `section ${section} has a unit to stand in`)
  const [unitType, before, behind] = around
  const unitName = `${stem}.${unitType}`
  const evaluation = evaluateUnit(`${before}${key}=${value}\n${behind}`, { unitName, specifiers: recordedMachine })
  const kept = keptValues(evaluation, section, key)
  const isDefault = recorded['isDefault'] === true
  return [
    ...differences(recorded['loadState'] ?? 'loaded', evaluation.loadState, 'loadState'),
    ...messageDifferences(recorded, evaluation.messages, { lines: 'other-file' }),
    ...(recorded['loadState'] !== undefined || isDefault || recorded['accepted'] === false
      ? []
      : parsedDifferences(recorded, kept, context)),
    ...(isDefault && recorded['accepted'] === false && isPlain(section, key) && kept.length > 0
      ? differences('nothing', kept, 'kept')
      : []),
  ]
}

const isPlain = (section: string, key: string): boolean => knownOption(section, key)?.list === false

const keptValues = ({ settings }: UnitEvaluation, section: string, key: string): readonly string[] =>
  settings.get(`${section}.${key}`) ?? []

const infinity = 2 ** 64 - 1

function parsedDifferences(
  recorded: RecordedCase,
  kept: readonly string[],
  context: RecordedCase,
): readonly Difference[] {
  const { parsed } = recorded
  const key = textIn(recorded, 'key')
  const type = textIn(recorded, 'type')
  if (type === 'words') return wordDifferences(recorded, kept)
  const [text] = kept
  if (text === undefined) return []
  const read = readers[type]?.(text, key, context)
  return read === undefined ? [] : differences(parsed, read, 'parsed')
}

type Read = (text: string, key: string, context: RecordedCase) => unknown

const span = (text: string): number | undefined => {
  const time = parseTimeSpan(text)
  return time === undefined ? undefined : time === 'infinity' ? infinity : Number(time)
}

const whole = (text: string): unknown => (/^-?[1-9]\d*$|^0$/.test(text) ? Number(text) : undefined)

const sizeOf = (text: string): number | undefined => {
  const size = parseSize(text)
  return text === 'infinity' ? infinity : size.ok ? Number(size.value) : undefined
}

/** A parser for each recorded value type. A value is not compared if it has no parser or yields `undefined`. */
const readers: Readonly<Record<string, Read>> = {
  'time span': span,
  'time span, 0 = infinity': (text) => (span(text) === 0 ? infinity : span(text)),
  'time span in nanoseconds': (text) => {
    const time = parseNanoseconds(text)
    return time === undefined || time === 'infinity' ? undefined : Number(time)
  },
  boolean: (text) => parseBoolean(text),
  'memory size': (text, _key, context) => {
    const part = parsePermyriad(text)
    if (part === undefined) return sizeOf(text)
    const pages = Math.floor((Number(context['memoryTotal']) / 4096) * (part / 10_000))
    return pages * 4096
  },
  'size, base 1024': sizeOf,
  'limit, size': (text) => {
    const [soft = '', hard = soft] = text.split(':')
    return { soft: sizeOf(soft), hard: sizeOf(hard) }
  },
  'octal mode': (text) => parseMode(text),
  signal: (text) => parseSignal(text),
  nice: whole,
  'oom score': whole,
  weight: whole,
  percent: (text) => {
    const part = parsePermyriad(text)
    return part === undefined ? undefined : part * 100
  },
  user: (text) => text,
  path: (text, key) => (key === 'PIDFile' ? undefined : text.replace(/^-/, '') === text ? text : undefined),
  enum: (text, key) => {
    // systemd shows the resolved value of an inherited stream, and normalizes booleans.
    if (key === 'StandardOutput') return text === 'inherit' || text.includes(':') ? undefined : text
    return parseBoolean(text) === undefined ? text : undefined
  },
}

/** Compares the value of a word-list setting. Lists are compared only for the keys in `textKeys`. */
function wordDifferences(recorded: RecordedCase, kept: readonly string[]): readonly Difference[] {
  const { parsed } = recorded
  // each text for standard input gets a line end
  const end = textIn(recorded, 'key') === 'StandardInputText' ? '\n' : ''
  if (typeof parsed === 'string') return differences(parsed, `${kept[0] ?? ''}${end}`, 'parsed')
  if (!Array.isArray(parsed) || !parsed.every((word) => typeof word === 'string')) return []
  const inOrder = (words: readonly unknown[]): readonly unknown[] => words.map(String).sort()
  return textKeys.has(textIn(recorded, 'key')) ? differences(inOrder(parsed), inOrder(kept), 'parsed') : []
}

/** List settings whose words systemd's D-Bus API returns unchanged. */
const textKeys: ReadonlySet<string> = new Set([
  'ReadWritePaths',
  'InaccessiblePaths',
  'SupplementaryGroups',
  'PassEnvironment',
  'UnsetEnvironment',
  'Environment',
  'LogExtraFields',
  'Documentation',
  'Wants',
  'OnFailure',
  'JoinsNamespaceOf',
  'RequiresMountsFor',
  'ConfigurationDirectory',
  'StateDirectory',
])

const optionCases = (folder: VectorFolder): readonly VectorCase[] =>
  folder.files
    .filter((file) => file.endsWith('.json'))
    .flatMap((file) => {
      const json = folder.readJson(file)
      if (!isJsonObject(json)) return []
      return Object.keys(objectIn(json, 'sections')).map((section) => ({
        name: `${file}: [${section}]`,
        run: () => sectionDifferences(section, objectIn(objectIn(json, 'sections'), section)),
      }))
    })

function sectionDifferences(section: string, keys: RecordedCase): readonly Difference[] {
  const known = [...(knownOptions.get(section)?.keys() ?? [])].sort()
  return [
    ...differences(Object.keys(keys).sort(), known, `[${section}]`),
    ...Object.keys(keys).flatMap((key) => optionDifferences(objectIn(keys, key), knownOption(section, key), key)),
  ]
}

function optionDifferences(
  recorded: RecordedCase,
  option: KnownOption | undefined,
  key: string,
): readonly Difference[] {
  const { type, list, reset, specifiers, split, replacedBy } = recorded
  return differences(
    { type, list, reset, specifiers, split, replacedBy },
    {
      type: option?.type,
      list: option?.list,
      reset: option?.reset,
      specifiers: option?.specifiers,
      split: option?.split,
      replacedBy: option?.replacedBy,
    },
    key,
  )
}
