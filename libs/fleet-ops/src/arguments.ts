/** Checks the arguments of the public functions, which a JavaScript caller can get wrong. No message repeats a value. */

import { secretBytesMax } from '@cluster/fleet-api'
import { type ArgumentChecker, type ArgumentRule, createArgumentChecker, argumentRules as is } from '@cluster/prelude'
import { FleetOpsError } from './errors.ts'
import type { FleetOps } from './fleet-ops.ts'
import { questionKinds } from './predict/questions.ts'

type Rules = Readonly<Record<string, ArgumentRule>>

/** Checks an argument that has parts, so that the error can name the wrong part. */
type PartsCheck = (check: ArgumentChecker, name: string, value: unknown) => void

/** The parameters of a function by name, in their order. */
type Parameters = Readonly<Record<string, ArgumentRule | PartsCheck>>

const optionsOf =
  (rules: Rules): PartsCheck =>
  (check, name, value = {}) =>
    check.options(name, value, Object.fromEntries(Object.entries(rules).map(([key, rule]) => [key, is.optional(rule)])))

const matching = (expected: string, pattern: RegExp): ArgumentRule => ({
  ...is.string,
  expected,
  test: (value) => typeof value === 'string' && pattern.test(value),
})

const numberFromZero = (expected: string, max = Infinity): ArgumentRule => ({
  expected,
  test: (value) => typeof value === 'number' && value >= 0 && value <= max,
})

/** A plain object, which a Map or a promise is not. */
const recordOf = (expected: string, test: (key: string, value: unknown) => boolean): ArgumentRule => ({
  ...is.object,
  expected,
  test: (value) =>
    Object.prototype.toString.call(value) === '[object Object]' &&
    Object.entries(Object(value)).every(([key, each]) => test(key, each)),
})

const text = is.string
const name = matching('a string that is not empty', /./s)
const names = is.arrayOf(name)
const oneOrMore: ArgumentRule = {
  ...is.either(name, names),
  expected: 'a string or an array of strings, neither empty',
  test: (value) => name.test(value) || (Array.isArray(value) && value.length > 0 && names.test(value)),
}
const flag: ArgumentRule = { expected: 'true or false', test: (value) => typeof value === 'boolean' }
const callback = is.function
const time = numberFromZero('milliseconds since the Unix epoch', 1e14)
const revision = is.integer(1)
const application = matching(
  'the name of an application, such as "shop": up to 63 letters, digits and the characters ._-',
  /^[a-z\d][\w.-]{0,62}\/?$/i,
)

const secretName = matching('a name of up to 64 letters, digits and the characters ._-', /^[a-z\d][\w.-]{0,63}$/i)
const secrets = recordOf(
  `an object with a string or a Uint8Array of 1 to ${secretBytesMax} bytes for each key, and as key ${secretName.expected}`,
  (key, value) => {
    const bytes = typeof value === 'string' ? new TextEncoder().encode(value) : value
    return secretName.test(key) && ArrayBuffer.isView(bytes) && is.integer(1, secretBytesMax).test(bytes.byteLength)
  },
)

const filesInMemory = recordOf('an object with the content of each file, such as { "web.service": text }', () => true)
const relativePath = matching('a relative path such as "conf/app.json"', /^(?!(?:.*\/)?\.{0,2}(?:\/|$))/s)
const content: ArgumentRule = {
  expected: 'a string or a Uint8Array',
  test: (value) => text.test(value) || is.bytes.test(value) || is.having('', 'kind', 'read').test(value),
}
const files: PartsCheck = (check, parameter, value) => {
  check.argument(parameter, value, is.either({ ...name, expected: 'the path of a directory' }, filesInMemory))
  for (const [path, file] of typeof value === 'string' ? [] : Object.entries(Object(value))) {
    check.argument(`the key ${JSON.stringify(path)} of ${parameter}`, path, relativePath)
    check.argument(`${parameter}[${JSON.stringify(path)}]`, file, content)
  }
}

const questionRules: Readonly<Record<string, Rules>> = {
  drain: { machines: names },
  lose: { machines: names },
  remove: { units: names },
  'add-machine': {
    count: is.integer(1),
    metadata: recordOf('an object with a string for each key', (_, value) => text.test(value)),
    capacity: is.optional(recordOf('an object with a number for each key', (_, value) => typeof value === 'number')),
  },
  all: { questions: is.arrayOf(is.object) },
}
const question: PartsCheck = (check, parameter, value) => {
  const kind = is.oneOf(Object.keys(questionRules))
  check.members(parameter, value, { kind })
  const { kind: given, questions = [] } = Object(value)
  check.options(parameter, value, { kind, ...questionRules[given] })
  for (const [index, each] of questions.entries())
    check.options(`${parameter}.questions[${index}]`, each, { kind: is.oneOf(questionKinds), args: is.arrayOf(text) })
}

