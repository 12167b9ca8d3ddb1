/**
 * The port through which an agent runs units on its machine. Named after what an agent needs:
 * it manages the units it loaded itself and sees no others.
 */

/** What an agent asks systemd to do with a unit. */
export type JobKind = 'start' | 'stop' | 'restart'

/** The last job that this manager queued for a unit, and how it went. */
export type UnitJob = {
  readonly kind: JobKind
  /**
   * `running` until it is over, then systemd's word for its end: `done`, `failed`, `dependency`, `timeout`, `canceled`,
   * `assert`, `invalid`, `unsupported`; `skipped` when a condition of the unit was not met.
   */
  readonly result: string
}

/** How a process of a service ended. */
export type UnitExit = (
  | { readonly kind: 'exited'; readonly status: number }
  | { readonly kind: 'killed'; readonly signal: number; readonly dumpedCore?: boolean }
) & {
  /** Which command it was, when it was not the main process: the third `ExecStartPre=` has index 2. */
  readonly command?: { readonly key: string; readonly index: number } | undefined
}

export type UnitRuntime = {
  /** systemd's LoadState: `loaded`, `not-found`, `bad-setting`, `error`, `masked`. */
  readonly loadState: string
  /** systemd's ActiveState: `active`, `reloading`, `inactive`, `failed`, `activating`, `deactivating`. */
  readonly activeState: string
  /** systemd's SubState, such as `running`, `dead`, `exited`, `waiting`. */
  readonly subState: string
  /** Hash of the text that was loaded (fleet's unit hash, 40 hex digits); undefined when the file cannot be read. */
  readonly hash: string | undefined
  /** systemd's Result of the last run where the unit type has one: `success`, `exit-code`, `signal`, … */
  readonly result?: string | undefined
  /**
   * What is wrong with the unit, in systemd's words: why it does not load, or why its last job failed where no process
   * can tell (a dependency, a unit to trigger that is not there).
   */
  readonly problem?: string | undefined
  /**
   * The machine has a unit of this name from elsewhere: its path. Ours does not count then (`loadState` is `error`,
   * nothing of it runs), and what the other one does is not reported.
   */
  readonly takenBy?: string | undefined
  /** Process ID of a service's main process while it runs. */
  readonly mainPid?: number | undefined
  /** systemd's InvocationID, 32 hex digits: a new one for every start, absent for a unit that never ran. */
  readonly invocationId?: string | undefined
  /** Absent: nothing was asked of the unit through this manager, and no job was queued when it was opened. */
  readonly job?: UnitJob | undefined
  /**
   * How the main process of the last run ended, or the command that failed before or after it; absent while the unit
   * runs, and for units without processes.
   */
  readonly exit?: UnitExit | undefined
  /**
   * The last run was ended from outside: systemd was asked for a stop, by fleet, a person, a unit that it needs or a
   * shutdown, so that its main process ended after the unit had left `active`; or the process was killed by a signal
   * that asks to end (SIGTERM, SIGINT, SIGHUP). Absent: it runs, never ran, or ended by itself.
   */
  readonly wasStopped?: true | undefined
  /** The condition or assertion that kept the unit from starting, as written: `ConditionPathExists=/srv/data`. */
  readonly unmetCondition?: string | undefined
  /** Present if its file says `AtMostOne=true`: it runs only while it has a permit. */
  readonly atMostOne?:
    | {
        /** The time that it asks for between `stopAtMs` and `killAtMs`. */
        readonly graceMs: number
        /** Its last run was ended, or its last start refused, because it had no permit. */
        readonly wasInterrupted: boolean
      }
    | undefined
}

/** Until when a unit with `AtMostOne=true` may run, on the monotonic clock that the manager was given. */
export type FencingDeadline = {
  /** From then on it is stopped, and nobody can start it. */
  readonly stopAtMs: number
  /** What is left of it then is killed. */
  readonly killAtMs: number
}

/** A unit file as it is written to the machine. With an [Install] section it is enabled at load, as fleet does. */
export type LoadableUnit = {
  /** The text systemd reads. */
  readonly text: string
  /** fleet's unit hash of it. */
  readonly hash: string
}

export interface UnitManager extends AsyncDisposable {
  /**
   * Every unit this manager loaded, also in earlier lives of the process, with what systemd says of it now.
   * A file that is not a unit is left out and reported through the logger, never a failure of the whole list.
   *
   * @throws SystemdError `systemd/unavailable`, `systemd/timeout`, `systemd/directory`
   */
  list(): Promise<ReadonlyMap<string, UnitRuntime>>
  /**
   * Writes the file atomically and links it (runtime). Needs `reload()` before `start()`. Over a loaded unit it replaces
   * text and enablement; what runs goes on, until `restart()` runs the new text. Fails whole: a file that systemd refuses
   * is removed again, and the text before it is back.
   *
   * @throws SystemdError `systemd/name-taken` when the machine has a unit of that name, `systemd/invalid-name`,
   *   `systemd/refused`, `systemd/directory`, `systemd/unavailable`
   */
  load(name: string, unit: LoadableUnit): Promise<void>
  /**
   * Stops the unit, waits until it has ended (bounded), then removes link and file. Not there: nothing happens. A unit
   * of the machine that has the same name goes on.
   *
   * @throws SystemdError `systemd/timeout` when it is still stopping at the deadline, `systemd/refused` when systemd
   *   cannot stop it (a mount that is in use, `RefuseManualStop=`): link and file stay, so that the rest of the stop
   *   finds its definition; call again later
   */
  unload(name: string): Promise<void>
  /** Makes systemd read the files again (daemon-reload). */
  reload(): Promise<void>
  /**
   * Asks for a start; returns once systemd has taken the job, not once it is done: `job` of the unit says how it went.
   * Running already: nothing happens.
   *
   * @throws SystemdError `systemd/refused` for a unit that was not loaded or that systemd will not start
   */
  start(name: string): Promise<void>
  /**
   * Asks for a restart as `systemctl restart` does: what requires the unit is restarted with it, and a unit that does
   * not run is started. Returns once systemd has taken the job.
   *
   * @throws SystemdError `systemd/refused` as `start`
   */
  restart(name: string): Promise<void>
  /**
   * Asks for a stop; returns once systemd has taken the job. Not running, or not loaded: nothing happens.
   *
   * @throws SystemdError `systemd/refused` for a unit with `RefuseManualStop=`
   */
  stop(name: string): Promise<void>
  /**
   * Lets a unit with `AtMostOne=true` run for a while, in place of its last permit. The machine ends the unit in time, even
   * if the caller is dead by then. For any other unit nothing happens.
   *
   * @throws SystemdError `systemd/directory`, `systemd/unavailable`
   */
  setFencingDeadline(name: string, deadline: FencingDeadline): Promise<void>
  /**
   * What the unit's own processes said last in one run, oldest first: at most 3 lines of 200 characters, without control
   * characters. Empty when they said nothing, or when nobody knows any more.
   *
   * @param invocationId of the run, as `list` gave it
   * @throws SystemdError `systemd/journal`
   */
  lastLines(name: string, invocationId: string): Promise<readonly string[]>
  /**
   * Names to look at again, not states; coalesced. Also yields after a reconnection to systemd.
   * Ends (returns) when the signal fires or the manager is closed.
   */
  changes(signal?: AbortSignal): AsyncIterable<ReadonlySet<string>>
}
