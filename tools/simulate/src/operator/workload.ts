/** The simulated program: a server, a database or a job, depending on its flags and its unit. */
import type { Clock } from '@cluster/prelude'
import { getOrCreate } from '@cluster/prelude/internal'
import type { FakeProcess, FakeProcessRequest } from '@cluster/testing'
import type { DataDirectory, Process, ProcessEvent, WorkloadFlags } from '../oracle/observation.ts'
import { parseSettings } from './script.ts'
import { programPath, readSetting } from './unit-files.ts'

export type WorkloadHost = {
  readonly clock: Clock
  readonly machine: string
  /** The machine's data directories and volumes, by name. */
  readonly disk: Map<string, DataDirectory>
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
  const { clock, machine, disk, onEvent } = host
  const words = argv.slice(argv.indexOf(programPath) + 1).map((word) => word.slice('--'.length))
  const flags: WorkloadFlags = Object.fromEntries(
    Object.entries(parseSettings(words)).map(([key, value]) => [key, Number(value)]),
  )
  const volume = argv.find((word) => word.endsWith(':/data'))?.split(':')[0]
  const name = readSetting(text, 'StateDirectory')?.replace('%i', /@(\w+)/.exec(unit)?.[1] ?? '') ?? volume
  const data = name === undefined ? undefined : getOrCreate(disk, name, () => ({ name, isDirty: false }))
  const { start = 0, stop = 0, replay = 0, crash, work, status = 0, hang } = flags
  const isBroken = hang !== undefined || host.secretsOf(text).some((value) => value.startsWith('wrong'))
  const process: Process = {
    unit,
    machine,
    text,
    flags,
    data,
    isJob: work !== undefined,
    isFaulty: isBroken || crash !== undefined || status !== 0,
    isReplaying: data?.isDirty === true && replay > 0,
    startMs: clock.nowMs(),
  }
  const after = (seconds: number, act: () => void): void =>
    void clock.sleep(seconds * 1000).then(() => process.endMs === undefined && act())
  const exitWith = (status: number): void => {
    process.status = status
    exit({ kind: 'exited', status })
  }
  const listen = (): void => {
    if (process.terminatedMs !== undefined) return
    Object.assign(process, { readyMs: clock.nowMs(), isReplaying: false })
    if (data !== undefined) data.isDirty = true
    onEvent('ready', process)
  }

  onEvent('start', process)
  if (work !== undefined) after(work, () => exitWith(status))
  else if (!isBroken) after(start + (process.isReplaying ? replay : 0), listen)
  if (crash !== undefined) after(crash, () => exitWith(4))
  return {
    onStop() {
      process.stopMs = clock.nowMs()
      onEvent('stop', process)
    },
    terminate() {
      process.terminatedMs = clock.nowMs()
      if (process.readyMs === undefined) return after(0, () => exit({ kind: 'killed', signal: 15 }))
      after(stop, () => {
        if (data !== undefined) data.isDirty = false
        exitWith(0)
      })
    },
    onEnded() {
      process.endMs = clock.nowMs()
      onEvent('end', process)
    },
  }
}
