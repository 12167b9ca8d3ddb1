/**
 * The unit state that a new supervisor needs if the old one was killed: one JSON file per unit, replaced atomically.
 * Files from another boot or another container are ignored.
 */

import { readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { execKeys } from '@cluster/unit-manager'
import { type ProcessIdentity, readProcess } from './service/process-table.ts'
import {
  type CommandPlace,
  initialServiceState,
  type ProcessExit,
  type ServiceState,
  serviceResults,
  serviceSubStates,
} from './service/service-machine.ts'

export type TimerState = {
  readonly subState: 'dead' | 'waiting' | 'running' | 'elapsed' | 'failed'
  readonly activeMs: number
  readonly lastTriggerMs: number | undefined
}

export type UnitMemory = {
  readonly service: ServiceState
  /** Whether a target or slice is active. */
  readonly isUp: boolean
  readonly timer: TimerState
  /** For timers, targets and slices. A service has its ID in `service`. */
  readonly invocationId: string | undefined
  readonly leaders: readonly ProcessIdentity[]
  /** Name of the program in the log. */
  readonly program: string
  /** Monotonic times at which the unit last began to start, and last had ended. */
  readonly leftInactiveMs: number | undefined
  readonly enteredInactiveMs: number | undefined
}

/** The state of a unit that never ran. */
export const emptyMemory: UnitMemory = {
  service: initialServiceState,
  isUp: false,
  timer: { subState: 'dead', activeMs: 0, lastTriggerMs: undefined },
  invocationId: undefined,
  leaders: [],
  program: '',
  leftInactiveMs: undefined,
  enteredInactiveMs: undefined,
}

/** The directory with a unit's state file and output pipe. */
export const runDirectory = (directory: string, unit: string): string => join(directory, 'run', unit)

/** Deletes all units and their state after a reboot or in a new container, just as systemd loses `/run`. */
export function forgetOtherEpoch(directory: string): void {
  const path = join(directory, 'epoch')
  const epoch = processEpoch()
  let before: string | undefined
  try {
    before = readFileSync(path, 'utf8')
  } catch {
    // No epoch file: this is the first supervisor in this directory.
  }
  if (before === epoch) return
  if (before !== undefined) {
    for (const folder of ['run', 'units']) rmSync(join(directory, folder), { recursive: true, force: true })
  }
  ensureDirectory(join(directory, 'run'), 0o700)
  writeFileSync(path, epoch, { mode: 0o600 })
}

/** Identifies the scope in which PIDs and monotonic times are valid: boot ID, PID namespace and start time of PID 1. */
function processEpoch(): string {
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  return `${bootId} ${readlinkSync('/proc/self/ns/pid')} ${readProcess(1)?.startTicks ?? 0}`
}

export function writeMemory(directory: string, unit: string, memory: UnitMemory): void {
  const folder = runDirectory(directory, unit)
  ensureDirectory(folder, 0o700)
  const path = join(folder, 'state.json')
  // No fsync: the file must survive a crash of this process, not of the machine.
  writeFileAtomicSync(path, JSON.stringify(memory), { mode: 0o600 })
}

export const forgetUnit = (directory: string, unit: string): void =>
  rmSync(runDirectory(directory, unit), { recursive: true, force: true })

/** Reads a unit's saved state. Returns undefined if the file is missing or invalid. */
export function readMemory(directory: string, unit: string): UnitMemory | undefined {
  try {
    return parseMemory(JSON.parse(readFileSync(join(runDirectory(directory, unit), 'state.json'), 'utf8')))
  } catch {
    // Without a readable file, the unit is treated as if it never ran.
    return undefined
  }
}

type Fields = Readonly<Record<string, unknown>>

const isFields = (value: unknown): value is Fields => typeof value === 'object' && value !== null
const numberIn = (value: unknown): number | undefined => (typeof value === 'number' ? value : undefined)
const textIn = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)

function parseMemory(value: unknown): UnitMemory | undefined {
  if (!isFields(value) || !isFields(value['service']) || !isFields(value['timer'])) return undefined
  const service = parseService(value['service'])
  if (service === undefined) return undefined
  const timer = value['timer']
  const timerState = (['dead', 'waiting', 'running', 'elapsed', 'failed'] as const).find(
    (state) => state === timer['subState'],
  )
  const leaders: readonly unknown[] = Array.isArray(value['leaders']) ? value['leaders'] : []
  return {
    service,
    isUp: value['isUp'] === true,
    timer: {
      subState: timerState ?? 'dead',
      activeMs: numberIn(timer['activeMs']) ?? 0,
      lastTriggerMs: numberIn(timer['lastTriggerMs']),
    },
    invocationId: textIn(value['invocationId']),
    leaders: leaders.filter(isIdentity),
    program: textIn(value['program']) ?? '',
    leftInactiveMs: numberIn(value['leftInactiveMs']),
    enteredInactiveMs: numberIn(value['enteredInactiveMs']),
  }
}

const isIdentity = (value: unknown): value is ProcessIdentity =>
  isFields(value) && typeof value['pid'] === 'number' && typeof value['startTicks'] === 'number'

function parseService(value: Fields): ServiceState | undefined {
  const subState = serviceSubStates.find((known) => known === value['subState'])
  const result = serviceResults.find((known) => known === value['result'])
  if (subState === undefined || result === undefined) return undefined
  const since = value['startsSince']
  return {
    subState,
    result,
    mainPid: numberIn(value['mainPid']),
    controlPid: numberIn(value['controlPid']),
    mainCommand: parsePlace(value['mainCommand']),
    controlCommand: parsePlace(value['controlCommand']),
    mainExit: parseExit(value['mainExit']),
    failedCommand: parseFailedCommand(value['failedCommand']),
    deadlineMs: numberIn(value['deadlineMs']),
    upSinceMs: numberIn(value['upSinceMs']),
    stopAsked: value['stopAsked'] === true,
    invocationId: textIn(value['invocationId']),
    startsSince: isFields(since)
      ? { sinceMs: numberIn(since['sinceMs']) ?? 0, count: numberIn(since['count']) ?? 0 }
      : undefined,
    restarts: numberIn(value['restarts']) ?? 0,
  }
}

function parsePlace(value: unknown): CommandPlace | undefined {
  if (!isFields(value)) return undefined
  const key = execKeys.find((known) => known === value['key'])
  return key === undefined ? undefined : { key, index: numberIn(value['index']) ?? 0 }
}

function parseFailedCommand(value: unknown): ServiceState['failedCommand'] {
  if (!isFields(value)) return undefined
  const [place, exit] = [parsePlace(value['place']), parseExit(value['exit'])]
  return place === undefined || exit === undefined ? undefined : { place, exit }
}

function parseExit(value: unknown): ProcessExit | undefined {
  if (!isFields(value)) return undefined
  if (value['kind'] === 'exited') return { kind: 'exited', status: numberIn(value['status']) ?? 0 }
  if (value['kind'] === 'killed') return { kind: 'killed', signal: numberIn(value['signal']) ?? 0 }
  if (value['kind'] === 'unstarted') return { kind: 'unstarted' }
  return value['kind'] === 'unknown' ? { kind: 'unknown' } : undefined
}
