/**
 * The state file of a lab, in its runtime folder. It is written before anything is created, so that the lab can be
 * taken down after a crash at any point. Everything else is derived from the lab's name (see names.ts).
 */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { ensureDirectory } from '@cluster/fs'
import { LabError } from './errors.ts'
import type { LabNames, MachineIdentity } from './names.ts'
import { type StoreProgram, storeKinds } from './store-program.ts'

export type BindMount = { readonly from: string; readonly to: string; readonly writable?: boolean }

/** What runs containers on a machine. */
export type ContainerEngine = 'docker' | 'podman'

export type MachineState = MachineIdentity & {
  readonly binds: readonly BindMount[]
  /** Units that the machine's systemd starts at boot. */
  readonly wants: readonly string[]
  /** What runs containers there, if the lab has any. */
  readonly engine?: ContainerEngine | undefined
  /** The host folder that keeps /etc, /home, /usr and /var across boots. If absent, each boot starts from the clean root. */
  readonly diskFolder?: string | undefined
}

export type LabState = {
  readonly format: 1
  readonly lab: string
  /** The process that owns the lab, if any, such as a demo or a test run. */
  readonly ownerPid?: number | undefined
  /** Whether all machines came up. */
  readonly isComplete?: boolean
  readonly root?: string | undefined
  readonly store: StoreProgram
  readonly machines: readonly MachineState[]
}

/** The lab's state, or undefined when there is no lab of that name. */
export function readState(names: LabNames): LabState | undefined {
  if (!existsSync(names.stateFile)) return undefined
  try {
    const value: unknown = JSON.parse(readFileSync(names.stateFile, 'utf8'))
    if (isLabState(value)) return value
  } catch (cause) {
    throw damaged(names, cause)
  }
  throw damaged(names, undefined)
}

/** Writes the state file atomically. */
export function writeState(names: LabNames, state: LabState): void {
  ensureDirectory(names.runtimeFolder)
  const partial = `${names.stateFile}.new`
  writeFileSync(partial, `${JSON.stringify(state, null, 2)}\n`)
  renameSync(partial, names.stateFile)
}

/** Deletes the lab's runtime folder, including its state file. */
export function removeRuntimeFolder(names: LabNames): void {
  rmSync(names.runtimeFolder, { recursive: true, force: true })
}

const damaged = (names: LabNames, cause: unknown): LabError =>
  new LabError('lab/damaged-state', `${names.stateFile} is not the state of a lab`, {
    hint: 'remove the lab and start it again: npm run lab -- down',
    cause,
  })

const isLabState = (value: unknown): value is LabState =>
  typeof value === 'object' &&
  value !== null &&
  'format' in value &&
  value.format === 1 &&
  'machines' in value &&
  Array.isArray(value.machines) &&
  'store' in value &&
  isStoreProgram(value.store)

const isStoreProgram = (value: unknown): value is StoreProgram =>
  typeof value === 'object' &&
  value !== null &&
  'kind' in value &&
  storeKinds.some((kind) => kind === value.kind) &&
  (value.kind === 'machines' ||
    String(value.kind).startsWith('etcd') ||
    ('file' in value && typeof value.file === 'string'))
