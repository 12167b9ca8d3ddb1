/**
 * What the fleet v1 API talks about, under our names. How it looks on the wire is `codec.ts`'s business.
 * Source: docs/rules/fleet.md §8; `UnitExplanation`, `FleetCordon`, `FleetBrake` and `FleetEngine` are additions
 * of ours.
 */
import { type Explanation, type Verdict, verdictText } from '@cluster/scheduler'
import type { UnitOption } from '@cluster/unit-file'

export type FleetUnit = {
  readonly name: string
  readonly options: readonly UnitOption[]
  /** A `TargetState`, or whatever else an old store holds; absent when the store holds nothing. */
  readonly targetState?: string | undefined
  /** `inactive`, `loaded`, `launched`; a global unit has `inactive` in lists and none when asked for alone. */
  readonly currentState?: string | undefined
  /** Full ID of the machine the unit is placed on. */
  readonly machineId?: string | undefined
  /** Full ID of another machine that it was on before: where its older log is. An addition of ours. */
  readonly cameFrom?: string | undefined
}

/**
 * Why a unit is not as it should be, for a person. `kind` is API and never changes: programs recognise a reason by it,
 * not by its words.
 */
export type UnitReason = {
  readonly kind: string
  /** One sentence: `/usr/bin/web is not on this machine`. */
  readonly text: string
  /** The other unit that is missing on the machine, or in the way. */
  readonly about?: string | undefined
  /** The line of the unit file that it is about: `line 4: ExecStart=/usr/bin/web --port 80`. */
  readonly line?: string | undefined
  /** What to do. */
  readonly hint?: string | undefined
  /** What the unit itself said last, oldest first. */
  readonly log?: readonly string[] | undefined
}

/** What a machine says of a unit beyond systemd's three states. An addition of ours; original agents say nothing. */
export type UnitReport = {
  /** systemd's ID of the last run, new for every start; absent for a unit that never ran. */
  readonly invocation?: string | undefined
  /**
   * What the machine last asked systemd to do with the unit. `result` is `running` until that is over, then systemd's
   * word for its end: `done`, `failed`, `dependency`, `timeout`, `skipped`, …
   */
  readonly job?: { readonly kind: 'start' | 'stop' | 'restart'; readonly result: string } | undefined
  /** ID of the last order ({@link UnitOrder}) that the machine has taken; `job` is of it or of a later one. */
  readonly order?: string | undefined
  /**
   * The unit has ended by itself, done or failed, and is left so: it does not run again when it moves to another
   * machine. A start runs it again.
   */
  readonly hasEnded?: true | undefined
  readonly reason?: UnitReason | undefined
  /** Absent: the unit is only loaded, was stopped, or the agent has not begun to start it yet. */
  readonly start?: UnitStart | undefined
}

/**
 * The agent's verdict on the latest start of a unit. It applies to the text with the `hash` of the same state, and to
 * the `order` of the same report or a later start.
 */
export type UnitStart = {
  /**
   * `succeeded` is final for this start; a service without readiness notification (`Type=simple`) must first stay active
   * for one second. `failed` changes to `succeeded` if a retry or `Restart=` brings the unit up after all.
   */
  readonly status: 'pending' | 'succeeded' | 'failed'
  /** With `succeeded`: the unit became active, exited with status 0, or was skipped because a condition was not met. */
  readonly outcome?: 'up' | 'ended' | 'skipped' | undefined
  /** With `failed`: the last known reason, present only while the report has no `reason` of its own. */
  readonly reason?: UnitReason | undefined
}

/**
 * Something to be done once, unlike a target state, which is to be kept: start a unit again that has ended, restart one
 * that runs, stop one that a socket or a timer has started. An addition of ours.
 */
export type UnitOrder = {
  readonly kind: 'start' | 'stop' | 'restart'
  /** Full ID; absent: every machine that has the unit. */
  readonly machineId?: string | undefined
}

/**
 * Whether a machine has taken an order, or a later one in its place. IDs of one unit's orders ascend as texts, so that
 * nobody waits for an order that another has overtaken.
 */
export const hasTakenOrder = (report: UnitReport | undefined, orderId: string): boolean =>
  report?.order !== undefined && report.order >= orderId

/** What systemd says of a unit on one machine. */
export type FleetUnitState = {
  readonly name: string
  readonly machineId: string
  /** 40 hex digits; of the text that machine has loaded. */
  readonly hash: string
  readonly loadState: string
  readonly activeState: string
  readonly subState: string
  /** Absent: the machine runs an original agent. */
  readonly report?: UnitReport | undefined
}

export type FleetMachine = {
  readonly id: string
  readonly metadata: Readonly<Record<string, string>>
  /** `''` when the machine published none. */
  readonly primaryIp: string
  /** What people call it. An addition of ours. */
  readonly hostName?: string | undefined
  /** It gets no further scheduled units; `draining`: those that it has are to move elsewhere. An addition of ours. */
  readonly cordon?: 'cordoned' | 'draining' | undefined
}

/** A machine that gets no further scheduled units, up or not. An addition of ours. */
export type FleetCordon = {
  readonly machineId: string
  /** Those that it has are to move elsewhere, as far as they fit there. */
  readonly drain: boolean
}

