/** Parsers for dependencies, unit references and conditions, as in systemd 252 and with its messages. */

import { err } from '@cluster/prelude'
import type { SpecifierExpander } from '../names/specifiers.ts'
import { parseUnitName, tryInstantiate, unitNameParts, unitTypes } from '../names/unit-name.ts'
import { unquotedKeepEscapesSyntax, unquotedWordSyntax } from '../syntax/words.ts'
import {
  acceptedValue,
  acceptOrIgnore,
  checkAbsolutePath,
  createWordListParser,
  expandPath,
  ignoredValue,
  type ParsedValue,
  specifierErrorFinding,
  type TextOrFinding,
  type ValueInput,
  type ValueParser,
  type ValueParsers,
  warningFinding,
} from './value-parser.ts'

/** The name of a dependency, with a template filled in for this unit; undefined if it is invalid. */
function resolveDependency(unitName: string, name: string): string | undefined {
  const parts = unitNameParts(name)
  if (parts?.kind !== 'template') return parts?.name
  const own = unitNameParts(unitName)
  return own && tryInstantiate(name, own.instance || own.prefix)
}

const checkDependency = (name: string, { unitName }: ValueInput): TextOrFinding =>
  resolveDependency(unitName, name) ?? warningFinding(`Failed to add dependency on ${name}, ignoring: Invalid argument`)

const checkSocket = (name: string, input: ValueInput): TextOrFinding =>
  name.endsWith('.socket')
    ? checkDependency(name, input)
    : warningFinding(`Unit must be of type socket, ignoring: ${name}`)

/** The result for a name that systemd cannot load; undefined for any other name. */
function unloadable(noun: string, name: string): ParsedValue | undefined {
  const parts = parseUnitName(name)
  if (parts.ok && parts.value.kind !== 'template') return undefined
  const reason = parts.ok ? 'is missing the instance name' : 'is not valid'
  return ignoredValue(`Failed to load ${noun} ${name}, ignoring: Unit name ${name} ${reason}.`)
}

/** Matches specifiers that are not allowed in unit names, mostly those that expand to paths. */
const pathSpecifiers = /^(?:[^%]|%[^IJPfhtsSCLETVdcrRyY])*%[IJPfhtsSCLETVdcrRyY]/

const expandName = ({ expand }: ValueInput, name: string): ReturnType<SpecifierExpander> =>
  pathSpecifiers.test(name) ? err({ message: 'Invalid slot' }) : expand(name)

/** Restricts a list's parser to the specifiers that are allowed in unit names. */
const ofNames =
  (parse: ValueParser): ValueParser =>
  (input) =>
    parse({ ...input, expand: (name) => expandName(input, name) })

/** Builds a parser for a single unit name. */
const oneName =
  (parse: (name: string, input: ValueInput) => ParsedValue): ValueParser =>
  (input) => {
    const name = expandName(input, input.value)
    return name.ok ? parse(name.value, input) : ignoredValue(specifierErrorFinding(input.value, name.error))
  }

const triggeredUnit = oneName((name, { unitName, value }) => {
  const hasType = unitTypes.some((type) => type === /^[^/]+\.([a-z]+)$/.exec(name)?.[1])
  if (!hasType) return ignoredValue(`Unit type not valid, ignoring: ${value}`)
  if (name === unitName) return ignoredValue(`Units cannot trigger themselves, ignoring: ${value}`)
  const unit = resolveDependency(unitName, name)
  return unit === undefined
    ? ignoredValue(`Failed to add trigger on ${name}, ignoring: Invalid argument`)
    : acceptedValue(unit)
})

/** Builds a parser for a condition: the prefixes `|` and `!`, then the parameter. */
const condition =
  (prefixes: RegExp, check: (key: string, parameter: string) => TextOrFinding): ValueParser =>
  (input) => {
    const prefix = prefixes.exec(input.value)?.[0] ?? ''
    const parameter = expandPath(input, input.value.slice(prefix.length), "'", check)
    return acceptOrIgnore(parameter, prefix.replaceAll(/[ \t\n\r]/g, ''))
  }

export const dependencyParsers: ValueParsers = {
  'unit names': ofNames(createWordListParser(unquotedKeepEscapesSyntax, checkDependency)),
  'socket names': ofNames(
    createWordListParser(
      unquotedWordSyntax,
      checkSocket,
      ({ value }) => `Trailing garbage in sockets, ignoring: ${value}`,
    ),
  ),
  condition: condition(/^(?:\|[ \t\n\r]*)?(?:![ \t\n\r]*)?/, (_key, parameter) => parameter),
  // White space after `!` is part of a path.
  'condition path': condition(/^(?:\|[ \t\n\r]*)?!?/, checkAbsolutePath),
  'slice name': oneName((name, { section, unitName }) => {
    const failure = `Failed to assign slice ${name} to unit ${unitName}, ignoring: Invalid argument`
    // A slice's parent follows from its name and cannot be set.
    const isAssignable = name.endsWith('.slice') && section !== 'Slice'
    return unloadable('slice unit', name) ?? (isAssignable ? acceptedValue(name) : ignoredValue(failure))
  }),
  'service name': oneName((name, { value }) => {
    if (!name.endsWith('.service')) return ignoredValue(`Unit must be of type service, ignoring: ${value}`)
    return unloadable('unit', name) ?? acceptedValue(name)
  }),
  'unit name': (input) =>
    input.isSet ? ignoredValue(`Multiple units to trigger specified, ignoring: ${input.value}`) : triggeredUnit(input),
}
