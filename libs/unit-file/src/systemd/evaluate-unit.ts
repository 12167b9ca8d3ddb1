/**
 * Evaluates a unit's files as systemd 252 does: the effective settings, the journal messages, and whether the unit
 * loads. The caller chooses the files and their order (load-unit.ts). Rules: docs/rules/unit-files.md §1.4, §4.4.
 */
import { argumentRules, assert, getOrCreate } from '@cluster/prelude'
import { check, contentRule } from '../arguments.ts'
import { UnitFileError } from '../errors.ts'
import {
  createSpecifierExpander,
  placeholderSpecifierContext,
  type SpecifierContext,
  type SpecifierExpander,
} from '../names/specifiers.ts'
import { parseUnitName, type UnitNameParts, type UnitType, unitTypes } from '../names/unit-name.ts'
import { type KnownOption, knownOption } from '../syntax/known-options.ts'
import { parseUnitFile } from '../syntax/source.ts'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'
import { quotedKeepEscapesSyntax, wordsUntilError } from '../syntax/words.ts'
import { obsoleteKeyWarnings } from '../values/obsolete-keys.ts'
import { readValue } from '../values/read-value.ts'
import type { BadUnitSettingKind, UnitMessage } from '../values/unit-message.ts'
import type { ExecCommand } from '../values/value-parser.ts'
import {
  type ParseAbortErrno,
  readSections,
  type SystemdAssignment,
  type SystemdFile,
  typeSpecificSectionName,
} from './read-systemd.ts'
import { defaultDescription, verifyUnit } from './verify-unit.ts'

/** `bad-setting`: the unit's settings are invalid as a whole. `error`: parsing was aborted. */
export type LoadState = 'loaded' | 'masked' | 'bad-setting' | 'error'

/** One `Condition…=` or `Assert…=`. */
export type UnitCondition = {
  readonly name: string
  /** The `|` prefix: at least one of the triggering conditions must hold. */
  readonly trigger: boolean
  /** The `!` prefix: the condition is negated. */
  readonly negate: boolean
  readonly parameter: string
}

/** A file named by `EnvironmentFile=`; `optional`: it may be missing. */
export type UnitEnvironmentFile = { readonly path: string; readonly optional: boolean }

/** A unit as systemd sees it after reading all of its files. */
export type UnitEvaluation = {
  readonly unitName: string
  /** `stopped`: reading ended inside the main file, and drop-ins were not read. */
  readonly mainFile: 'read' | 'stopped'
  readonly loadState: LoadState
  /** The message of the `LoadError` D-Bus property, unless the unit is `loaded`. */
  readonly loadError?: string
  /** Why the unit is refused although each setting is valid by itself. */
  readonly refusal?: BadUnitSettingKind | undefined
  readonly messages: readonly UnitMessage[]
  /** The effective `Description=`. If absent, systemd shows the unit's name. */
  readonly description?: string
  readonly documentation: readonly string[]
  readonly conditions: readonly UnitCondition[]
  readonly asserts: readonly UnitCondition[]
  /** `NAME=value`, each name once. */
  readonly environment: readonly string[]
  readonly environmentFiles: readonly UnitEnvironmentFile[]
  /** Key (`ExecStart` …) → commands in order. */
  readonly commands: ReadonlyMap<string, readonly ExecCommand[]>
  /** Explicit dependencies: key (such as `Wants`, with obsolete spellings replaced) → unique unit names in order. */
  readonly dependencies: ReadonlyMap<string, readonly string[]>
  /** The effective value of every key that is set, by `Section.Key`: one entry, or the words of a list. */
  readonly settings: ReadonlyMap<string, readonly string[]>
  /** The effective assignments as written. {@link renderMergedUnitFile} renders them as a unit file. */
  readonly options: readonly UnitOption[]
}

/** Merges a unit's main file and drop-ins into one equivalent unit file. */
export function renderMergedUnitFile(unit: UnitEvaluation): string {
  check.argument('unit', unit, argumentRules.having('the result of evaluateUnit()', 'options'))
  return renderOptions(unit.options)
}

