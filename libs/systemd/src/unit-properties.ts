/**
 * What systemd's properties of a unit amount to. Pure: properties come in as the bus gives them, by their own names.
 *
 * @see org.freedesktop.systemd1(5)
 */

import type { UnitExit, UnitRuntime } from '@cluster/unit-manager'
import { hasEnded, isTerminationSignal, pullsImage, unitTypeOf } from '@cluster/unit-manager'

/** Properties by name; those of the unit and those of its type do not collide. */
export type Properties = Readonly<Record<string, unknown>>

/** Of `org.freedesktop.systemd1.Unit`, beside the three states. Times are microseconds of the monotonic clock. */
export const unitProperties = [
  'InvocationID',
  'ConditionResult',
  'ConditionTimestampMonotonic',
  'AssertResult',
  'AssertTimestampMonotonic',
  'InactiveExitTimestampMonotonic',
  'ActiveEnterTimestampMonotonic',
  'ActiveExitTimestampMonotonic',
] as const

/** Of `org.freedesktop.systemd1.Service`, beside Result. */
export const serviceProperties = [
  'MainPID',
  'ControlPID',
  'ExecMainStartTimestampMonotonic',
  'ExecMainExitTimestampMonotonic',
  'ExecMainCode',
  'ExecMainStatus',
] as const

/** Interface that has Result, by unit type. */
export const interfaceOfType: ReadonlyMap<string, string> = new Map(
  ['Service', 'Socket', 'Timer', 'Path', 'Mount', 'Automount'].map((type) => [
    type.toLowerCase(),
    `org.freedesktop.systemd1.${type}`,
  ]),
)

export const numberOf = (value: unknown): number =>
  typeof value === 'number' || typeof value === 'bigint' ? Number(value) : 0

export const textOf = (value: unknown): string | undefined =>
  typeof value === 'string' && value !== '' ? value : undefined

/** 16 bytes as hex digits; undefined for a unit without an invocation (no bytes). */
function hexOf(value: unknown): string | undefined {
  const bytes = value instanceof Uint8Array ? value : Array.isArray(value) ? Uint8Array.from(value) : undefined
  if (bytes === undefined || bytes.length !== 16 || bytes.every((byte) => byte === 0)) return undefined
  return Buffer.from(bytes).toString('hex')
}

/** A property as it is kept: so that one that did not change equals what it was. */
export const normalizeProperty = (key: string, value: unknown): unknown =>
  key === 'InvocationID' ? hexOf(value) : value

/** The states, results and exits that systemd tells of a unit's present or last run. */
export function runtimeOfProperties(
  name: string,
  properties: Properties,
  failedCommand: UnitExit | undefined,
): Pick<UnitRuntime, 'activeState' | 'subState' | 'result' | 'mainPid' | 'exit' | 'wasStopped'> {
  const activeState = textOf(properties['ActiveState']) ?? 'inactive'
  const result = textOf(properties['Result'])
  const mainPid = numberOf(properties['MainPID'])
  const mainExit = mainPid > 0 ? undefined : mainExitOf(properties)
  const exit = failedCommand ?? mainExit
  return {
    activeState,
    subState: textOf(properties['SubState']) ?? 'dead',
    ...(result !== undefined && { result }),
    ...(mainPid > 0 && { mainPid }),
    ...(exit !== undefined && { exit }),
    ...(hasEnded(activeState) && wasStopped(name, properties, mainExit) && { wasStopped: true }),
  }
}

/** Codes of waitid(2). */
const [exited, killed, dumped] = [1, 2, 3]

/** How the main process ended; a start makes systemd forget it. */
export function mainExitOf(properties: Properties): UnitExit | undefined {
  const status = numberOf(properties['ExecMainStatus'])
  switch (numberOf(properties['ExecMainCode'])) {
    case exited:
      return { kind: 'exited', status }
    case killed:
      return { kind: 'killed', signal: status }
    case dumped:
      return { kind: 'killed', signal: status, dumpedCore: true }
    default:
      return undefined
  }
}