/** Whether the engine holds units of lost machines back. An addition of ours. */
export type FleetBrake =
  | { readonly kind: 'idle'; readonly released: readonly string[] }
  | {
      readonly kind: 'held'
      /** IDs of the machines that vanished. */
      readonly lostMachines: readonly string[]
      /** Units that would move now, and those that did shortly before. */
      readonly wouldMove: number
      readonly moved: number
      /** How many may, of how many. */
      readonly allowed: number
      readonly placedUnits: number
      /** Since when, in milliseconds since 1970. */
      readonly sinceMs: number
      /** All of it for a person. */
      readonly text: string
      /** IDs of lost machines that somebody let go. */
      readonly released: readonly string[]
    }

/** Which machine places the cluster's units now. An addition of ours. */
export type FleetEngine = {
  /** Absent: none; after a loss, another one takes over within seconds. */
  readonly machineId?: string | undefined
}

/** The certificate that a machine has from its cluster. An addition of ours. */
export type FleetCertificate = {
  readonly machineId: string
  /** Its end, in RFC 3339 and UTC. */
  readonly notAfter: string
  /** It should have been renewed by now. */
  readonly isOverdue: boolean
}

/** Who keeps the store of the cluster together. An addition of ours. */
export type FleetStore = {
  /** How many more members may fail before the store takes no more changes. Negative: so many have to come back first. */
  readonly mayFail: number
  readonly members: readonly FleetStoreMember[]
}

export type FleetStoreMember = {
  readonly id: string
  /** The name or the ID of its machine. Empty: it has not started yet. */
  readonly name: string
  readonly peerUrls: readonly string[]
  /** A new member has no vote until it has nearly all data. */
  readonly votes: boolean
  readonly leads: boolean
  /** How many changes it lacks. Absent: it does not answer. */
  readonly behind?: number | undefined
  /** What it says is wrong, a sentence each. Absent: nothing. */
  readonly problems?: readonly string[] | undefined
}

/** Who may use the API for what. An addition of ours. */
export type FleetAccessRules = {
  /** Off: whoever can reach the API may do everything. */
  readonly isOn: boolean
  readonly users: readonly FleetUser[]
}

export type FleetUser = {
  readonly name: string
  /** Such as `viewer` or `operator:web@*`. */
  readonly roles: readonly string[]
  readonly hasToken: boolean
  readonly hasPassword: boolean
}

/** A line that a unit has logged, or that its machine has logged about it. An addition of ours. */
export type FleetLogLine = {
  /** Wall time in milliseconds since 1970, with a fraction. */
  readonly timeMs: number
  readonly message: string
  readonly pid?: number | undefined
  /** Name of the program that logged. */
  readonly program?: string | undefined
  /** syslog's: 0 emergency … 7 debug. */
  readonly priority?: number | undefined
}

export type FleetLog = { readonly machineId: string; readonly lines: readonly FleetLogLine[] }

/** A change of one piece of dynamic metadata. `remove` also hides a value that the machine itself configured. */
export type MetadataChange =
  | { readonly kind: 'set'; readonly machineId: string; readonly key: string; readonly value: string }
  | { readonly kind: 'remove'; readonly machineId: string; readonly key: string }

export type MachineVerdict = {
  readonly machineId: string
  readonly fits: boolean
  /** Name of the rule that decided, such as `metadata` or `conflict`; `fits` when none spoke against it. */
  readonly rule: string
  /** The same in words. */
  readonly text: string
  /** The rule with the data that decided; absent for one that only a later daemon knows. */
  readonly verdict?: Verdict | undefined
}

/** Why a unit runs where it runs, or nowhere. */
export type UnitExplanation = {
  readonly unit: string
  /** What becomes of it: `unknown`, `not-wanted`, `global`, `placed`, `about-to-move` or `waiting`. */
  readonly situation: string
  /** For a person, one line each: what becomes of it, and what else is to be said that is about no single machine. */
  readonly summary: readonly string[]
  /** All of it for a person: what, then why, one line each. */
  readonly lines: readonly string[]
  /** Where it is placed, if it is. */
  readonly machineId?: string | undefined
  readonly machines: readonly MachineVerdict[]
}

/** An explanation of the planner as the API gives it. */
export const explanationOf = ({ unit, situation, summary, lines, machines }: Explanation): UnitExplanation => ({
  unit,
  situation: situation.kind,
  summary,
  lines,
  machineId: 'machine' in situation ? situation.machine : undefined,
  machines: machines.map(({ machine, verdict }) => ({
    machineId: machine,
    fits: verdict.kind === 'fits' || verdict.kind === 'replace',
    rule: verdict.kind,
    text: verdictText(verdict),
    verdict,
  })),
})

/** A change to try out: drain or lose machines (by full ID), or remove units (by name). */
export type WhatIfQuestion =
  | { readonly drain: readonly string[] }
  | { readonly lose: readonly string[] }
  | { readonly remove: readonly string[] }

/** What the engine would do after such a change. */
export type WhatIfResult = {
  readonly moves: readonly { readonly unit: string; readonly from?: string | undefined; readonly to: string }[]
  /** Units that wait now and would be placed. */
  readonly placed: readonly string[]
  /** Units that would fit nowhere, with the reason (given for the first 200). */
  readonly unplaced: readonly { readonly unit: string; readonly summary: readonly string[] }[]
}