/** Options for `evaluateUnit`. */
export type EvaluateOptions = {
  /** The full name, such as `web@1.service`. Default: a name whose type matches the sections in the text. */
  readonly unitName?: string | undefined
  /** Drop-ins in application order: texts, or files with a path for messages. An error aborts only that drop-in. */
  readonly dropIns?: readonly (string | SystemdFile)[] | undefined
  /** The values of specifiers: `{ hostName: 'm1' }`. The others are those of a placeholder, whose `%H` is `machine`. */
  readonly specifiers?: Partial<SpecifierContext> | undefined
  /** Above 252, values that are new up to this version are accepted, and appear as their closest equivalent in 252. */
  readonly systemdVersion?: number | undefined
}

/**
 * Evaluates a unit file and its drop-ins as systemd would load them.
 *
 * @throws UnitFileError `unit-file/bad-name`
 */
export function evaluateUnit(text: string | Uint8Array, options: EvaluateOptions = {}): UnitEvaluation {
  const { optional, string, object, arrayOf, either, having, positive } = argumentRules
  check.argument('text', text, contentRule)
  check.options('options', options, {
    unitName: optional(string),
    dropIns: optional(arrayOf(either(string, having('{ path, text }', 'text')))),
    specifiers: optional(object),
    systemdVersion: optional(positive),
  })
  const { unitName = `unit.${typeOfText(text)}`, dropIns = [] } = options
  const specifiers = { ...placeholderSpecifierContext, ...options.specifiers }
  const name = parseUnitName(unitName)
  if (!name.ok) {
    throw new UnitFileError('unit-file/bad-name', name.error.message, { hint: 'write it with its type: web.service' })
  }
  const files = dropIns.map((dropIn) => (typeof dropIn === 'string' ? { text: dropIn } : dropIn))
  return evaluateUnitSources({
    unitName,
    main: { text },
    dropIns: files,
    specifiers,
    systemdVersion: options.systemdVersion,
  })
}

/** Guesses the unit type from the first type-specific section. Default: service. */
function typeOfText(text: string | Uint8Array): UnitType {
  const sections = parseUnitFile(text).blocks.flatMap((block) => (block.kind === 'header' ? [block.name] : []))
  return unitTypes.find((type) => sections.includes(typeSpecificSectionName(type))) ?? 'service'
}

/** The input of an evaluation: the unit's name, its files, and the values of specifiers. */
export type UnitSources = {
  /** A full, valid name that is not a template. It is used for `%n` and in messages. */
  readonly unitName: string
  /** The unit's names. A dependency on one of them is dropped as a self-dependency. */
  readonly aliases?: readonly string[] | undefined
  /** The main unit file; absent for units that need none, such as slices. If it is empty, the unit is masked. */
  readonly main?: SystemdFile | undefined
  /** The name for specifiers in the main file, if the unit was requested by an alias instead of `unitName`. */
  readonly mainName?: string | undefined
  /** Messages about dependency symlinks, which are logged between the main file and the drop-ins. */
  readonly linkMessages?: readonly UnitMessage[] | undefined
  readonly dropIns?: readonly SystemdFile[] | undefined
  readonly specifiers: SpecifierContext
  readonly systemdVersion?: number | undefined
}

/**
 * Applies a main file and its drop-ins, then verifies the result.
 *
 * @throws InvariantError if the name is not a valid unit name
 */
