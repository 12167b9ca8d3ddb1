/** What commands are given: streams, time, files, programs, the daemon. `main.ts` gives the real ones, tests their own. */
import type { Io } from '@cluster/cli'
import type { FleetClient } from '@cluster/fleet-api'
import type { UnitFileReader } from '@cluster/fleet-ops'
import type { Clock } from '@cluster/prelude'
import type { ProcessJournalQuery } from '@cluster/supervisor'
import type { HostUnit, JournalEntry } from '@cluster/unit-manager'
import type { Settings } from './global-flags.ts'

/** The computer that fleetctl runs on. */
export type Host = {
  /** Text of /etc/machine-id; `undefined` when there is none. */
  readonly machineId: () => Promise<string | undefined>
  /** Home folder of the person. */
  readonly homeFolder: string
  /** Whether stdin and stdout are both a terminal. */
  readonly hasTerminal: () => Promise<boolean>
  /** Units of this computer's systemd by name; without names, all services that run. @throws SystemdError */
  readonly readHostUnits: (names: readonly string[]) => Promise<readonly HostUnit[]>
  /** Puts fleetd's file in the place of the unit's own, while it runs. @throws SystemdError */
  readonly takeOver: (unit: HostUnit, text: string, directory: string) => Promise<void>
  /** Makes the folder that a file is to be in, if it can be made; nobody else may look into it. */
  readonly makeFolderFor: (path: string) => Promise<void>
  /** Standard input to a socket of this computer, and its words to standard output, until one of them ends. */
  readonly forward: (path: string, signal: AbortSignal) => Promise<void>
  /** Of folders of process managers, each machine's ID with its folder. What is none, or is not ours to read, is left out. */
  readonly processMachines: (folders: readonly string[]) => Promise<ReadonlyMap<string, string>>
  /** What a unit of a process manager is called, with specifiers filled in; `undefined` when that cannot be read. */
  readonly describeProcess: (folder: string, unit: string) => Promise<string | undefined>
  /** The log that a process manager keeps of a unit. @throws SystemdError `systemd/journal` */
  readonly readProcessLog: (query: ProcessJournalQuery) => AsyncIterable<JournalEntry>
}

/**
 * Runs a program with our own stdin, stdout and stderr and gives its exit code; `undefined` when there is no such
 * program on this computer. Ended by the signal.
 */
export type RunProgram = (argv: readonly [string, ...string[]], signal: AbortSignal) => Promise<number | undefined>

export type Context = {
  readonly io: Io
  /** Values of the global flags. */
  readonly settings: Settings
  readonly clock: Clock
  readonly files: UnitFileReader
  readonly host: Host
  readonly runProgram: RunProgram
  /**
   * Asks the person on stderr and gives the line that comes on stdin; `''` when there is none.
   *
   * @throws the interruption, when the person interrupts instead
   */
  readonly ask: (question: string) => Promise<string>
  /** The same, and a terminal does not show what is typed. */
  readonly askPassword: (question: string) => Promise<string>
  /** Fires when the person interrupts. */
  readonly signal: AbortSignal
  /** @throws FleetApiError, SettingsError for settings that no client can be made of */
  readonly openFleet: (context: Context) => Promise<FleetClient & AsyncDisposable>
}

/** The context of a command that talks to the daemon. */
export type FleetContext = Context & { readonly fleet: FleetClient }
