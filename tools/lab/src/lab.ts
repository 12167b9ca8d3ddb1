/** Creates, controls and removes a whole lab: its network, its store and its machines. */
import { existsSync, readdirSync, rmdirSync } from 'node:fs'
import { dirname } from 'node:path'
import {
  type CgroupHost,
  freezeGroup,
  groupFolders,
  hostCgroups,
  isFrozen,
  killGroup,
  processesOf,
  removeGroup,
  thawGroup,
} from './cgroups.ts'
import type { CommandResult } from './command.ts'
import { startRegistry } from './containers/start-registry.ts'
import { LabError } from './errors.ts'
import {
  bootMachine,
  cutPower,
  type ExecOptions,
  execInMachine,
  findInitPid,
  machineGroup,
  powerOff,
  removeNspawnTraces,
  requireInitPid,
} from './machine.ts'
import { unmountBelow } from './mounts.ts'
import { type LabNames, type MachineIdentity, nspawnName } from './names.ts'
import {
  createNetwork,
  cutLink,
  cutStoreLink,
  isLinked,
  isStoreLinked,
  removeLink,
  removeNetwork,
  restoreLink,
  restoreStoreLink,
} from './network.ts'
import type { Progress } from './progress.ts'
import { type LabState, type MachineState, readState, removeRuntimeFolder, writeState } from './state.ts'
import {
  fillStoreDisk,
  freeStoreDisk,
  freezeStore,
  killStore,
  removeStoreData,
  removeStoreDisk,
  slowStore,
  startStore,
  stopStore,
  storeCondition,
  storeKeys,
  thawStore,
} from './store.ts'
import type { StoreKeys } from './store-keys.ts'
import type { StoreKind, StoreProgram } from './store-program.ts'

export type MachineCondition = 'up' | 'frozen' | 'cut off' | 'down'

export type LabStatus = {
  readonly lab: string
  readonly store: MachineCondition
  readonly storeProgram: StoreKind
  readonly machines: readonly (MachineIdentity & { readonly condition: MachineCondition })[]
}

/** A lab that is up. All methods take a machine's name (`m1`) and throw LabError. */
export type Lab = {
  readonly names: LabNames
  readonly machines: readonly MachineIdentity[]
  /** Access to the keys in the store. */
  readonly keys: StoreKeys
  /** Runs a command on the machine and returns its output, whatever its exit code. */
  readonly exec: (machine: string, command: readonly string[], options?: ExecOptions) => Promise<CommandResult>
  /** Runs a command inside that must succeed, and gives its stdout. */
  readonly run: (machine: string, command: readonly string[], options?: ExecOptions) => Promise<string>
  /** Translates a path inside a running machine to a path on the host. */
  readonly pathInto: (machine: string, path: string) => string
  /** Cuts the machine's power, and returns the time in monotonic milliseconds. */
  readonly kill: (machine: string) => Promise<number>
  /** Boots a machine that is down, with its previous identity and bind mounts. */
  readonly boot: (machine: string) => Promise<void>
  /** Shuts the machine down gracefully and boots it again. Only bind-mounted folders keep their content. */
  readonly reboot: (machine: string) => Promise<void>
  readonly freeze: (machine: string) => Promise<void>
  readonly thaw: (machine: string) => Promise<void>
  /** Silently disconnects the machine from the network. */
  readonly cut: (machine: string) => Promise<void>
  readonly restore: (machine: string) => Promise<void>
  readonly freezeStore: () => Promise<void>
  readonly thawStore: () => Promise<void>
  readonly killStore: () => Promise<void>
  readonly startStore: () => Promise<void>
  /** Kills the store, and restarts it with an empty data directory. */
  readonly wipeStore: () => Promise<void>
  /** Stops the store gracefully. */
  readonly stopStore: () => Promise<void>
  /** Silently disconnects the store from the machines' network. */
  readonly cutStore: () => Promise<void>
  readonly restoreStore: () => Promise<void>
  /** Freezes the store 90% of the time, until the signal fires. Resolves when the store runs normally again. */
  readonly slowStore: (signal: AbortSignal) => Promise<void>
  readonly fillStoreDisk: () => Promise<void>
  readonly freeStoreDisk: () => Promise<void>
  readonly status: () => Promise<LabStatus>
}

