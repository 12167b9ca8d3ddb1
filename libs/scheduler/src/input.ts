/** Checks the states, changes and tasks that a caller gives, and fills in what may be left out. */
import { type ArgumentRule, argumentRules, createArgumentChecker } from '@cluster/prelude'
import { SchedulerError } from './errors.ts'
import type {
  ChangeInput,
  ClusterChange,
  ClusterInput,
  ClusterState,
  Machine,
  MachineInput,
  SparseRecord,
} from './model.ts'
import { checkMachine, checkUnitData, isRecord } from './options.ts'

/** Throws `scheduler/invalid-option`. */
export const check = createArgumentChecker((message) => new SchedulerError('scheduler/invalid-option', message))

const { string, having, oneOf } = argumentRules
const array: ArgumentRule = { expected: 'an array', test: Array.isArray }
const unitRule = having('the result of unitFromData() or unitFromText()', 'name', 'requirements')

/** The record without its `undefined` values. Anything else than a record is left to the caller's checks. */
export function withoutUndefined<Value>(record: SparseRecord<Value>): Readonly<Record<string, Value>> {
  const isDense = !isRecord(record) || !Object.values(record).includes(undefined)
  const dense = isDense ? record : Object.fromEntries(Object.entries(record).filter(([, value]) => value !== undefined))
  return dense as Readonly<Record<string, Value>>
}

/** Returns the same object if nothing is to be filled in, because a rule of the caller may know it by identity. */
function readMachine<Data>(name: string, given: MachineInput<Data>): Machine<Data> {
  check.argument(name, given, argumentRules.object)
  const metadata = withoutUndefined(given.metadata ?? {})
  const capacity = given.capacity && withoutUndefined(given.capacity)
  const isComplete = metadata === given.metadata && capacity === given.capacity
  return (isComplete ? given : { ...given, metadata, capacity }) as Machine<Data>
}

export function checkUnits(name: string, units: readonly unknown[]): void {
  check.argument(name, units, array)
  const wrong = units.findIndex((unit) => !unitRule.test(unit))
  if (wrong !== -1) check.argument(`${name}[${wrong}]`, units[wrong], unitRule)
}

/** @throws SchedulerError scheduler/invalid-option */
export function readState<UnitData, MachineData>(
  given: ClusterInput<UnitData, MachineData>,
): ClusterState<UnitData, MachineData> {
  check.members('state', given, { machines: { ...array, expected: 'an array; a planner has state()' }, units: array })
  checkUnits('state.units', given.units)
  return { ...given, machines: given.machines.map((machine, at) => readMachine(`state.machines[${at}]`, machine)) }
}

const changeKind = oneOf(['put-unit', 'remove-unit', 'put-machine', 'remove-machine'])

/** @throws SchedulerError scheduler/invalid-option, scheduler/invalid-amount */
export function readChanges(given: Iterable<ChangeInput>): readonly ClusterChange[] {
  check.argument('changes', given, {
    ...array,
    test: (value) => typeof value === 'object' && value !== null && !isRecord(value),
  })
  return Array.from(given, (change) => {
    check.members('change', change, { kind: changeKind })
    switch (change.kind) {
      case 'put-machine': {
        const machine = readMachine('change.machine', change.machine)
        checkMachine(machine)
        return { kind: change.kind, machine }
      }
      case 'put-unit':
        check.argument('change.unit', change.unit, unitRule)
        checkUnitData(change.unit)
        return change
      case 'remove-unit':
        check.argument('change.unit', change.unit, string)
        return change
      default:
        check.argument('change.machine', change.machine, string)
        return change
    }
  })
}

/** @throws SchedulerError scheduler/invalid-option */
export function checkTaskList(tasks: readonly unknown[]): void {
  check.argument('tasks', tasks, { ...array, expected: 'an array: the tasks of a plan' })
  const rules = { kind: oneOf(['schedule', 'unschedule']), unit: string, machine: string }
  for (const task of tasks) check.members('a task', task, rules)
}
