/**
 * The stored state of coordinated reboots. A request waits (`wanted`) until the leader gives its machine a slot, which
 * goes through `leaving`, `cleared` and `settling`. A slot has no TTL: only the end of its request frees it.
 */
import type { Wait } from '../facts/wait.ts'
import type { QuiesceRequest } from '../steps.ts'

/** Who asks for a reboot. For `fleetlock`, the client reboots the machine; otherwise fleetd does. */
export const rebootSources = ['operator', 'reboot-required', 'fleetlock'] as const

/** A machine's request for a reboot. Deleting it cancels the reboot, and frees its slot. */
export type RebootRequest = {
  readonly source: (typeof rebootSources)[number]
  /** The boot that is to end. The request is fulfilled when the machine has another boot ID. */
  readonly bootId: string
  /** Milliseconds since 1970. It orders the queue, and identifies the request. */
  readonly atMs: number
  readonly user?: string | undefined
  /** `--force`: instances that are unavailable already do not count against a budget, and running jobs are ended. */
  readonly isForced?: true | undefined
  /** Present while the machine's `reboot_window` is closed: when it opens, in milliseconds since the Unix epoch. */
  readonly windowOpensAtMs?: number | undefined
  /** The machine stores this before it reboots, so that a boot ID that does not change causes no loop of reboots. */
  readonly hasBegun?: true | undefined
  /** Why the machine could not begin its reboot, although it is cleared. */
  readonly problem?: string | undefined
}

/** `leaving`: its units move away. `cleared`: it may reboot. `settling`: it is back, and its units have yet to pass. */
export const rebootSlotStates = ['leaving', 'cleared', 'settling'] as const

/** The permission for one machine to reboot, and how far that reboot has come. A slot never expires. */
export type RebootSlot = {
  readonly machine: string
  readonly state: (typeof rebootSlotStates)[number]
  /** `bootId` and `atMs` of the request that the slot was given for. */
  readonly bootId: string
  readonly requestedAtMs: number
  /** When the slot was given, in milliseconds since the Unix epoch. */
  readonly sinceMs: number
  /** The units that were ready on the machine when it was cleared, each with the start of its invocation ID. */
  readonly units?: readonly { readonly unit: string; readonly invocation?: string | undefined }[] | undefined
  /** It has been held for 30 minutes. The leader decides that, so that the clock of a client plays no part. */
  readonly isOverdue?: true | undefined
  /** The requests for the jobs that the reboot would cut off. They begin when nothing else is in the way, and end with the boot. */
  readonly quiesce?: readonly QuiesceRequest[] | undefined
  /** Why the next state has not begun. */
  readonly waitsFor?: Wait | undefined
}

/** What the leader has decided about reboots. Absent while no machine wants one. */
export type RebootSlots = {
  readonly slots: readonly RebootSlot[]
  /** Why the requests without a slot wait, unless `waits` has a reason of their own. */
  readonly waitsFor?: Wait | undefined
  readonly waits?:
    | readonly {
        readonly machine: string
        readonly waitsFor: Wait
        readonly sinceMs: number
        readonly quiesce?: RebootSlot['quiesce']
      }[]
    | undefined
  /** Machines that have given their slot back because their units could not leave. They go last. */
  readonly deferred?: readonly string[] | undefined
}

/** Whether a slot was given for this request, and not for an earlier one of its machine. */
export const isSlotOf = (slot: RebootSlot, request: RebootRequest | undefined): boolean =>
  slot.bootId === request?.bootId && slot.requestedAtMs === request.atMs

/** What orders the queue. */
export type RebootQueueInput = {
  readonly requests: ReadonlyMap<string, RebootRequest>
  readonly stored: RebootSlots | undefined
  /** The machine whose engine leads. */
  readonly leader: string | undefined
}

/** The requests that have no slot, in their order: oldest first, then the leader, then deferred machines. */
export function rebootQueue({ requests, stored, leader }: RebootQueueInput) {
  const holders = new Set(stored?.slots.map(({ machine }) => machine))
  const rank = (machine: string): number => (stored?.deferred?.includes(machine) ? 2 : Number(machine === leader))
  return [...requests]
    .flatMap(([machine, request]) => (holders.has(machine) ? [] : { machine, request, rank: rank(machine) }))
    .sort((a, b) => a.rank - b.rank || a.request.atMs - b.request.atMs || (a.machine < b.machine ? -1 : 1))
}
