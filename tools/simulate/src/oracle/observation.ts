/** All that the oracle may see: the simulated machines, and the commands with their output. It has no store. */
import type { Session } from '@cluster/cluster-view'
import type { FakeSnapshot, FakeSystemd, TestMachine } from '@cluster/testing/internal'
import type { MachineFault, Outage, Settings } from '../operator/script.ts'
import { readSetting, stemOf } from '../operator/unit-files.ts'
import type { Failure, PromiseName } from './promises.ts'

/** The flags of the simulated program. The README explains them. */
export type WorkloadFlags = Readonly<
  Partial<Record<'version' | 'start' | 'stop' | 'crash' | 'hang' | 'replay' | 'work' | 'status' | 'manual', number>>
>

/** A state directory or a volume on one machine. `written` is the content that a process has last given it. */
export type DataDirectory = {
  readonly name: string
  readonly place: string
  written: string
  /** Since when it has had files, and when a fault has last deleted them. */
  filledMs?: number | undefined
  emptiedMs?: number
}

export type ProcessEvent = 'start' | 'ready' | 'stop' | 'end'

/** One run of the simulated program. */
export type Process = {
  readonly unit: string
  readonly machine: string
  /** The unit file that it was started from. */
  readonly text: string
  readonly flags: WorkloadFlags
  readonly data: DataDirectory | undefined
  /** The content of its data at its start, and after its last write. */
  readonly found: string
  written?: string
  readonly isJob: boolean
  /** It will crash, fail or never listen, through no fault of the cluster. */
  readonly isFaulty: boolean
  isReplaying: boolean
  readonly startMs: number
  readyMs?: number
  /** When its stop job began, and when it got SIGTERM, after `DrainSec=`. */
  stopMs?: number
  terminatedMs?: number
  /** Its backup has stopped it. */
  isPaused?: boolean
  endMs?: number
  /** Absent if it was killed. */
  status?: number
}

export type ObservedMachine = {
  readonly name: string
  readonly id: string
  readonly address: string
  readonly systemd: Pick<FakeSystemd, 'runtimeOf' | 'textOf' | 'crash'>
  readonly files: TestMachine['files']
  readonly verified: TestMachine['backups']['verified']
  readonly zoneText: () => string | undefined
  readonly isCut: boolean
  readonly outage: Outage | undefined
  /** When its systemd was last frozen. `toMs` is infinite while it is. */
  readonly hang: { readonly fromMs: number; readonly toMs: number } | undefined
  /** When it last had no fleetd that could use the store in time, or no systemd that answered. */
  readonly disconnectedMs: number
  /** When the machine last had a fleetd that could use the store. */
  readonly connectedMs: number
  /** When it last was down, cut off, starved, or without fleetd or systemd. An outage of the whole store does not count. */
  readonly unreachableMs: number
  /** When it last was off or cut off, so that its address gave no answer. */
  readonly offlineMs: number
}

/** A command that the operator has typed. The last three fields are absent while it runs. */
export type Command = {
  /** `drain`, `machine label` */
  readonly name: string
  readonly argv: readonly string[]
  readonly origin: 'script' | 'remedy' | 'prediction'
  /** The operator's files at that time. */
  readonly files: ReadonlyMap<string, Settings>
  readonly startMs: number
  readonly endMs?: number
  readonly exit?: number
  readonly output?: string
}

export type Observation = {
  readonly nowMs: () => number
  readonly machines: readonly ObservedMachine[]
  /** All that have ever started, oldest first. */
  readonly processes: readonly Process[]
  readonly commands: readonly Command[]
  /** The repository of the backups, oldest first. */
  readonly snapshots: readonly FakeSnapshot[]
  readonly hasQuorum: () => boolean
  /** The cluster must know a fact after this time: an expiry, a new leader and three failed health checks. */
  readonly detectionMs: number
  /** The folders in which the unit has ever had a file. */
  readonly foldersOf: (unit: string) => readonly string[]
  /** Runs a command of fleetctl that changes nothing. */
  readonly query: (argv: readonly string[]) => Promise<{ readonly exit: number; readonly stdout: string }>
  readonly openConsole: () => Session
  readonly failures: readonly Failure[]
  readonly report: (promise: PromiseName, cause: string, detail: string) => void
}

/** For the checks that act. Virtual time passes only in these calls, and they must not overlap. */
export type Operator = Observation & {
  readonly wait: <Value>(work: Promise<Value>) => Promise<Value>
  readonly sleep: (ms: number) => Promise<void>
  readonly type: (argv: readonly string[], origin: Command['origin'], stdin?: string) => Promise<Command>
  readonly inject: (fault: MachineFault, machines: readonly string[]) => Promise<void>
}

