/**
 * The unit state that a new supervisor needs if the old one was killed: one JSON file per unit, replaced atomically.
 * Files from another boot or another container are ignored.
 */

import { lstatSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import { readTextOrEmpty, tryParseJson } from './best-effort.ts'
import { processCredentialsDirectory, processSecretSetsDirectory } from './secret-sets.ts'
import { readProcess } from './service/process-table.ts'
import { initialServiceState, serviceStateSchema } from './service/service-state.ts'

const savedStateSchema = v.object({
  service: serviceStateSchema,
  /** Whether a target or slice is active. */
  isUp: v.boolean(),
  timer: v.object({
    subState: v.picklist(['dead', 'waiting', 'running', 'elapsed', 'failed']),
    activeMs: v.number(),
    lastTriggerMs: v.optional(v.number()),
    /** `OnCalendar=` counts from this time, in milliseconds since the Unix epoch. It outlasts a stop. */
    stampMs: v.optional(v.number()),
  }),
  /** The invocation ID of a timer, target or slice. A service's is in the `service` field. */
  invocationId: v.optional(v.string()),
  leaders: v.pipe(v.array(v.object({ pid: v.number(), startTicks: v.number() })), v.readonly()),
  /** The name of the last spawned executable, which labels the unit's log lines unless `SyslogIdentifier=` is set. */
  program: v.string(),
  /** Monotonic times at which the unit last began to start, and last ended. */
  leftInactiveMs: v.optional(v.number()),
  enteredInactiveMs: v.optional(v.number()),
})

export type SavedUnitState = Readonly<v.InferOutput<typeof savedStateSchema>>

/** The state of a unit that never ran. */
export const initialSavedState: SavedUnitState = {
  service: initialServiceState,
  isUp: false,
  timer: { subState: 'dead', activeMs: 0 },
  leaders: [],
  program: '',
}

/** The directory with a unit's state file and output pipe. */
export const unitRuntimeDirectory = (directory: string, unit: string): string => join(directory, 'run', unit)

/** Deletes all units and their state after a reboot or in a new container, just as systemd loses `/run`. */
export function clearUnitsIfRebooted(directory: string): void {
  const path = join(directory, 'epoch')
  const epoch = processEpoch()
  // The file names the boot and PID namespace of the previous supervisor. It is missing in a new directory.
  const before = tryOrUndefined(() => readFileSync(path, 'utf8'))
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

export function writeSavedState(directory: string, unit: string, memory: SavedUnitState): void {
  const folder = unitRuntimeDirectory(directory, unit)
  ensureDirectory(folder, 0o700)
  const path = join(folder, 'state.json')
  // No fsync: the file must survive a crash of this process, not of the machine.
  writeFileAtomicSync(path, JSON.stringify(memory), { mode: 0o600 })
}

/** Removes a unit's state file, output pipe and credentials. */
export function removeUnitRuntimeDirectory(directory: string, unit: string): void {
  rmSync(unitRuntimeDirectory(directory, unit), { recursive: true, force: true })
  removeVolatile(processCredentialsDirectory(directory), unit)
}

/** Removes all secrets and credentials of a manager whose units have stopped. */
export function removeSecrets(directory: string): void {
  removeVolatile(processCredentialsDirectory(directory))
  removeVolatile(processSecretSetsDirectory(directory))
}

/** Another user may have created `root`, even as a link. */
function removeVolatile(root: string, name = ''): void {
  if (lstatSync(root, { throwIfNoEntry: false })?.uid !== process.getuid?.()) return
  rmSync(join(root, name), { recursive: true, force: true })
}

/** Reads a unit's saved state. Returns undefined if the file is missing or invalid. */
export const readSavedState = (directory: string, unit: string): SavedUnitState | undefined =>
  tryParseJson(savedStateSchema, readTextOrEmpty(join(unitRuntimeDirectory(directory, unit), 'state.json')))