export type LabPlan = {
  readonly root: string
  readonly store: StoreProgram
  readonly machines: readonly MachineState[]
  readonly ownerPid?: number | undefined
  /** The program that serves images to machines with containers. */
  readonly registry?: string | undefined
  /** Lines of a shell script that shapes the lab's network before the machines boot. */
  readonly router?: readonly string[]
}

/**
 * Creates a lab: the network, the store, then all machines in parallel. After a failure, the caller must call
 * `takeDown`.
 */
export async function bringUp(names: LabNames, plan: LabPlan, progress: Progress, signal?: AbortSignal): Promise<Lab> {
  const host = hostCgroups()
  // Write the state file before creating anything, so that `takeDown` can clean up after a crash at any later point.
  writeState(names, { format: 1, lab: names.lab, ...plan })
  const startMs = performance.now()
  progress.step('network …')
  await createNetwork(names, plan.router)
  signal?.throwIfAborted()
  progress.step('store …')
  await startStore(host, names, plan.store)
  progress.done(`store: ${plan.store.kind}, answers after ${seconds(startMs)}`)
  signal?.throwIfAborted()
  if (plan.registry !== undefined) {
    progress.step('images …')
    await startRegistry(host, names, plan.registry, plan.root)
  }
  const bootMs = performance.now()
  let booted = 0
  await Promise.all(
    plan.machines.map(async (machine) => {
      await bootMachine(host, names, plan.root, machine)
      booted += 1
      progress.step(`machines: ${booted} of ${plan.machines.length} booted`)
    }),
  )
  progress.done(`machines: ${plan.machines.length} booted in ${seconds(bootMs)}`)
  signal?.throwIfAborted()
  writeState(names, { format: 1, lab: names.lab, isComplete: true, ...plan })
  return openLab(names)
}

/**
 * Opens the running lab of that name.
 *
 * @throws LabError `lab/not-up`
 */
export function openLab(names: LabNames): Lab {
  const state = readState(names)
  if (state === undefined) {
    throw new LabError('lab/not-up', `there is no lab named "${names.lab}"`, {
      hint: 'start one with three machines: npm run lab -- 3',
    })
  }
  const host = hostCgroups()
  const { root } = state
  const known = (name: string): MachineState => {
    const machine = state.machines.find((candidate) => candidate.name === name)
    if (machine !== undefined) return machine
    throw new LabError('lab/unknown-machine', `the lab has no machine "${name}"`, {
      hint: `choose one of ${state.machines.map((candidate) => candidate.name).join(', ')}`,
    })
  }
  const boot = async (name: string): Promise<void> => {
    const machine = known(name)
    if (root === undefined) throw new LabError('lab/damaged-state', 'the lab does not know its root file system')
    if (findInitPid(host, names, name) !== undefined) {
      throw new LabError('lab/already-up', `${name} is already up`, { hint: `check with: npm run lab -- status` })
    }
    await killGroup(host, machineGroup(names, name))
    await removeGroup(host, machineGroup(names, name))
    await removeLink(names, name)
    await bootMachine(host, names, root, machine)
  }
  const exec: Lab['exec'] = async (machine, command, options) =>
    execInMachine(host, names, known(machine).name, command, options)

  return {
    names,
    machines: state.machines,
    keys: storeKeys(names, state.store),
    exec,
    async run(machine, command, options) {
      const result = await exec(machine, command, options)
      if (result.code === 0) return result.stdout
      throw new LabError(
        'lab/command-failed',
        `${command.join(' ')} on ${machine} ended with code ${result.code}: ${(result.stderr || result.stdout).trim()}`,
      )
    },
    pathInto: (machine, path) => `/proc/${requireInitPid(host, names, known(machine).name)}/root${path}`,
    kill: async (machine) => cutPower(host, names, known(machine).name),
    boot,
    async reboot(machine) {
      await powerOff(host, names, known(machine).name)
      await boot(machine)
    },
    async freeze(machine) {
      requireInitPid(host, names, known(machine).name)
      await freezeGroup(host, machineGroup(names, machine))
    },
    thaw: async (machine) => thawGroup(host, machineGroup(names, known(machine).name)),
    cut: async (machine) => cutLink(names, known(machine).name),
    restore: async (machine) => restoreLink(names, known(machine).name),
    freezeStore: () => freezeStore(host, names),
    thawStore: () => thawStore(host, names),
    killStore: () => killStore(host, names),
    startStore: () => startStore(host, names, state.store),
    wipeStore: async () => {
      await killStore(host, names)
      removeStoreData(names)
      await startStore(host, names, state.store)
    },
    stopStore: () => stopStore(host, names),
    cutStore: () => cutStoreLink(names),
    restoreStore: () => restoreStoreLink(names),
    slowStore: (signal) => slowStore(host, names, signal),
    fillStoreDisk: () => fillStoreDisk(names),
    freeStoreDisk: async () => freeStoreDisk(names),
    status: () => statusOf(host, names, state),
  }
}