export function evaluateUnitSources(sources: UnitSources): UnitEvaluation {
  const { unitName, aliases = [], main, mainName = unitName, linkMessages = [], dropIns = [], specifiers } = sources
  const parts = parseUnitName(unitName)
  assert(parts.ok, 'the name of a unit to evaluate is valid')
  const expand = createSpecifierExpander(unitName, specifiers)
  const state = new EvaluationState(mainName, expand, sources.systemdVersion)
  const isMasked = main?.text.length === 0

  const stop = main && state.read(main, parts.value, createSpecifierExpander(mainName, specifiers))
  // Even if parsing was aborted, a mount or swap unit gets its path as the default description, as in systemd.
  if (stop !== undefined && parts.value.type !== 'slice')
    state.describe(defaultDescription(parts.value, state.settings))
  if (stop === 'bad-setting') {
    const text = 'Unit configuration has fatal error, unit will not be started.'
    state.messages.push({ kind: 'stopped', priority: 'notice', text })
    return { ...state.result('bad-setting', badSetting(unitName)), mainFile: 'stopped' }
  }
  if (stop !== undefined) return { ...state.result('error', stop), mainFile: 'stopped' }
  state.merge(unitName, aliases)
  state.messages.push(...linkMessages)
  for (const dropIn of dropIns) state.read(dropIn, parts.value)
  if (isMasked) return state.result('masked', `Unit ${unitName} is masked.`)

  const { refusal, error, messages } = verifyUnit(parts.value, state)
  state.messages.push(...messages)
  if (error !== undefined) return state.result('error', error)
  state.describe(defaultDescription(parts.value, state.settings))
  if (refusal === undefined) return state.result('loaded')
  return { ...state.result('bad-setting', badSetting(unitName)), refusal }
}

const badSetting = (unitName: string): string => `Unit ${unitName} has a bad unit file setting.`

/** Groups of keys in which an empty value for one key resets the whole group. */
const resetTogether: readonly RegExp[] = [
  /^Unit\.Condition/,
  /^Unit\.Assert/,
  /^Socket\.Listen/,
  /^Timer\.On(?!ClockChange|TimezoneChange)/,
  /^Path\.(?:Path|DirectoryNotEmpty)/,
]

/** Self-dependencies of these types are dropped with a warning; others are dropped silently. */
const warnedDependencies = new Set(['After', 'Before', 'Conflicts', 'OnFailure', 'OnSuccess'])

/** The inverse of each dependency type that causes a warning. */
const inverseDependencies: Readonly<Record<string, string>> = {
  After: 'Before',
  Before: 'After',
  Conflicts: 'ConflictedBy',
}

/** The settings accumulated while a unit's files are applied. */
class EvaluationState {
  readonly messages: UnitMessage[] = []
  readonly settings = new Map<string, string[]>()
  readonly commands = new Map<string, ExecCommand[]>()
  /** For lists without duplicates: the index of each entry, by setting and entry key. */
  readonly #places = new Map<string, Map<string, number>>()
  #conditions: { readonly setting: string; readonly condition: UnitCondition }[] = []
  /** The assignments as written; undefined where a later assignment has overridden one. */
  readonly #options: (UnitOption | undefined)[] = []
  /** For each setting, the indexes of its assignments in `#options`. */
  readonly #written = new Map<string, number[]>()
  readonly #systemdVersion: number | undefined
  #unitName: string
  #names: ReadonlySet<string>
  readonly #expand: SpecifierExpander
  #defaultDescription: string | undefined

  constructor(unitName: string, expand: SpecifierExpander, systemdVersion: number | undefined) {
    this.#systemdVersion = systemdVersion
    this.#unitName = unitName
    this.#names = new Set([unitName])
    this.#expand = expand
  }

  /** Merges the unit's aliases and makes `main` its primary name. Dependencies on them become self-dependencies. */
  merge(main: string, aliases: readonly string[]): void {
    const asked = this.#unitName
    for (const other of new Set([main, ...aliases])) {
      if (other !== asked) this.#dropDependencies(other, asked)
    }
    if (main !== asked) {
      for (const [index, message] of this.messages.entries()) {
        if (message.line === undefined) this.messages[index] = { ...message, unit: asked }
      }
    }
    this.#unitName = main
    this.#names = new Set([main, asked, ...aliases])
  }