function wasStopped(name: string, properties: Properties, exit: UnitExit | undefined): boolean {
  const at = (key: string): number => numberOf(properties[key])
  const [up, down] = [at('ActiveEnterTimestampMonotonic'), at('ActiveExitTimestampMonotonic')]
  const wasUp = up > 0 && up >= at('InactiveExitTimestampMonotonic') && down >= up
  // what has no process goes down only when it is told to
  if (unitTypeOf(name) !== 'service') return wasUp && properties['Result'] !== 'resources'
  const wasEndedBySystemd = properties['Result'] === 'timeout' || properties['Result'] === 'watchdog'
  if (exit?.kind === 'killed' && isTerminationSignal(exit.signal) && !wasEndedBySystemd) return true
  const endedAt = at('ExecMainExitTimestampMonotonic')
  // it left "active" before its process ended, or was there without one
  return wasUp && exit !== undefined && (endedAt > down || endedAt < up)
}

/** Commands beside the main process whose failure can be the result of a service, in the order in which they run. */
export const commandKeys = ['ExecCondition', 'ExecStartPre', 'ExecStartPost', 'ExecStop', 'ExecStopPost'] as const

/** Whether a process ended as one does that is well, or that was asked to end. */
const isClean = (exit: UnitExit): boolean =>
  exit.kind === 'exited' ? exit.status === 0 : isTerminationSignal(exit.signal) && exit.dumpedCore !== true

/** Whether the failure of a service may be that of another command than its main process. */
export const hasMainProcessFailed = (properties: Properties): boolean => {
  const exit = mainExitOf(properties)
  return exit !== undefined && !isClean(exit)
}

/**
 * The first command of a key that failed, out of its property: path, arguments, whether a failure is ignored, four times
 * (start and end, each by both clocks), PID, code, status.
 */
export function failedCommandOf(key: string, value: unknown): UnitExit | undefined {
  const commands: readonly unknown[] = Array.isArray(value) ? value : []
  for (const [index, command] of commands.entries()) {
    const [, , isIgnored, , , , , , code, status]: readonly unknown[] = Array.isArray(command) ? command : []
    const exit = isIgnored === true ? undefined : mainExitOf({ ExecMainCode: code, ExecMainStatus: status })
    if (exit !== undefined && !isClean(exit)) return { ...exit, command: { key, index } }
  }
  return undefined
}

/** Whether the command that runs now fetches an image: a start may wait for that much longer than for anything else. */
export function isPulling(value: unknown): boolean {
  const commands: readonly unknown[] = Array.isArray(value) ? value : []
  return commands.some((command) => {
    const [, argv, , , , , endedAt, pid]: readonly unknown[] = Array.isArray(command) ? command : []
    return Array.isArray(argv) && pullsImage(argv.join(' ')) && numberOf(pid) > 0 && numberOf(endedAt) === 0
  })
}

/**
 * The condition that kept a unit from starting, as it is written, out of Conditions or Asserts: name, whether it is one
 * of several of which one must hold, whether it is negated, parameter, outcome (negative: failed).
 */
export function unmetConditionOf(value: unknown): string | undefined {
  const rows: readonly unknown[] = Array.isArray(value) ? value : []
  const conditions = rows.flatMap((row) => {
    if (!Array.isArray(row)) return []
    const [name, isTrigger, isNegated, parameter, outcome]: unknown[] = row
    const text = `${name}=${isTrigger === true ? '|' : ''}${isNegated === true ? '!' : ''}${parameter}`
    return [{ text, isTrigger: isTrigger === true, hasFailed: numberOf(outcome) < 0 }]
  })
  return (
    conditions.find(({ isTrigger, hasFailed }) => hasFailed && !isTrigger) ??
    conditions.find(({ hasFailed }) => hasFailed)
  )?.text
}
