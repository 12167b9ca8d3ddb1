/** Parsers for dependencies, unit references and conditions, as in systemd 252 and with its messages. */
import { err } from '@cluster/prelude'
import { isUnitName, parseUnitName } from '../names/unit-name.ts'
import { plainRawWords, plainWords } from '../syntax/words.ts'
import type { ExpandWord } from './exec-line.ts'
import { resetFindings } from './obsolete-keys.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  accepted,
  ignored,
  invalidSyntax,
  type ParsedValue,
  type Reader,
  type Readers,
  readPath,
  readWords,
  specifierFinding,
  type ValueInput,
  warning,
} from './value-reading.ts'

/** Units that this one depends on; templates are filled in with its instance. */
const dependencies: Reader = (input) => {
  const { key, unitName } = input
  const reading = readWords(
    { ...input, expand: inNames(input.expand) },
    plainRawWords,
    invalidSyntax,
    (word) => resolveDependency(unitName, word) ?? dependencyFailure(word),
  )
  return { ...reading, findings: [...resetFindings(key), ...reading.findings] }
}

/** A dependency, with a template filled in for this unit. */
function resolveDependency(unitName: string, name: string): string | undefined {
  const parts = parseUnitName(name)
  if (!parts.ok) return undefined
  if (parts.value.kind !== 'template') return name
  const own = parseUnitName(unitName)
  if (!own.ok) return undefined
  const filled = `${parts.value.prefix}@${own.value.instance === '' ? own.value.prefix : own.value.instance}.${parts.value.type}`
  return isUnitName(filled) ? filled : undefined
}

const dependencyFailure = (name: string): ValueFinding =>
  warning(`Failed to add dependency on ${name}, ignoring: Invalid argument`)

/** The slice that the unit is in. */
const sliceName: Reader = (input) =>
  expandName(input, (name) => {
    const reason = isTemplate(name) ? 'is missing the instance name' : isUnitName(name) ? undefined : 'is not valid'
    if (reason !== undefined) {
      return ignored(`Failed to load slice unit ${name}, ignoring: Unit name ${name} ${reason}.`)
    }
    // A slice's parent follows from its name and cannot be set.
    if (name.endsWith('.slice') && input.section !== 'Slice') return accepted(name)
    return ignored(`Failed to assign slice ${name} to unit ${input.unitName}, ignoring: Invalid argument`)
  })

/** The sockets of a service. */
const socketNames: Reader = (input) =>
  readWords(
    { ...input, expand: inNames(input.expand) },
    plainWords,
    (value) => `Trailing garbage in sockets, ignoring: ${value}`,
    (word) => {
      if (!word.endsWith('.socket')) return warning(`Unit must be of type socket, ignoring: ${word}`)
      return resolveDependency(input.unitName, word) ?? dependencyFailure(word)
    },
  )

/** The service that a socket starts. */
const serviceName: Reader = (input) =>
  expandName(input, (name) => {
    if (!name.endsWith('.service')) return ignored(`Unit must be of type service, ignoring: ${input.value}`)
    const reason = isTemplate(name) ? 'is missing the instance name' : isUnitName(name) ? undefined : 'is not valid'
    if (reason === undefined) return accepted(name)
    return ignored(`Failed to load unit ${name}, ignoring: Unit name ${name} ${reason}.`)
  })

/** The unit that a timer, path or automount starts: one, and not itself. */
const triggeredUnit: Reader = (input) => {
  if (input.isSet) return ignored(`Multiple units to trigger specified, ignoring: ${input.value}`)
  return expandName(input, (name) => {
    if (!unitSuffix.test(name)) return ignored(`Unit type not valid, ignoring: ${input.value}`)
    if (name === input.unitName) return ignored(`Units cannot trigger themselves, ignoring: ${input.value}`)
    const unit = resolveDependency(input.unitName, name)
    return unit === undefined ? ignored(`Failed to add trigger on ${name}, ignoring: Invalid argument`) : accepted(unit)
  })
}

const unitSuffix = /^[^/]+\.(?:service|socket|target|device|mount|automount|swap|timer|path|slice|scope)$/

const isTemplate = (name: string): boolean => {
  const parts = parseUnitName(name)
  return parts.ok && parts.value.kind === 'template'
}

/** Matches specifiers that are not allowed in unit names, mostly those that expand to paths. */
const pathSpecifiers = /^(?:[^%]|%[^IJPfhtsSCLETVdcrRyY])*%[IJPfhtsSCLETVdcrRyY]/

const inNames =
  (expand: ExpandWord): ExpandWord =>
  (name) =>
    pathSpecifiers.test(name) ? err({ message: 'Invalid slot' }) : expand(name)

function expandName(input: ValueInput, read: (name: string) => ParsedValue): ParsedValue {
  const name = inNames(input.expand)(input.value)
  if (name.ok) return read(name.value)
  return ignored(specifierFinding(input.value, name.error))
}

const condition =
  (isPath: boolean): Reader =>
  ({ key, value, expand }) => {
    // White space after `|` is skipped; after `!` it is part of a path.
    const prefix = (isPath ? /^(?:\|[ \t\n\r]*)?!?/ : /^(?:\|[ \t\n\r]*)?(?:![ \t\n\r]*)?/).exec(value)?.[0] ?? ''
    const written = value.slice(prefix.length)
    const text = expand(written)
    if (!text.ok) {
      return ignored(specifierFinding(`'${written}'`, text.error))
    }
    const parameter = isPath ? readPath(key, text.value) : text.value
    if (typeof parameter !== 'string') return ignored(parameter)
    return accepted(prefix.replaceAll(/[ \t\n\r]/g, '') + parameter)
  }

/** A condition on anything that is not a path. */
const conditionText = condition(false)

/** A condition on an absolute path. */
const conditionPath = condition(true)

/** The parsers by option type. */
export const dependencyReaders: Readers = {
  'unit names': dependencies,
  condition: conditionText,
  'condition path': conditionPath,
  'slice name': sliceName,
  'socket names': socketNames,
  'service name': serviceName,
  'unit name': triggeredUnit,
}
