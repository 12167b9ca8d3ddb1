/** Parsers for numbers, weights, time spans and file modes, as in systemd 252 and with its messages. */
import { isCalendarExpression } from './calendar.ts'
import { resetFindings } from './obsolete-keys.ts'
import { parseInteger, parseMode, parseNanoseconds, parseTimeSpan, parseUnsigned } from './scalars.ts'
import { accepted, ignored, type Reader, type Readers, singleValue, withSpecifiersExpanded } from './value-reading.ts'

/** A number from 0 to 4294967295. */
const unsigned: Reader = singleValue('Failed to parse unsigned value', (value) => parseUnsigned(value).ok)

/** A signed integer, including the priority of a swap unit. */
const integer: Reader = (input) => {
  const { section, key, value } = input
  if (section === 'Swap') return swapPriority(input)
  const max = key.startsWith('MessageQueue') ? 2 ** 63 : 2_147_483_647
  const kind = key.startsWith('MessageQueue') ? 'long' : 'int'
  return parseInteger(value, { min: -max - 1, max }).ok
    ? accepted(value)
    : ignored(`Failed to parse ${kind} value, ignoring: ${value}`)
}

const swapPriority: Reader = ({ value }) => {
  const number = parseInteger(value, { min: -2_147_483_648, max: 2_147_483_647 })
  if (!number.ok) return ignored(`Invalid swap priority '${value}', ignoring.`)
  if (number.value < -1) {
    return ignored(
      `Sorry, swap priorities smaller than -1 may only be assigned by the kernel itself, ignoring: ${value}`,
    )
  }
  return number.value <= 32_767 ? accepted(value) : ignored(`Swap priority out of range, ignoring: ${value}`)
}

const integerIn =
  (
    { min, max }: { readonly min: number; readonly max: number },
    unreadable: (value: string, message: string) => string,
    outside: (value: string) => string,
    overflow = outside,
  ): Reader =>
  ({ value }) => {
    const number = parseInteger(value, { min: -2_147_483_648, max: 2_147_483_647 })
    if (!number.ok && number.error.kind === 'no-number') {
      return ignored(unreadable(value, number.error.message))
    }
    if (!number.ok) return ignored(overflow(value))
    return number.value >= min && number.value <= max ? accepted(value) : ignored(outside(value))
  }

/** A nice priority. */
const niceness: Reader = integerIn(
  { min: -20, max: 19 },
  (value, message) => `Failed to parse nice priority '${value}', ignoring: ${message}`,
  (value) => `Nice priority out of range, ignoring: ${value}`,
)

/** `OOMScoreAdjust=`. */
const oomScoreAdjustment: Reader = integerIn(
  { min: -1000, max: 1000 },
  (value, message) => `Failed to parse the OOM score adjust value '${value}', ignoring: ${message}`,
  (value) => `OOM score adjust value out of range, ignoring: ${value}`,
)

/** `IOSchedulingPriority=`. */
const ioPriority: Reader = integerIn(
  { min: 0, max: 7 },
  (value) => `Failed to parse IO priority, ignoring: ${value}`,
  (value) => `Failed to parse IO priority, ignoring: ${value}`,
)

/** A realtime priority. */
const cpuSchedulingPriority: Reader = integerIn(
  { min: 0, max: 99 },
  (value) => `Failed to parse CPU scheduling priority, ignoring: ${value}`,
  (value) => `CPU scheduling priority is out of range, ignoring: ${value}`,
  (value) => `Failed to parse CPU scheduling priority, ignoring: ${value}`,
)

const weightIn =
  (min: number, max: number, complaint: string, words: readonly string[] = []): Reader =>
  ({ value }) => {
    const number = parseUnsigned(value)
    const fits = words.includes(value) || (number.ok && number.value >= min && number.value <= max)
    return fits ? accepted(value) : ignored(`${complaint}, ignoring: ${value}`)
  }

/** `IOWeight=`. */
const weight: Reader = weightIn(1, 10_000, 'Invalid weight')

/** The legacy `BlockIOWeight=`. */
const blockIoWeight: Reader = weightIn(10, 1000, 'Invalid block IO weight')

/** `CPUWeight=`. */
const cpuWeight: Reader = weightIn(1, 10_000, 'Invalid CPU weight', ['idle'])

/** The legacy `CPUShares=`. */
const cpuShares: Reader = (input) => {
  const reading = weightIn(2, 262_144, 'Invalid CPU shares')(input)
  return { ...reading, findings: [...resetFindings(input.key), ...reading.findings] }
}

/** A span of time. */
const timeSpan: Reader = ({ section, key, value, option }) => {
  if (parseTimeSpan(value) !== undefined) return accepted(value)
  const isServiceTimeout = section === 'Service' && (key === 'TimeoutSec' || key === 'TimeoutStartSec')
  if (isServiceTimeout || key === 'JobTimeoutSec' || key === 'JobRunningTimeoutSec') {
    return ignored(`Failed to parse ${key}= parameter, ignoring: ${value}`)
  }
  if (key === 'TimeoutAbortSec') return ignored(`Failed to parse ${key}= setting, ignoring: ${value}`)
  const kind = option.type === 'time span, 0 = infinity' ? 'time' : 'sec'
  return ignored(`Failed to parse ${kind} value, ignoring: ${value}`)
}

/** A span of time in nanoseconds. */
const nanoseconds: Reader = singleValue('Failed to parse nsec value', (value) => parseNanoseconds(value) !== undefined)

/** When a timer elapses: a calendar expression or a span of time. */
const timerTrigger: Reader = (input) =>
  withSpecifiersExpanded(input, (value) => {
    if (input.key === 'OnCalendar') {
      if (isCalendarExpression(value)) return accepted(value)
      return ignored(`Failed to parse calendar specification, ignoring: ${value}`)
    }
    if (parseTimeSpan(value) !== undefined) return accepted(value)
    return ignored(`Failed to parse timer value, ignoring: ${value}`)
  })

/** Permissions, octal. */
const mode: Reader = singleValue('Failed to parse mode value', (value) => parseMode(value) !== undefined)

/** The parsers by option type. */
export const numberReaders: Readers = {
  'time span, 0 = infinity': timeSpan,
  'time span': timeSpan,
  'time span or empty': timeSpan,
  'time span, empty = infinity': timeSpan,
  'time span in nanoseconds': nanoseconds,
  'unsigned integer': unsigned,
  integer,
  'integer, -20 to 19': niceness,
  'integer, -1000 to 1000': oomScoreAdjustment,
  'integer, 0 to 7': ioPriority,
  'integer, 1 to 99': cpuSchedulingPriority,
  'weight, 1 to 10000': weight,
  'weight, 10 to 1000': blockIoWeight,
  'weight, 1 to 10000, or idle': cpuWeight,
  'weight, 2 to 262144': cpuShares,
  'octal mode': mode,
  'timer trigger': timerTrigger,
}
