/** Parsers for resource limits, CPU sets and NUMA nodes, as in systemd 252 and with its messages. */

import { ok } from '@cluster/prelude'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import {
  parseInteger,
  parseMicroseconds,
  parsePermyriad,
  parseSize,
  parseTimeSpan,
  parseUnsigned,
  parseUnsigned64,
} from './scalars.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  acceptedValue,
  errorFinding,
  ignoredValue,
  type ParsedValue,
  type ValueInput,
  type ValueParsers,
  warningFinding,
  withExpandedSpecifiers,
} from './value-parser.ts'

/** UINT64_MAX, which systemd reserves for "no limit" and rejects as a number. */
const infinite = 18_446_744_073_709_551_615n

const sizeLimits = /^Limit(?:AS|CORE|DATA|FSIZE|MEMLOCK|MSGQUEUE|RSS|STACK)$/

/** Parses the value of a `Limit…=` key in that resource's unit. Infinity is larger than every number. */
function parseLimit(key: string, text: string): bigint | number | undefined {
  if (key === 'LimitNICE') {
    const number = parseInteger(text, { min: -20, max: 40 })
    if (!number.ok) return undefined
    if (/^[+-]/.test(text)) return number.value > 19 ? undefined : 20 - number.value
    return number.value
  }
  if (text === 'infinity') return Number.POSITIVE_INFINITY
  if (key === 'LimitCPU' || key === 'LimitRTTIME') {
    const time = key === 'LimitRTTIME' ? parseMicroseconds(text) : parseTimeSpan(text)
    return time === 'infinity' ? Number.POSITIVE_INFINITY : time
  }
  const count = sizeLimits.test(key) ? parseSize(text) : parseUnsigned64(text)
  return count.ok && count.value < infinite ? count.value : undefined
}

const cpusMax = 8192

/** UINT32_MAX. systemd accepts it as the end of a CPU range, because its `end + 1` overflows to 0. */
const wrapsAround = 4_294_967_295

/** A list of CPU numbers and ranges. */
function cpuList(text: string, { key }: ValueInput): ParsedValue {
  const words = wordsUntilError(text, { ...quotedWordSyntax, separators: ', \t\n\r' })
  const values: string[] = []
  const findings: ValueFinding[] = []
  for (const word of words.words) {
    const [first = '', last = first, ...more] = word.split('-')
    const low = parseUnsigned(first)
    const high = parseUnsigned(last)
    if (!low.ok || !high.ok || more.length > 0)
      return ignoredValue(errorFinding(`Failed to parse CPU affinity '${word}'`))
    if (low.value > high.value) {
      findings.push(warningFinding(`Range '${word}' is invalid, ${low.value} > ${high.value}, ignoring.`))
    } else if (high.value >= cpusMax && high.value !== wrapsAround) {
      return {
        findings: [...findings, errorFinding(`Cannot add CPU ${high.value} to set: Numerical result out of range`)],
      }
    } else values.push(word)
  }
  if (words.error === undefined) return { values, findings }
  return { findings: [...findings, errorFinding(`Invalid value for ${key}: ${text}`)] }
}

/** Whether the value is a percentage of at most 100%. */
const isShare = (value: string): boolean => (parsePermyriad(value) ?? Infinity) <= 10_000

/** The parsers by option type. */
export const resourceParsers: ValueParsers = {
  'size, base 1024': ({ value }) => {
    const size = parseSize(value)
    return size.ok
      ? acceptedValue(value)
      : ignoredValue(`Failed to parse size value '${value}', ignoring: ${size.error.message}`)
  },
  'memory size, percent or infinity': ({ key, value }) => {
    if (value === 'infinity') return acceptedValue(value)
    const size = isShare(value) ? ok(BigInt(parsePermyriad(value) ?? 0)) : parseSize(value)
    if (!size.ok) return ignoredValue(`Invalid memory limit '${value}', ignoring: ${size.error.message}`)
    const isInRange = size.value < infinite && (size.value > 0n || /Low$|Min$|^MemorySwapMax$/.test(key))
    return isInRange ? acceptedValue(value) : ignoredValue(`Memory limit '${value}' out of range, ignoring.`)
  },
  'unsigned integer, percent or infinity': ({ value }) => {
    if (value === 'infinity' || isShare(value)) return acceptedValue(value)
    const count = parseUnsigned64(value)
    if (!count.ok) return ignoredValue(`Invalid maximum tasks value '${value}', ignoring: ${count.error.message}`)
    const isInRange = count.value > 0n && count.value < infinite
    return isInRange ? acceptedValue(value) : ignoredValue(`Maximum tasks value '${value}' out of range, ignoring.`)
  },
  percent: ({ key, value }) => {
    // `CPUQuota=` may exceed 100%.
    if (key === 'CPUQuota' ? (parsePermyriad(value) ?? 0) > 0 : isShare(value)) return acceptedValue(value)
    if (key === 'CPUQuota') return ignoredValue(`Invalid CPU quota '${value}', ignoring.`)
    return ignoredValue(`Failed to parse ${key}=, ignoring: ${value}`)
  },
  // One limit, or `SOFT:HARD`.
  limit: ({ key, value }) => {
    const colon = value.indexOf(':')
    const soft = parseLimit(key, colon === -1 ? value : value.slice(0, colon))
    const hard = colon === -1 ? soft : parseLimit(key, value.slice(colon + 1))
    if (soft === undefined || hard === undefined)
      return ignoredValue(`Failed to parse resource value, ignoring: ${value}`)
    if (soft > hard) return ignoredValue(`Soft resource limit chosen higher than hard limit, ignoring: ${value}`)
    return acceptedValue(value)
  },
  'cpu list': withExpandedSpecifiers(cpuList),
  'cpu list or numa': (input) =>
    input.value === 'numa' ? acceptedValue('numa') : withExpandedSpecifiers(cpuList)(input),
  'node list': (input) => {
    const parsed = input.value === 'all' ? acceptedValue('all') : cpuList(input.value, input)
    if (parsed.values !== undefined) return parsed
    return {
      findings: [...parsed.findings, warningFinding(`Failed to parse NUMA node mask, ignoring: ${input.value}`)],
    }
  },
}
