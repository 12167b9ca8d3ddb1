/**
 * The unit state that a new supervisor needs if the old one was killed: one JSON file per unit, replaced atomically.
 * Files from another boot or another container are ignored.
 */

import { readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { execKeys } from '@cluster/unit-manager'
import * as v from 'valibot'
import { type ProcessIdentity, readProcess } from './service/process-table.ts'
import { initialServiceState, type ServiceState, serviceResults, serviceSubStates } from './service/service-machine.ts'

export type TimerState = {
  readonly subState: 'dead' | 'waiting' | 'running' | 'elapsed' | 'failed'
  readonly activeMs: number
  readonly lastTriggerMs: number | undefined
}

export type SavedState = {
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
export const initialSavedState: SavedState = {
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
export function resetAfterReboot(directory: string): void {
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

export function writeSavedState(directory: string, unit: string, memory: SavedState): void {
  const folder = runDirectory(directory, unit)
  ensureDirectory(folder, 0o700)
  const path = join(folder, 'state.json')
  // No fsync: the file must survive a crash of this process, not of the machine.
  writeFileAtomicSync(path, JSON.stringify(memory), { mode: 0o600 })
}

export const removeRunDirectory = (directory: string, unit: string): void =>
  rmSync(runDirectory(directory, unit), { recursive: true, force: true })

/** Reads a unit's saved state. Returns undefined if the file is missing or invalid. */
export function readSavedState(directory: string, unit: string): SavedState | undefined {
  try {
    return parseSavedState(JSON.parse(readFileSync(join(runDirectory(directory, unit), 'state.json'), 'utf8')))
  } catch {
    // Without a readable file, the unit is treated as if it never ran.
    return undefined
  }
}

const optionalNumber = v.optional(v.number())
const commandSchema = v.object({ key: v.picklist(execKeys), index: v.number() })
const exitSchema = v.variant('kind', [
  v.object({ kind: v.literal('exited'), status: v.number() }),
  // Node has no number for a real-time signal.
  v.object({ kind: v.literal('killed'), signal: v.optional(v.number(), 0) }),
  v.object({ kind: v.literal('unstarted') }),
  v.object({ kind: v.literal('unknown') }),
])

const savedStateSchema = v.object({
  service: v.object({
    subState: v.picklist(serviceSubStates),
    result: v.picklist(serviceResults),
    mainPid: optionalNumber,
    controlPid: optionalNumber,
    mainCommand: v.optional(commandSchema),
    controlCommand: v.optional(commandSchema),
    mainExit: v.optional(exitSchema),
    failedCommand: v.optional(v.object({ place: commandSchema, exit: exitSchema })),
    deadlineMs: optionalNumber,
    upSinceMs: optionalNumber,
    stopAsked: v.boolean(),
    invocationId: v.optional(v.string()),
    startsSince: v.optional(v.object({ sinceMs: v.number(), count: v.number() })),
    restarts: v.number(),
  }),
  isUp: v.boolean(),
  timer: v.object({
    subState: v.picklist(['dead', 'waiting', 'running', 'elapsed', 'failed']),
    activeMs: v.number(),
    lastTriggerMs: optionalNumber,
  }),
  invocationId: v.optional(v.string()),
  leaders: v.array(v.object({ pid: v.number(), startTicks: v.number() })),
  program: v.string(),
  leftInactiveMs: optionalNumber,
  enteredInactiveMs: optionalNumber,
})

function parseSavedState(value: unknown): SavedState {
  const { service, timer, ...rest } = v.parse(savedStateSchema, value)
  // JSON omits undefined fields; the defaults put them back.
  return {
    ...initialSavedState,
    ...rest,
    service: { ...initialServiceState, ...service },
    timer: { ...initialSavedState.timer, ...timer },
  }
}