/** The current condition of the store and of each machine. */
async function statusOf(host: CgroupHost, names: LabNames, state: LabState): Promise<LabStatus> {
  const condition = async (machine: string): Promise<MachineCondition> => {
    if (findInitPid(host, names, machine) === undefined) return 'down'
    if (isFrozen(host, machineGroup(names, machine))) return 'frozen'
    return (await isLinked(names, machine)) ? 'up' : 'cut off'
  }
  const store = storeCondition(host, names)
  return {
    lab: state.lab,
    store: store === 'up' && !(await isStoreLinked(names)) ? 'cut off' : store,
    storeProgram: state.store.kind,
    machines: await Promise.all(
      state.machines.map(async (machine) => ({
        name: machine.name,
        machineId: machine.machineId,
        hostname: machine.hostname,
        address: machine.address,
        metadata: machine.metadata,
        condition: await condition(machine.name),
      })),
    ),
  }
}

/**
 * Removes a lab with everything it made: processes, mounts, links, folders. Needs only the name, so it works after a
 * crash at any point, and is idempotent.
 *
 * @returns whether there was anything to remove
 */
export async function takeDown(names: LabNames, progress: Progress): Promise<boolean> {
  const host = hostCgroups()
  const isThere =
    existsSync(names.runtimeFolder) || groupFolders(host, names.cgroup).some((folder) => existsSync(folder))
  if (!isThere) return false
  progress.step('stopping machines and store …')
  const machines = groupFolders(host, names.cgroup)
    .flatMap((folder) => (existsSync(folder) ? readdirSync(folder, { withFileTypes: true }) : []))
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name)
  // Thaw each child cgroup separately: thawing the parent does not thaw a child that was frozen directly.
  for (const part of new Set(machines)) await thawGroup(host, `${names.cgroup}/${part}`)
  const left = processesOf(host, names.cgroup).length
  await killGroup(host, names.cgroup)
  await removeGroup(host, names.cgroup)
  for (const machine of new Set(machines)) removeNspawnTraces(nspawnName(names, machine))
  await removeNetwork(names)
  await removeStoreDisk(names)
  await unmountBelow(names.runtimeFolder)
  removeRuntimeFolder(names)
  removeIfEmpty(dirname(names.runtimeFolder))
  progress.done(`lab "${names.lab}" removed (${left} processes stopped)`)
  return true
}

/** The PID of the running process that owns the lab, such as a demo or a test run; undefined if there is none. */
export function labOwnerPid(names: LabNames): number | undefined {
  const owner = existsSync(names.stateFile) ? readState(names)?.ownerPid : undefined
  return owner !== undefined && existsSync(`/proc/${owner}`) ? owner : undefined
}

/** Whether a complete lab without an owner process is running: left by `lab up` on purpose, not by a crash. */
export function isUp(names: LabNames): boolean {
  const state = existsSync(names.stateFile) ? readState(names) : undefined
  return state !== undefined && state.ownerPid === undefined && state.isComplete === true
}

const seconds = (sinceMs: number): string => `${((performance.now() - sinceMs) / 1000).toFixed(1)} s`

function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder)
  } catch {
    // The folder still holds another lab.
  }
}
