/** What this daemon knows about each unit of its machine beyond what systemd reports. */
import type { UnitReason, UnitReport } from '@cluster/fleet-api'
import type { BackOff } from './back-off.ts'
import type { DueOrder } from './round-plan.ts'
import type { Progress } from './target.ts'

export type UnitRecord = {
  readonly name: string
  /** How far the unit was brought; `undefined`: it is not on this machine. */
  progress: Progress | undefined
  /** Of the run that systemd told of last. */
  invocation: string | undefined
  /** ID of the last order that was taken. */
  order: string | undefined
  /** An order that waits with its unit, maybe for longer than it stands in the registry. */
  waitingOrder: DueOrder | undefined
  /** What could not be done, until something else is wanted of the unit or it runs anew. */
  failure: (Trouble & { readonly wish: string; readonly invocation: string | undefined }) | undefined
  /** How long the next try has to wait. */
  wait: BackOff | undefined
  /** Why its start is put off. */
  heldBy: UnitReason | undefined
  /** Since when it waits for what follows it here. */
  aloneSinceMs: number | undefined
  /** systemd is being asked to start it in this moment. */
  isBeingStarted: boolean
  /** systemd took a start, whose job has not been seen to end. */
  hasStartJob: boolean
  /** Identifies the last start that systemd accepted; a stop clears it. */
  startId: number | undefined
  /** Since when systemd refuses to start what is wanted of the unit. */
  refusal: { readonly wish: string; readonly sinceMs: number } | undefined
  /** Its stop takes long and goes on beside the rounds: the unit is left alone. */
  isStopping: boolean
  /** It has a permit again after an interruption, and the units that ended with it were brought back. */
  isResumed: boolean
}

export type Trouble = Pick<UnitReport, 'job'> & { readonly reason: UnitReason }

export type UnitRecords = {
  /** The record of a unit, made when there is none. */
  readonly of: (unit: string) => UnitRecord
  readonly find: (unit: string) => UnitRecord | undefined
  readonly all: () => readonly UnitRecord[]
  /** Drops records in which nothing stands any more. */
  readonly tidy: () => void
}

/** @param orders by unit, the ID of the last order that an earlier life of this daemon has taken */
export function createUnitRecords(orders: Readonly<Record<string, string>>): UnitRecords {
  const records = new Map<string, UnitRecord>()
  const of = (name: string): UnitRecord => {
    const known = records.get(name)
    if (known !== undefined) return known
    const record: UnitRecord = {
      name,
      progress: undefined,
      invocation: undefined,
      order: undefined,
      waitingOrder: undefined,
      failure: undefined,
      wait: undefined,
      heldBy: undefined,
      aloneSinceMs: undefined,
      isBeingStarted: false,
      hasStartJob: false,
      startId: undefined,
      refusal: undefined,
      isStopping: false,
      isResumed: false,
    }
    records.set(name, record)
    return record
  }
  for (const [name, order] of Object.entries(orders)) of(name).order = order
  return {
    of,
    find: (name) => records.get(name),
    all: () => [...records.values()],
    tidy() {
      for (const { name, ...rest } of records.values()) {
        if (Object.values(rest).every((value) => value === undefined || value === false)) records.delete(name)
      }
    },
  }
}

/** Whether this machine has the unit, or failed to get it. */
export const isKnownHere = (record: UnitRecord | undefined): boolean =>
  record?.progress !== undefined || record?.failure !== undefined

/** What others are told of a unit: see `Agent.known`. */
export type KnownUnit = {
  /** Started, and not stopped since. */
  readonly isLaunched: boolean
  /** Hash of the text that the unit was launched with. */
  readonly launchedHash: string | undefined
  /** Changes with every start that systemd accepts. */
  readonly startId: number | undefined
  /** Whether the last call to systemd for this unit has failed. */
  readonly hasStepFailed: boolean
  /** Of the text that the machine should have, or has. */
  readonly hash: string | undefined
  /** ID of the last order that was taken. */
  readonly order?: string | undefined
  /** What could not be done, or waits. */
  readonly trouble?: Trouble | undefined
  /**
   * Until then a start that systemd refused counts as still going on: what the unit needs may have been sent along with
   * it, and be there in a moment.
   */
  readonly pendingUntilMs?: number | undefined
}

/** How long the units of one command may take to come one after the other. */
export const togetherMs = 1000

/** @param wantedHash of the text that the registry has */
export function knownUnitOf(record: UnitRecord, wantedHash: string | undefined): KnownUnit {
  const { progress, order, failure, heldBy, isBeingStarted, refusal } = record
  return {
    isLaunched: progress?.state === 'launched',
    launchedHash: progress?.state === 'launched' ? progress.launchedHash : undefined,
    startId: record.startId,
    hasStepFailed: failure !== undefined,
    hash: progress?.hash ?? wantedHash,
    order,
    trouble: heldBy === undefined ? failure : { reason: heldBy, job: waitingStart },
    pendingUntilMs: isBeingStarted ? Number.POSITIVE_INFINITY : refusal && refusal.sinceMs + togetherMs,
  }
}

/** A start that has to wait is going on for everybody who waits for it. */
const waitingStart = { kind: 'start', result: 'running' } as const
