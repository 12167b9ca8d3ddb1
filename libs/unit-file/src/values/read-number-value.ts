/** Parsers for numbers, weights, time spans and file modes, as in systemd 252 and with its messages. */

import { isCalendarExpression } from './calendar.ts'
import { parseInt32, parseInteger, parseMode, parseNanoseconds, parseTimeSpan, parseUnsigned } from './scalars.ts'
import {
  acceptedValue,
  createSingleValueParser,
  ignoredValue,
  type ParsedValue,
  type ValueParser,
  type ValueParsers,
} from './value-parser.ts'

function swapPriority(value: string): ParsedValue {
  const number = parseInt32(value)
  if (!number.ok) return ignoredValue(`Invalid swap priority '${value}', ignoring.`)
  const reserved = 'Sorry, swap priorities smaller than -1 may only be assigned by the kernel itself'
  if (number.value < -1) return ignoredValue(`${reserved}, ignoring: ${value}`)
  return number.value <= 32_767 ? acceptedValue(value) : ignoredValue(`Swap priority out of range, ignoring: ${value}`)
}

/** Builds a parser for a bounded integer, with one message for a non-number and another for the range. */
const integerIn =
  (min: number, max: number, unparsable: string, outOfRange: string): ValueParser =>
  ({ value }) => {
    const number = parseInteger(value, { min, max })
    if (number.ok) return acceptedValue(value)
    if (number.error.kind === 'out-of-range') return ignoredValue(`${outOfRange} out of range, ignoring: ${value}`)
    return ignoredValue(`Failed to parse ${unparsable} '${value}', ignoring: ${number.error.message}`)
  }

const weightIn = (min: number, max: number, complaint: string, word?: string): ValueParser =>
  createSingleValueParser(complaint, (value) => value === word || parseInteger(value, { min, max }).ok)

const timeSpan: ValueParser = ({ section, key, value, option }) => {
  if (parseTimeSpan(value) !== undefined) return acceptedValue(value)
  const isServiceTimeout = section === 'Service' && (key === 'TimeoutSec' || key === 'TimeoutStartSec')
  if (isServiceTimeout || key === 'JobTimeoutSec' || key === 'JobRunningTimeoutSec') {
    return ignoredValue(`Failed to parse ${key}= parameter, ignoring: ${value}`)
  }
  if (key === 'TimeoutAbortSec') return ignoredValue(`Failed to parse ${key}= setting, ignoring: ${value}`)
  const kind = option.type === 'time span, 0 = infinity' ? 'time' : 'sec'
  return ignoredValue(`Failed to parse ${kind} value, ignoring: ${value}`)
}

const calendarTrigger = createSingleValueParser('Failed to parse calendar specification', isCalendarExpression)
const monotonicTrigger = createSingleValueParser(
  'Failed to parse timer value',
  (value) => parseTimeSpan(value) !== undefined,
)

export const numberParsers: ValueParsers = {
  'time span, 0 = infinity': timeSpan,
  'time span': timeSpan,
  'time span or empty': timeSpan,
  'time span, empty = infinity': timeSpan,
  'time span in nanoseconds': createSingleValueParser(
    'Failed to parse nsec value',
    (text) => parseNanoseconds(text) !== undefined,
  ),
  'timer trigger': (input) => (input.key === 'OnCalendar' ? calendarTrigger(input) : monotonicTrigger(input)),
  'unsigned integer': createSingleValueParser('Failed to parse unsigned value', (value) => parseUnsigned(value).ok),
  integer: ({ section, key, value }) => {
    if (section === 'Swap') return swapPriority(value)
    const [kind, max] = key.startsWith('MessageQueue') ? ['long', 2 ** 63] : ['int', 2_147_483_647]
    if (parseInteger(value, { min: -max - 1, max }).ok) return acceptedValue(value)
    return ignoredValue(`Failed to parse ${kind} value, ignoring: ${value}`)
  },
  'integer, -20 to 19': integerIn(-20, 19, 'nice priority', 'Nice priority'),
  'integer, -1000 to 1000': integerIn(-1000, 1000, 'the OOM score adjust value', 'OOM score adjust value'),
  'integer, 0 to 7': createSingleValueParser(
    'Failed to parse IO priority',
    (value) => parseInteger(value, { min: 0, max: 7 }).ok,
  ),
  'integer, 1 to 99': ({ value }) => {
    const number = parseInt32(value)
    if (!number.ok) return ignoredValue(`Failed to parse CPU scheduling priority, ignoring: ${value}`)
    if (number.value >= 0 && number.value <= 99) return acceptedValue(value)
    return ignoredValue(`CPU scheduling priority is out of range, ignoring: ${value}`)
  },
  'weight, 1 to 10000': weightIn(1, 10_000, 'Invalid weight'),
  'weight, 10 to 1000': weightIn(10, 1000, 'Invalid block IO weight'),
  'weight, 1 to 10000, or idle': weightIn(1, 10_000, 'Invalid CPU weight', 'idle'),
  'weight, 2 to 262144': weightIn(2, 262_144, 'Invalid CPU shares'),
  'octal mode': createSingleValueParser('Failed to parse mode value', (value) => parseMode(value) !== undefined),
}
