/**
 * Validates the arguments of a library's public functions, whose callers may be plain JavaScript. A message shows the
 * type of a wrong string or object but never its content, which may be a key or a password.
 */

/** A rule for one argument. `expected` completes the sentence "… is a number, expected …". */
export type ArgumentRule = {
  readonly expected: string
  readonly test: (value: unknown) => boolean
  /**
   * Says what is wrong with a refused value that has the right type. Without a result, the message names the type. A rule
   * for some strings or objects gets this by spreading `argumentRules.string` or `argumentRules.object`.
   */
  readonly diagnose?: ((value: unknown) => Fault | undefined) | undefined
}

/** The fault of a refused value: a predicate such as "is empty", or an item that breaks a rule of its own. */
type Fault = string | { readonly index: number; readonly item: unknown; readonly rule: ArgumentRule }

type Rules = Readonly<Record<string, ArgumentRule>>

const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const diagnoseString = (value: unknown): Fault | undefined => {
  if (typeof value !== 'string') return undefined
  return value === '' ? 'is empty' : 'has an invalid value'
}

const isPlainObject = (value: unknown): value is object => Object.prototype.toString.call(value) === '[object Object]'

/** The rules that libraries share, and the functions that combine rules. */
export const argumentRules = {
  string: { expected: 'a string', test: (value) => typeof value === 'string', diagnose: diagnoseString },
  function: { expected: 'a function', test: (value) => typeof value === 'function' },
  object: {
    expected: 'an object',
    test: isObject,
    diagnose: (value) => (isPlainObject(value) ? 'has an invalid member' : undefined),
  },
  bytes: { expected: 'a Uint8Array', test: (value) => ArrayBuffer.isView(value) },
  positive: { expected: 'a number above 0', test: (value) => typeof value === 'number' && value > 0 },
  signal: { expected: 'an AbortSignal', test: (value) => isObject(value) && 'aborted' in value },
  integer: (min: number, max: number = Number.MAX_SAFE_INTEGER): ArgumentRule => ({
    expected: `a whole number from ${min}${max === Number.MAX_SAFE_INTEGER ? ' on' : ` to ${max}`}`,
    test: (value) => typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max,
  }),
  oneOf: (values: readonly string[]): ArgumentRule => ({
    expected: `one of ${values.join(', ')}`,
    test: (value) => values.some((one) => one === value),
    diagnose: diagnoseString,
  }),
  /** An object that has these members. */
  having: (expected: string, ...members: readonly string[]): ArgumentRule => ({
    expected,
    test: (value) => isObject(value) && members.every((member) => Reflect.get(value, member) !== undefined),
    diagnose: (value) =>
      isPlainObject(value) ? `has no ${members.find((member) => Reflect.get(value, member) === undefined)}` : undefined,
  }),
  arrayOf: (rule: ArgumentRule): ArgumentRule => ({
    expected: `an array, each item ${rule.expected}`,
    test: (value) => Array.isArray(value) && value.every(rule.test),
    diagnose: (value) => {
      if (!Array.isArray(value)) return undefined
      const index = value.findIndex((item) => !rule.test(item))
      return index === -1 ? `has ${value.length} items` : { index, item: value[index], rule }
    },
  }),
  either: (one: ArgumentRule, other: ArgumentRule): ArgumentRule => ({
    expected: `${one.expected} or ${other.expected}`,
    test: (value) => one.test(value) || other.test(value),
    diagnose: (value) => one.diagnose?.(value) ?? other.diagnose?.(value),
  }),
  optional: ({ test, ...rule }: ArgumentRule): ArgumentRule => ({
    ...rule,
    test: (value) => value === undefined || test(value),
  }),
} as const satisfies Record<string, ArgumentRule | ((...parameters: never[]) => ArgumentRule)>

/** Each function throws the library's error for the first value that breaks its rule. */
export type ArgumentChecker = {
  readonly argument: (name: string, value: unknown, rule: ArgumentRule) => void
  /** Checks an object and the members that have a rule. Other members are ignored. */
  readonly members: (name: string, value: unknown, rules: Rules) => void
  /** As `members`, but a member without a rule is refused, so that a misspelt option is not silently ignored. */
  readonly options: (name: string, value: unknown, rules: Rules) => void
}

/** Creates the checker of a library. `toError` makes the library's coded error from a message. */
export function createArgumentChecker(toError: (message: string) => Error): ArgumentChecker {
  const argument: ArgumentChecker['argument'] = (name, value, { expected, test, diagnose }) => {
    if (test(value)) return
    const fault = diagnose?.(value) ?? `is ${describeValue(value)}`
    if (typeof fault === 'string') throw toError(`${name} ${fault}, expected ${expected}`)
    argument(`${name}[${fault.index}]`, fault.item, fault.rule)
  }
  const members: ArgumentChecker['members'] = (name, value, rules) => {
    if (!isObject(value) || value instanceof Promise)
      throw toError(`${name} is ${describeValue(value)}, expected an object with ${Object.keys(rules).join(', ')}`)
    for (const [member, rule] of Object.entries(rules)) argument(`${name}.${member}`, Reflect.get(value, member), rule)
  }
  const options: ArgumentChecker['options'] = (name, value, rules) => {
    const unknown = isObject(value) ? Object.keys(value).find((member) => !Object.hasOwn(rules, member)) : undefined
    if (unknown !== undefined)
      throw toError(`${name}.${unknown} is unknown, expected one of ${Object.keys(rules).join(', ')}`)
    members(name, value, rules)
  }
  return { argument, members, options }
}

function describeValue(value: unknown): string {
  if (value === undefined) return 'missing'
  if (value === null || typeof value === 'number' || typeof value === 'boolean') return String(value)
  if (value instanceof Promise) return 'a promise (is an await missing?)'
  if (typeof value === 'object') return Array.isArray(value) ? 'an array' : 'an object'
  return `a ${typeof value}`
}