export const isHanging = ({ hang }: Pick<ObservedMachine, 'hang'>): boolean => hang?.toMs === Infinity

/** Whether a machine was being drained at this time, because its systemd had hung for a minute. */
export const wasDrainingAt = ({ machines, detectionMs }: Observation, atMs: number): boolean =>
  machines.some(({ hang }) => hang !== undefined && hang.fromMs + 60_000 <= atMs && atMs <= hang.toMs + detectionMs)

export const isListening = ({ readyMs, terminatedMs, endMs }: Process): boolean =>
  readyMs !== undefined && terminatedMs === undefined && endMs === undefined

/** It listens, and is not being stopped. */
export const isServing = (process: Process): boolean => isListening(process) && process.stopMs === undefined

export const lastChangeMs = ({ startMs, readyMs = 0, stopMs = 0, endMs = 0 }: Process): number =>
  Math.max(startMs, readyMs, stopMs, endMs)

export const isGlobal = (text: string): boolean => readSetting(text, 'Global') === 'true'

export const readyTimeoutMs = ({ text }: Process): number => 1000 * Number(readSetting(text, 'ReadyTimeoutSec') ?? 120)

/** Whether the machine has been in the cluster for so long that the cluster must know its state. */
export const isConnected = ({ nowMs, detectionMs }: Observation, machine: ObservedMachine | undefined): boolean =>
  machine !== undefined && machine.outage === undefined && nowMs() - machine.disconnectedMs > detectionMs

/** Whether any machine was out of the cluster at this time, shortly before, or since. */
export const hasFaultSince = ({ machines, detectionMs }: Observation, sinceMs: number): boolean =>
  machines.some(({ disconnectedMs, outage }) => outage !== undefined || disconnectedMs >= sinceMs - detectionMs)

/** By its name or its ID. */
export const findMachine = ({ machines }: Observation, key: string | null | undefined): ObservedMachine | undefined =>
  machines.find(({ name, id }) => key === name || key === id)

/** Whether a condition has skipped the unit on a machine. */
export const isSkipped = ({ machines }: Observation, unit: string): boolean =>
  machines.some(({ systemd }) => systemd.runtimeOf(unit)?.unmetCondition !== undefined)

/** The commands of these names that have run at this time or since, oldest first. */
export const commandsSince = (
  { commands }: Observation,
  sinceMs: number,
  ...names: readonly string[]
): readonly Command[] => commands.filter(({ name, endMs = Infinity }) => endMs >= sinceMs && names.includes(name))

export const ranAlone = ({ commands }: Observation, command: Command): boolean =>
  commands.every((other) => other === command || (other.endMs ?? Infinity) <= command.startMs)

export const namesExactly = ({ argv }: Command, unit: string): boolean =>
  argv.includes(unit) || argv.includes(unit.replace('.service', ''))

/** Whether the command names the unit, another instance of it, its template or its file, also by a pattern. */
export const namesUnit = ({ argv }: Command, unit: string): boolean =>
  argv
    .slice(1)
    .some((word) => (word.endsWith('*') ? unit.startsWith(word.slice(0, -1)) : stemOf(word) === stemOf(unit)))

/** Whether the command names the unit or its folder. */
export const coversUnit = ({ foldersOf }: Observation, command: Command, unit: string): boolean =>
  namesUnit(command, unit) ||
  foldersOf(unit).some((folder) => command.argv.includes(folder) || command.argv.includes(`${folder}password`))

/** Whether the command names the unit's folder, or any unit in it, which may be a companion. */
export const isInFolderOf = ({ foldersOf }: Observation, { argv }: Pick<Command, 'argv'>, unit: string): boolean =>
  argv
    .flatMap((word) => [
      ...foldersOf(word.replace('-volume', '')),
      word.replace(/-(data-home|default-network)\.service/, '/'),
    ])
    .some((folder) => foldersOf(unit).includes(folder))

/** Whether the command covers the unit, or one to which its text ties it. */
export const affects = (observation: Observation, command: Command, { unit, text }: Process): boolean =>
  [unit, ...(text.match(/(?<=^(?:BindsTo|Requires|MachineOf)=).*/gm) ?? [])].some(
    (name) => coversUnit(observation, command, name) || namesUnit(command, name.replace('-volume', '')),
  )
