/** Checks the arguments of the entry points, and guards the planner against failures of the caller's rules. */
import { isPromiseLike, nearestWord } from '@cluster/prelude'
import { SchedulerError } from './errors.ts'
import type { ClusterState, Machine, Unit } from './model.ts'
import { defaultPolicy, fleetPolicy, type Policy } from './policy.ts'
import { checkAmounts } from './rules/resources.ts'
import type { Candidate, Filter, PlannerOptions, Score } from './rules/rule.ts'

/** Valid options, with defaults. */
export type CheckedOptions = {
  readonly policy: Policy
  /**
   * The caller's rules. They never throw, because that would leave the planner's indexes half updated. After a failure
   * they let everything pass until `throwIfRuleFailed`, and the caller of that function discards the result.
   */
  readonly filters: readonly Filter[]
  readonly scores: readonly Score[]
  /** @throws SchedulerError scheduler/rule-failed, if a rule has failed since the last call */
  readonly throwIfRuleFailed: () => void
  /** The options with the rules as they were given. */
  readonly given: PlannerOptions
}

const policyKeys = Object.keys(defaultPolicy) as readonly (keyof Policy)[]
export const plannerOptionKeys = ['policy', 'filters', 'scores', 'defersPlannedMoves'] as const

/** @throws SchedulerError scheduler/invalid-option */
export function checkOptions<UnitData, MachineData>(
  options: Policy | PlannerOptions<UnitData, MachineData> = {},
): CheckedOptions {
  // The planner hands units and machines back to the rules unchanged, so it need not know the types of their data.
  const given = (isPolicy(options) ? { policy: options } : options) as PlannerOptions
  refuseUnknownKeys(given, plannerOptionKeys, 'the options', '; rankOnly goes into the state')
  const { policy = defaultPolicy, filters = [], scores = [] } = given
  checkPolicy(policy)
  checkRules(filters, 'filters', 'passes', ['reason', 'evicts'])
  checkRules(scores, 'scores', 'score', [])

  let failure: SchedulerError | undefined
  const guard = <Answer>(title: string, call: (candidate: Candidate) => Answer, neutral: Answer, narrow = copyOf) => {
    const fail = ({ unit, machine }: Candidate, what: string, hint: string, cause?: unknown): Answer => {
      const message = `${title} ${what} for ${unit.name} on ${machine.id}`
      failure = new SchedulerError('scheduler/rule-failed', message, { hint, cause })
      return neutral
    }
    return (candidate: Candidate): Answer => {
      if (failure !== undefined) return neutral
      try {
        const answer = call(narrow(candidate))
        if (typeof answer === typeof neutral && !Number.isNaN(answer)) return answer
        const hint = `return a ${typeof neutral} in every case, and not a promise`
        return fail(candidate, `returned ${valueText(answer)}`, hint)
      } catch (cause) {
        const hint = 'correct the rule, or the data of this unit or machine; nothing was planned'
        return fail(candidate, 'threw', hint, cause)
      }
    }
  }
  return {
    policy,
    filters: filters.map((filter) => {
      const { name, evicts } = filter
      const narrow = evicts ? withoutOthers : copyOf
      const reason = (candidate: Candidate) => filter.reason?.(candidate) ?? 'the machine does not pass'
      return {
        name,
        evicts,
        passes: guard(`the filter “${name}”`, (candidate) => filter.passes(candidate), true, narrow),
        reason: guard(`the reason of the filter “${name}”`, reason, '', narrow),
      }
    }),
    scores: scores.map((score) => ({
      name: score.name,
      score: guard(`the score “${score.name}”`, (candidate) => score.score(candidate), 0),
    })),
    throwIfRuleFailed() {
      const error = failure
      failure = undefined
      if (error !== undefined) throw error
    },
    given: { ...given, policy, filters: [...filters], scores: [...scores] },
  }
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

/** Whether a value is a plain object, as opposed to an array, a map or a primitive. */
export const isRecord = (value: unknown): boolean => isObject(value) && !(Symbol.iterator in value)

const isPolicy = (options: object): options is Policy => isObject(options) && policyKeys.some((key) => key in options)

/** The planner reuses its own candidate, so a rule gets a copy that it may keep. */
const copyOf = ({ unit, machine, others }: Candidate): Candidate => ({ unit, machine, others })

const withoutOthers = ({ unit, machine }: Candidate): Candidate => ({
  unit,
  machine,
  get others(): never {
    throw new TypeError('a filter with “evicts” may not read “others”, because units could evict each other forever')
  },
})

function valueText(value: unknown): string {
  if (typeof value === 'string') return `“${value}”`
  if (isPromiseLike(value)) return 'a promise'
  if (typeof value === 'function') return 'a function'
  return isObject(value) ? (Array.isArray(value) ? 'an array' : 'an object') : String(value)
}

const invalid = (message: string, hint: string) => new SchedulerError('scheduler/invalid-option', message, { hint })

/** @throws SchedulerError scheduler/invalid-option */
export function refuseUnknownKeys(given: object, known: readonly string[], where: string, advice = ''): void {
  const keys = `known are ${known.join(', ')}${advice}`
  if (!isObject(given) || Array.isArray(given)) {
    throw invalid(`${where} must be an object, not ${valueText(given)}`, keys)
  }
  for (const key of Object.keys(given)) {
    if (known.includes(key)) continue
    const near = nearestWord(key, known)
    throw invalid(`unknown key “${key}” in ${where}`, near === undefined ? keys : `did you mean “${near}”? ${keys}`)
  }
}

/** @throws SchedulerError scheduler/invalid-option */
export function checkPolicy(policy: Policy): void {
  if (policy === defaultPolicy || policy === fleetPolicy) return
  refuseUnknownKeys(policy, policyKeys, 'the policy', '; rules go beside the policy: { policy, filters, scores }')
  for (const key of policyKeys) {
    const allowed = [defaultPolicy[key], fleetPolicy[key]]
    if (allowed.includes(policy[key])) continue
    const hint = `use “${allowed.join('” or “')}”; to change single fields, begin with ...defaultPolicy`
    throw invalid(`${key} of the policy is ${valueText(policy[key])}`, hint)
  }
}

const machineKeys = ['id', 'metadata', 'capacity', 'data', 'isCordoned', 'isDrained', 'apiMetadata']

/** @throws SchedulerError scheduler/invalid-option, scheduler/invalid-amount */
export function checkMachine(machine: Machine): void {
  if (typeof machine?.id !== 'string') throw invalid('a machine has no id', "write { id: 'm1', metadata: {} }")
  const { id, metadata = {}, capacity } = machine
  refuseUnknownKeys(machine, machineKeys, `the machine ${id}`, '; labels go in metadata, and your own fields in data')
  if (!isRecord(metadata) || Object.values(metadata).some((value) => typeof value !== 'string')) {
    throw invalid(
      `metadata of ${id} is not an object of strings`,
      "write metadata: { rack: '1' }; amounts go in capacity",
    )
  }
  if (typeof (machine.isCordoned ?? false) !== 'boolean' || typeof (machine.isDrained ?? false) !== 'boolean') {
    throw invalid(`isCordoned or isDrained of ${id} is not a boolean`, 'write isCordoned: true')
  }
  checkAmounts(capacity, 'capacity', id)
}

/** @throws SchedulerError scheduler/invalid-option, scheduler/invalid-amount */
export function checkUnitData({ name, needs, priority }: Pick<Unit, 'name' | 'needs' | 'priority'>): void {
  checkAmounts(needs, 'needs', name)
  if (priority === undefined || Number.isFinite(priority)) return
  throw invalid(`priority of ${name} is ${valueText(priority)}`, 'give a finite number; the highest is placed first')
}

/**
 * The resources of a state that need not fit.
 * @throws SchedulerError scheduler/invalid-option
 */
export function rankOnlyOf({ rankOnly = [] }: Pick<ClusterState, 'rankOnly'>): readonly string[] {
  if (Array.isArray(rankOnly) && rankOnly.every((resource) => typeof resource === 'string')) return rankOnly
  throw invalid(`rankOnly of the state is ${valueText(rankOnly)}`, "give the names of resources: rankOnly: ['cpu']")
}

function checkRules(rules: readonly (Filter | Score)[], list: string, method: string, optional: readonly string[]) {
  const hint = `write ${list}: [{ name: 'my-rule', ${method}: ({ unit, machine, others }) => … }]`
  if (!Array.isArray(rules)) throw invalid(`${list} must be an array, not ${valueText(rules)}`, hint)
  for (const [index, rule] of rules.entries()) {
    const where = `${list}[${index}]`
    refuseUnknownKeys(rule, ['name', method, ...optional], where, `; ${hint}`)
    if (typeof rule.name !== 'string' || rule.name === '') throw invalid(`${where} has no name`, hint)
    for (const key of rule.reason === undefined ? [method] : [method, 'reason']) {
      if (typeof rule[key] !== 'function') throw invalid(`${key} of “${rule.name}” is not a function`, hint)
    }
    if (typeof (rule.evicts ?? false) !== 'boolean') throw invalid(`evicts of “${rule.name}” is not a boolean`, hint)
    if (rules.findIndex(({ name }) => name === rule.name) < index) {
      throw invalid(`two ${list} are named “${rule.name}”`, 'give each rule a name of its own')
    }
  }
}