const read = { signal: is.signal }
const wait = { ...read, timeoutMs: numberFromZero('a number of milliseconds'), onEvent: callback }
const forced = { ...wait, isForced: flag }
const source = {
  overlays: names,
  secrets,
  mayPrune: flag,
  isForced: flag,
  isPull: flag,
  isRestart: flag,
  isRestore: flag,
  isRetry: flag,
}
const eventFilter = { ...read, machine: name, sinceMs: time }
const logFilter = {
  ...eventFilter,
  lines: is.either(is.integer(0, 999_999_999), { expected: 'Infinity', test: (value) => value === Infinity }),
  grep: name,
  priority: is.integer(0, 7),
  onGap: callback,
}
const condition = is.either(is.oneOf(['running', 'stopped']), callback)

export const methodParameters: Readonly<Record<keyof FleetOps, Parameters>> = {
  apply: { name: application, files, options: optionsOf({ ...wait, ...source, onUpload: callback }) },
  diff: { name: application, files, options: optionsOf({ ...read, ...source }) },
  rollback: { name: application, options: optionsOf({ ...forced, to: revision, downgrade: names }) },
  promote: { name: application, options: optionsOf(wait) },
  scale: { name, count: is.integer(0, 9999), options: optionsOf(forced) },
  destroy: { name, options: optionsOf({ ...forced, hasBackupPassword: flag, removesData: flag }) },
  listApplications: { options: optionsOf(read) },
  getApplication: { name: application, options: optionsOf(read) },
  history: { name: application, options: optionsOf(read) },
  submit: { name, text, options: optionsOf(wait) },
  start: { name, text: is.optional(text), options: optionsOf(wait) },
  stop: { name, options: optionsOf(wait) },
  restart: { name, options: optionsOf(wait) },
  waitFor: { name, condition, options: optionsOf(wait) },
  listUnits: { name: is.optional(name), options: optionsOf(read) },
  why: { name, options: optionsOf(read) },
  logs: { name, options: optionsOf({ ...logFilter, untilMs: time, revision }) },
  followLogs: { name, options: optionsOf(logFilter) },
  events: { name: is.optional(name), options: optionsOf(eventFilter) },
  followEvents: { name: is.optional(name), options: optionsOf(eventFilter) },
  createSecretKey: { options: optionsOf(read) },
  setSecrets: { application, values: secrets, options: optionsOf({ ...forced, only: names, hasBackupPassword: flag }) },
  listSecrets: { application: is.optional(application), options: optionsOf(read) },
  removeSecret: { application, name: secretName, options: optionsOf({ ...read, hasBackupPassword: flag }) },
  status: { options: optionsOf(read) },
  listMachines: { options: optionsOf(read) },
  cordon: { machines: oneOrMore, options: optionsOf(read) },
  uncordon: { machines: oneOrMore, options: optionsOf(read) },
  drain: { machines: oneOrMore, options: optionsOf({ ...forced, movesData: flag }) },
  rebalance: { options: optionsOf({ ...wait, maxMoves: is.integer(1, 10_000) }) },
  whatIf: { question, options: optionsOf(read) },
  listData: { options: optionsOf(read) },
  listUnusedData: { name: is.optional(name), options: optionsOf(read) },
  removeData: { name, options: optionsOf({ ...read, machine: name }) },
  backUp: { name, options: optionsOf(wait) },
  verifyBackup: { name, options: optionsOf(wait) },
  restore: { name, options: optionsOf({ ...forced, to: name, snapshot: name }) },
  moveWithData: { name, options: optionsOf({ ...forced, to: name }) },
}

export const connectParameters: Parameters = {
  options: optionsOf({
    endpoint: is.either(text, names),
    context: text,
    token: name,
    tokenFile: text,
    caFile: text,
    crlFile: text,
    certFile: text,
    keyFile: text,
    user: text,
    passwordFile: text,
    env: is.object,
    onWarning: callback,
  }),
}

export const browserConnectParameters: Parameters = {
  options: optionsOf({ endpoint: text, fetch: callback, onWarning: callback }),
}

/** @throws FleetOpsError `fleet-ops/invalid-argument`, which names the first wrong argument */
export function checkArguments(method: string, parameters: Parameters, args: readonly unknown[]): void {
  const hint = `call ${method}(${Object.keys(parameters).join(', ')})`
  const toError = (message: string) =>
    new FleetOpsError('fleet-ops/invalid-argument', `${method}: ${message}`, { hint })
  const check = createArgumentChecker(toError)
  const entries = Object.entries(parameters)
  for (const [index, [parameter, rule]] of entries.entries())
    if (typeof rule === 'function') rule(check, parameter, args[index])
    else check.argument(parameter, args[index], rule)
  if (args.slice(entries.length).some((extra) => extra !== undefined))
    throw toError('options must be the last argument')
}