  #dropDependencies(other: string, asked: string): void {
    const found = [...this.settings].filter(([name, units]) => isDependency(name) && units.includes(other))
    const keys = found.map(([name]) => name.slice('Unit.'.length)).filter((key) => warnedDependencies.has(key))
    const merged = `is dropped, as ${other} is merged into ${asked}.`
    for (const [name, units] of found) {
      const kept = units.filter((unit) => unit !== other)
      this.settings.set(name, kept)
      this.#places.set(name, new Map(kept.map((unit, place) => [unit, place])))
    }
    const drop = (key: string, rest: string): void => this.#drop(`Dependency ${key}=${rest} ${merged}`)
    for (const key of keys) drop(key, other)
    for (const inverse of keys.flatMap((key) => inverseDependencies[key] ?? [])) drop(inverse, `${asked} in ${other}`)
  }

  /** Applies a file. Returns the reason if parsing stopped early. */
  read(file: SystemdFile, parts: UnitNameParts, expand = this.#expand): ParseAbortErrno | 'bad-setting' | undefined {
    const { events, stop } = readSections(file, parts.type)
    for (const event of events) {
      if (event.kind === 'message') this.messages.push(event.message)
      else {
        const stopped = this.#assign(event.assignment, expand)
        if (stopped !== undefined) return stopped === 'error' ? 'Invalid argument' : stopped
      }
    }
    return stop
  }

  #assign(assignment: SystemdAssignment, expand: SpecifierExpander): 'bad-setting' | 'error' | undefined {
    const { section, key, value, line, file } = assignment
    const option = knownOption(section, key)
    if (option === undefined) return undefined
    const name = settingName(section, key, option)
    if (section === 'Install') {
      this.#install(name, assignment)
      return undefined
    }
    const place = file === undefined ? { line } : { line, file }
    if (value === '' && (option.reset || adds(option))) {
      if (option.reset) this.#reset(name)
      for (const finding of obsoleteKeyWarnings(key, section)) this.messages.push({ ...finding, ...place })
      return undefined
    }
    const isSet = this.settings.has(name)
    const reading = readValue(
      { unitName: this.#unitName, section, key, value, option, isSet, expand },
      this.#systemdVersion,
    )
    for (const { part: _, ...finding } of reading.findings) this.messages.push({ ...finding, ...place })
    if (reading.commands !== undefined) {
      const commands = getOrCreate(this.commands, key, () => [])
      // No spread, here and below: a line may have more items than a call accepts as arguments.
      for (const command of reading.commands) commands.push(command)
    }
    const values = reading.commands !== undefined && reading.commands.length > 0 ? [value] : reading.values
    if (values !== undefined) {
      this.#keep(name, option, values)
      this.#write(name, { section, name: key, value }, option.list)
    }
    return reading.stop
  }

  /** PID 1 only checks the syntax of [Install]. Its values are for `systemctl enable` and cause no messages here. */
  #install(name: string, { section, key, value }: SystemdAssignment): void {
    if (value === '') {
      this.#forget(name)
      return
    }
    const isList = key !== 'DefaultInstance'
    const list = (isList ? this.settings.get(name) : undefined) ?? []
    for (const word of isList ? wordsUntilError(value, quotedKeepEscapesSyntax).words : [value]) list.push(word)
    this.settings.set(name, list)
    this.#write(name, { section, name: key, value }, isList)
  }

  #write(setting: string, option: UnitOption, isList: boolean): void {
    const places = getOrCreate(this.#written, setting, () => [])
    if (isList || places.length === 0) places.push(this.#options.push(option) - 1)
    else this.#options[places[0] ?? 0] = option
  }

  #forget(setting: string): void {
    this.settings.delete(setting)
    this.#places.delete(setting)
    for (const place of this.#written.get(setting) ?? []) this.#options[place] = undefined
    this.#written.delete(setting)
  }

  #reset(name: string): void {
    const group = resetTogether.find((pattern) => pattern.test(name))
    for (const setting of [...this.settings.keys()]) {
      if (setting === name || group?.test(setting)) this.#forget(setting)
    }
    if (group !== undefined) {
      this.#conditions = this.#conditions.filter(({ setting }) => !group.test(setting))
    }
    this.commands.delete(name.slice(name.indexOf('.') + 1))
    // For this key an empty value is not a reset; it means no capabilities.
    if (name.endsWith('.CapabilityBoundingSet')) {
      this.settings.set(name, [])
      this.#write(name, { section: name.slice(0, name.indexOf('.')), name: 'CapabilityBoundingSet', value: '' }, true)
    }
  }

  #keep(name: string, option: KnownOption, values: readonly string[]): void {
    if (!option.list) {
      this.settings.set(name, [...values])
      return
    }
    const list = getOrCreate(this.settings, name, () => [])
    if (option.type === 'unit names') {
      const key = name.slice('Unit.'.length)
      for (const unit of values) {
        if (!this.#names.has(unit)) this.#putOnce(name, list, unit, unit)
        else if (warnedDependencies.has(key)) this.#drop(`Dependency ${key}=${this.#unitName} is dropped.`)
      }
    } else if (name.endsWith('.Environment')) {
      // A later assignment replaces an earlier one to the same variable.
      for (const assignment of values) this.#putOnce(name, list, variableName(assignment), assignment)
    } else for (const value of values) list.push(value)
    if (option.type !== 'condition' && option.type !== 'condition path') return
    for (const value of values) this.#conditions.push({ setting: name, condition: conditionOf(name, value) })
  }

  #putOnce(name: string, list: string[], identity: string, entry: string): void {
    const places = getOrCreate(this.#places, name, () => new Map())
    const place = getOrCreate(places, identity, () => list.length)
    list[place] = entry
  }

  #drop(text: string): void {
    this.messages.push({ kind: 'dropped-dependency', priority: 'warning', text })
  }

  /** Sets the description unless the unit has one. */
  describe(description: string | undefined): void {
    if (description !== undefined && !this.settings.has('Unit.Description')) this.#defaultDescription = description
  }

  result(loadState: LoadState, loadError?: string): UnitEvaluation {
    const list = (name: string): readonly string[] => this.settings.get(name) ?? []
    const description = this.settings.get('Unit.Description')?.[0] ?? this.#defaultDescription
    const ofKind = (kind: string): readonly UnitCondition[] =>
      this.#conditions.filter(({ setting }) => setting.startsWith(kind)).map(({ condition }) => condition)
    const own = (key: string): readonly string[] =>
      [...this.settings].find(([name]) => name.endsWith(`.${key}`) && !name.startsWith('Unit.'))?.[1] ?? []
    const dependencies = [...this.settings].filter(([name]) => isDependency(name))
    return {
      unitName: this.#unitName,
      mainFile: 'read',
      loadState,
      ...(loadError === undefined ? {} : { loadError }),
      messages: this.messages,
      ...(description === undefined ? {} : { description }),
      documentation: list('Unit.Documentation'),
      conditions: ofKind('Unit.Condition'),
      asserts: ofKind('Unit.Assert'),
      environment: own('Environment'),
      environmentFiles: own('EnvironmentFile').map((path) =>
        path.startsWith('-') ? { path: path.slice(1), optional: true } : { path, optional: false },
      ),
      commands: this.commands,
      dependencies: new Map(dependencies.map(([name, units]) => [name.slice('Unit.'.length), units])),
      settings: this.settings,
      options: this.#options.filter((option) => option !== undefined),
    }
  }
}

/** Whether the option is a list that an empty value does not reset. */
const adds = (option: KnownOption): boolean =>
  option.type === 'unit names' || option.type === 'socket names' || option.type === 'paths'

const isDependency = (name: string): boolean => {
  const [section = '', key = ''] = name.split('.')
  return section === 'Unit' && knownOption(section, key)?.type === 'unit names'
}

/** The `Section.Key` under which a setting is stored. An obsolete alias is stored under its replacement. */
function settingName(section: string, key: string, option: KnownOption): string {
  const replaced = option.type === 'unit names' || key === 'StartLimitInterval' ? option.replacedBy : undefined
  if (replaced === undefined) return `${section}.${key}`
  return replaced.endsWith(' in [Unit]') ? `Unit.${replaced.slice(0, -' in [Unit]'.length)}` : `${section}.${replaced}`
}

function conditionOf(name: string, value: string): UnitCondition {
  const trigger = value.startsWith('|')
  const rest = trigger ? value.slice(1) : value
  const negate = rest.startsWith('!')
  return { name: name.slice('Unit.'.length), trigger, negate, parameter: negate ? rest.slice(1) : rest }
}

const variableName = (assignment: string): string => assignment.slice(0, assignment.indexOf('='))
