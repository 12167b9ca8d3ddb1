/** The simulated program: a server, a database or a job, depending on its flags and its unit. */

import { type Clock, getOrCreate } from '@cluster/prelude'
import type { FakeProcess, FakeProcessRequest } from '@cluster/testing/internal'
import type { DataDirectory, Process, ProcessEvent, WorkloadFlags } from '../oracle/observation.ts'
import { parseSettings } from './script.ts'
import { programPath, readSetting } from './unit-files.ts'

export type WorkloadHost = {
  readonly clock: Clock
  readonly machine: string
  /** The machine's data directories and volumes, and what is in each, by the name of its place. */
  readonly directories: Map<string, DataDirectory>
  readonly disk: Map<string, string>
  readonly modifiedAtMs: Map<string, number>
  /** The units that a backup keeps stopped now. */
  readonly paused: ReadonlySet<string>
  /** As in the step `spoil`. */
  readonly defect: () => string | undefined
  /** The values of the secrets that a unit with this text gets. */
  readonly secretsOf: (text: string) => readonly string[]
  readonly onEvent: (event: ProcessEvent, process: Process) => void
}

/** Starts the workload, also inside `podman run`. Gives `undefined` for any other program. */
export function spawnWorkload(
  host: WorkloadHost,
  { unit, argv, text, exit }: FakeProcessRequest,
): FakeProcess | undefined {
  if (!argv.includes(programPath)) return undefined
  const { clock, machine, directories, disk, onEvent } = host
  const words = argv.slice(argv.indexOf(programPath) + 1).map((word) => word.slice('--'.length))
  const flags: WorkloadFlags = Object.fromEntries(
    Object.entries(parseSettings(words)).map(([key, value]) => [key, Number(value)]),
  )
  // The fake systemd leaves variables as they are written.
  const environment = parseSettings([readSetting(text, 'Environment') ?? ''])
  const mount = argv.find((word) => word.endsWith(':/data'))
  const volume = mount?.split(':')[0]?.replace(/^\$\{(\w+)\}$/, (whole, name) => environment[name] ?? whole)
  const state = readSetting(text, 'StateDirectory')?.replace('%i', /@(\w+)/.exec(unit)?.[1] ?? '')
  const [name, place] = state === undefined ? [volume, `volume:${volume}`] : [state, `state:${state}`]
  const data = name === undefined ? undefined : getOrCreate(directories, place, () => ({ name, place, written: '' }))
  const found = disk.get(place) ?? ''
  const defect = data && flags.work === undefined ? host.defect() : undefined
  const {
    start = 0,
    stop = 0,
    replay = 0,
    crash = defect === undefined ? undefined : start + 0.5,
    work,
    status = 0,
    hang,
  } = flags
  const isBroken =
    hang !== undefined ||
    (defect !== undefined && defect !== 'writes') ||
    host.secretsOf(text).some((value) => /^(?:PASSWORD=")?wrong/.test(value))
  const process: Process = {
    unit,
    machine,
    text,
    flags,
    data,
    found,
    isJob: work !== undefined,
    isFaulty: isBroken || crash !== undefined || status !== 0,
    isReplaying: /open|killed/.test(found) && replay > 0,
    startMs: clock.nowMs(),
  }
  const after = (seconds: number, act: () => void): void =>
    void clock.sleep(seconds * 1000).then(() => process.endMs === undefined && act())
  const exitWith = (status: number): void => {
    process.status = status
    exit({ kind: 'exited', status })
  }
  /** A database writes until its end, so only a copy from after its end has all its writes. */
  const write = (how: 'open' | 'closed' | 'killed'): void => {
    if (data === undefined || process.readyMs === undefined) return
    // A process whose files have been deleted writes to those files, and creates no new ones.
    if (process.startMs <= (data.emptiedMs ?? -1)) return
    // With an env file, the cluster does not know the volume, and so cannot notice its files.
    const isNamed = readSetting(text, 'EnvironmentFile') === undefined
    if (isNamed && (!disk.get(place) || data.filledMs === undefined)) data.filledMs = clock.nowMs()
    process.written = `${how} by ${unit} of ${machine} at ${process.startMs}`
    data.written = process.written
    disk.set(place, process.written)
    host.modifiedAtMs.set(place, clock.nowMs())
  }
  const listen = (): void => {
    if (process.terminatedMs !== undefined) return
    Object.assign(process, { readyMs: clock.nowMs(), isReplaying: false })
    write('open')
    onEvent('ready', process)
  }

  onEvent('start', process)
  if (work !== undefined) after(work, () => exitWith(status))
  else if (!isBroken) after(start + (process.isReplaying ? replay : 0), listen)
  if (crash !== undefined) after(crash, () => exitWith(4))
  return {
    onStop() {
      Object.assign(process, { stopMs: clock.nowMs(), isPaused: host.paused.has(unit) })
      onEvent('stop', process)
    },
    terminate() {
      process.terminatedMs = clock.nowMs()
      if (process.readyMs === undefined) return after(0, () => exit({ kind: 'killed', signal: 15 }))
      after(stop, () => exitWith(0))
    },
    onEnded() {
      process.endMs = clock.nowMs()
      write(process.status === 0 ? 'closed' : 'killed')
      onEvent('end', process)
    },
  }
}
