/** Parsers for resource limits, CPU sets and NUMA nodes, as in systemd 252 and with its messages. */
import type { Result } from '@cluster/prelude'
import { quotedWords, wordsUntilError } from '../syntax/words.ts'
import { resetFindings } from './obsolete-keys.ts'
import {
  type NumberError,
  parseInteger,
  parseMicroseconds,
  parsePermyriad,
  parseSize,
  parseTimeSpan,
  parseUnsigned,
  parseUnsigned64,
} from './scalars.ts'
import type { ValueFinding } from './unit-message.ts'
import { accepted, error, ignored, type Reader, type Readers, specifierFinding, warning } from './value-reading.ts'

/** UINT64_MAX, which systemd reserves for "no limit" and rejects as a number. */
const infinite = 18_446_744_073_709_551_615n

/** A size in bytes. */
const size: Reader = ({ value }) => {
  const parsed: Result<bigint, NumberError> = parseSize(value)
  if (parsed.ok) return accepted(value)
  return ignored(`Failed to parse size value '${value}', ignoring: ${parsed.error.message}`)
}

/** A memory limit: bytes, a percentage of physical memory, or `infinity`. */
const memorySize: Reader = ({ key, value }) => {
  const advice = resetFindings(key)
  if (value === 'infinity') return { values: [value], findings: advice }
  const share = parsePermyriad(value)
  const isShare = share !== undefined && share <= 10_000
  const size = isShare ? undefined : parseSize(value)
  if (size !== undefined && !size.ok) {
    return ignored(`Invalid memory limit '${value}', ignoring: ${size.error.message}`)
  }
  const isZero = isShare ? share === 0 : size?.value === 0n
  const isLargest = size?.value === infinite
  if (isLargest || (isZero && !/Low$|Min$|^MemorySwapMax$/.test(key))) {
    return ignored(`Memory limit '${value}' out of range, ignoring.`)
  }
  return { values: [value], findings: advice }
}

/** A task limit: a number, a percentage of the system's maximum, or `infinity`. */
const tasks: Reader = ({ value }) => {
  const share = parsePermyriad(value)
  if (value === 'infinity' || (share !== undefined && share <= 10_000)) return accepted(value)
  const count = parseUnsigned64(value)
  if (!count.ok) return ignored(`Invalid maximum tasks value '${value}', ignoring: ${count.error.message}`)
  const isInRange = count.value > 0n && count.value < infinite
  return isInRange ? accepted(value) : ignored(`Maximum tasks value '${value}' out of range, ignoring.`)
}

/** A percentage. `CPUQuota=` may exceed 100%. */
const percent: Reader = ({ key, value }) => {
  const share = parsePermyriad(value)
  if (key === 'CPUQuota') {
    return share === undefined || share === 0 ? ignored(`Invalid CPU quota '${value}', ignoring.`) : accepted(value)
  }
  if (share !== undefined && share <= 10_000) return accepted(value)
  return ignored(`Failed to parse ${key}=, ignoring: ${value}`)
}

const sizeLimits = new Set([
  'LimitAS',
  'LimitCORE',
  'LimitDATA',
  'LimitFSIZE',
  'LimitMEMLOCK',
  'LimitMSGQUEUE',
  'LimitRSS',
  'LimitSTACK',
])

/** A resource limit by its kind; infinity is larger than every number. */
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
  const count = sizeLimits.has(key) ? parseSize(text) : parseUnsigned64(text)
  return count.ok && count.value < infinite ? count.value : undefined
}

/** A resource limit, or the soft and the hard one with a colon between them. */
const limit: Reader = ({ key, value }) => {
  const colon = value.indexOf(':')
  const soft = parseLimit(key, colon === -1 ? value : value.slice(0, colon))
  const hard = colon === -1 ? soft : parseLimit(key, value.slice(colon + 1))
  if (soft === undefined || hard === undefined) return ignored(`Failed to parse resource value, ignoring: ${value}`)
  if (soft > hard) return ignored(`Soft resource limit chosen higher than hard limit, ignoring: ${value}`)
  return accepted(value)
}

const cpusMax = 8192

/** UINT32_MAX. systemd's unsigned arithmetic wraps the next number to 0, which is in range. */
const wrapsAround = 4_294_967_295

/** A list of CPU numbers and ranges. */
const cpuList: Reader = (input) => {
  const { key, option } = input
  const text = option.specifiers ? input.expand(input.value) : ({ ok: true, value: input.value } as const)
  if (!text.ok) {
    return ignored(specifierFinding(`'${input.value}'`, text.error))
  }
  const words = wordsUntilError(text.value, { ...quotedWords, separators: ', \t\n\r' })
  const values: string[] = []
  const findings: ValueFinding[] = []
  for (const word of words.words) {
    const [first = '', last = first, ...more] = word.split('-')
    const low = parseUnsigned(first)
    const high = parseUnsigned(last)
    if (!low.ok || !high.ok || more.length > 0) return ignored(error(`Failed to parse CPU affinity '${word}'`))
    if (low.value > high.value) {
      findings.push(warning(`Range '${word}' is invalid, ${low.value} > ${high.value}, ignoring.`))
      continue
    }
    if (high.value >= cpusMax && high.value !== wrapsAround) {
      return { findings: [...findings, error(`Cannot add CPU ${high.value} to set: Numerical result out of range`)] }
    }
    values.push(word)
  }
  return words.error === undefined
    ? { values, findings }
    : { findings: [...findings, error(`Invalid value for ${key}: ${text.value}`)] }
}

/** `CPUAffinity=`: a CPU list, or `numa`. */
const cpuAffinity: Reader = (input) => (input.value === 'numa' ? accepted('numa') : cpuList(input))

/** A list of NUMA nodes, or `all`. */
const nodeList: Reader = (input) => {
  if (input.value === 'all') return accepted('all')
  const reading = cpuList(input)
  if (reading.values !== undefined) return reading
  return { findings: [...reading.findings, warning(`Failed to parse NUMA node mask, ignoring: ${input.value}`)] }
}

/** The parsers by option type. */
export const resourceReaders: Readers = {
  'memory size, percent or infinity': memorySize,
  'unsigned integer, percent or infinity': tasks,
  percent,
  limit,
  'cpu list': cpuList,
  'size, base 1024': size,
  'cpu list or numa': cpuAffinity,
  'node list': nodeList,
}
