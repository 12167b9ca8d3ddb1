/**
 * Reconciles the kernel with the desired state: observe, diff, apply. After a lease change it diffs against a cached
 * kernel state. It reads the kernel in full every ten seconds, and soon after another program changes it.
 */

import {
  type CommandFailure,
  commandText,
  diffNetworkState,
  type NetworkCommand,
  type NetworkState,
  type OwnershipConflict,
  type OwnershipRules,
  type Route,
} from '@cluster/net-state'
import { createTrigger, isClusterError } from '@cluster/prelude'
import { Listeners } from '../listeners.ts'
import type { OverlayDeps } from '../membership.ts'
import { filterStateByDiffScope, type IncrementalDiffScope } from './scope.ts'

type KernelReconcilerOptions = OverlayDeps & {
  readonly ownership: () => OwnershipRules
  /** The desired state. `scope` limits the diff to changes since the last call; without it, everything is compared. */
  readonly desired: () => { readonly state: NetworkState; readonly scope?: IncrementalDiffScope | undefined }
  /** Called with the kernel's network state after each full read of it, before `desired` is called. */
  readonly onObserved: (state: NetworkState) => void
  /** Awaited in each round, after `desired` and before the kernel is changed. */
  readonly beforeApply: (signal: AbortSignal) => Promise<void>
}

export type KernelReconciler = ReturnType<typeof createKernelReconciler>

/** Debounce delay before the kernel is read again after another program changed it; such changes come in bursts. */
const settleMs = 200
/** The minimum interval between full reads of the kernel's state that change notifications trigger. */
const looksApartMs = 1000
const repairsShownMax = 10
/** The maximum number of rejected commands logged in a round. Without CAP_NET_ADMIN the kernel rejects thousands. */
const refusalsToldMax = 10

export function createKernelReconciler(options: KernelReconcilerOptions) {
  const { kernel, ownership, desired, onObserved, clock, events } = options
  const { lookIntervalMs } = options.settings
  const trigger = createTrigger(clock)
  const firstProgrammed = new Listeners()
  let isDirty = false
  let isProgrammed = false
  let isSound = false
  let lookAtMs = Number.NEGATIVE_INFINITY
  let lastLookMs: number | undefined
  let lastDesired: NetworkState | undefined
  let failures = new Map<string, string>()
  /** Commands that failed, or were skipped because a command that they depend on failed. */
  let undone: ReadonlySet<string> = new Set()
  let repairs = 0
  let looksFail = false

  const observeSoon = (): void => {
    const earliestMs = lastLookMs === undefined ? 0 : lastLookMs + looksApartMs
    lookAtMs = Math.min(lookAtMs, Math.max(clock.monotonicMs() + settleMs, earliestMs))
    trigger.notify()
  }

  async function look(signal: AbortSignal): Promise<NetworkState> {
    const state = await kernel.observe(ownership(), signal)
    lastLookMs = clock.monotonicMs()
    lookAtMs = lastLookMs + lookIntervalMs
    onObserved(state)
    return state
  }

  async function round(signal: AbortSignal): Promise<void> {
    const startedMs = clock.monotonicMs()
    isDirty = false
    const known = startedMs >= lookAtMs ? undefined : kernel.known()
    const state = known ?? (await look(signal))
    const { state: target, scope } = desired()
    await options.beforeApply(signal)
    // With the cached state, compare only the part that the changed leases affect.
    const isFull = known === undefined || scope === undefined
    const plan = isFull
      ? diffNetworkState(target, state, ownership())
      : diffNetworkState(filterStateByDiffScope(target, scope), filterStateByDiffScope(state, scope), ownership())
    const refused = plan.commands.length === 0 ? [] : await kernel.apply(plan.commands, signal)
    const undoneBefore = undone
    noteFailures(refused, plan.refusals, isFull)
    if (lastDesired !== undefined && known === undefined && plan.commands.length > 0) {
      tellRepairs(diffNetworkState(lastDesired, state, ownership()).commands, undoneBefore)
    }
    lastDesired = target
    const seconds = (clock.monotonicMs() - startedMs) / 1000
    events.programmed({ seconds, commands: plan.commands.length, why: known === undefined ? 'look' : 'leases' })
    isSound = !refused.some(({ command }) => isFundamental(command)) && !plan.refusals.some(isForeignDevice)
    // If the kernel rejected a command for the first time, reconcile again soon: a retry usually succeeds.
    const isWorthAnotherTry = refused.some(({ command }) => !undoneBefore.has(commandText(command)))
    if (isWorthAnotherTry) observeSoon()
    if (isSound && !isProgrammed && (!isWorthAnotherTry || undoneBefore.size > 0)) {
      isProgrammed = true
      firstProgrammed.emit()
    }
  }

  /** Logs the commands that undo another program's changes to the kernel. Retries of failed commands are not logged. */
  function tellRepairs(differences: readonly NetworkCommand[], undoneBefore: ReadonlySet<string>): void {
    const commands = differences.map(commandText).filter((text) => !undone.has(text) && !undoneBefore.has(text))
    if (commands.length === 0) return
    repairs += commands.length
    events.repaired({ commands: commands.slice(0, repairsShownMax), count: commands.length })
  }

  function noteFailures(
    refused: readonly CommandFailure[],
    refusals: readonly OwnershipConflict[],
    isComplete: boolean,
  ): void {
    const now = new Map(isComplete ? [] : failures)
    for (const { command, reason, text, hint } of refused) {
      // Skipped commands are not reported; the failure that caused them is.
      if (reason !== 'skipped') now.set(commandText(command), hint === undefined ? text : `${text} (${hint})`)
    }
    for (const refusal of refusals) now.set(...describeOwnershipConflict(refusal))
    const news = [...now].filter(([command, reason]) => failures.get(command) !== reason)
    for (const [command, reason] of news.slice(0, refusalsToldMax)) events.kernelRefused({ command, reason })
    const untold = news.length - refusalsToldMax
    if (untold > 0) events.kernelRefused({ command: `${untold} more commands`, reason: 'see flanneld status' })
    failures = now
    undone = new Set([...now.keys(), ...refused.map(({ command }) => commandText(command))])
  }

  async function watchKernel(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        for await (const _change of kernel.changes(signal)) observeSoon()
      } catch (error) {
        if (signal.aborted) return
        events.lookFailed(error)
      }
      // While `ip monitor` is down, the periodic reads of the kernel's state find the changes that it missed.
      await clock.sleep(lookIntervalMs, signal)
      observeSoon()
    }
  }

  return {
    /** Signals that the desired state has changed. */
    notify() {
      isDirty = true
      trigger.notify()
    },
    async run(signal: AbortSignal) {
      const watching = watchKernel(signal)
      while (!signal.aborted) {
        try {
          if (isDirty || clock.monotonicMs() >= lookAtMs) await round(signal)
          looksFail = false
        } catch (error) {
          if (signal.aborted) break
          // A missing program is fatal at the start. Later it may be missing only briefly, during a package upgrade.
          if (!isProgrammed && isClusterError(error, 'linux-net/program-missing')) throw error
          if (!looksFail) events.lookFailed(error)
          looksFail = true
          // The kernel state is unknown, so change nothing until an observation succeeds.
          lookAtMs = clock.monotonicMs() + looksApartMs
          await clock.sleep(looksApartMs, signal)
        }
        if (!isDirty) await trigger.wait(lookAtMs - clock.monotonicMs(), signal)
      }
      await watching
    },
    /**
     * Resolves with `true` once devices, addresses and peers are in the kernel. A peer that the kernel rejects delays
     * this by one retry at most. `false` on abort.
     */
    async programmed(signal: AbortSignal) {
      if (!isProgrammed) await firstProgrammed.next(signal)
      return isProgrammed
    },
    /** Whether the overlay's devices and addresses were in place after the last reconciliation. */
    isSound: () => isSound,
    lastLookMs: () => lastLookMs,
    repairs: () => repairs,
    /** Describes the commands that the kernel rejects, and the changes that the diff refuses to make. */
    failures: () => [...failures].map(([command, reason]) => `${command}: ${reason}`),
  }
}

/** A failure of these commands breaks the whole overlay; any other failure affects only one peer. */
const isFundamental = ({ kind }: NetworkCommand): boolean =>
  kind === 'add-link' || kind === 'set-link' || kind === 'add-address'

const isForeignDevice = ({ kind }: OwnershipConflict): boolean => kind === 'foreign-device'

/** Describes a device or route that the overlay cannot create because another program's is in the way, and why. */
export const describeOwnershipConflict = (refusal: OwnershipConflict): readonly [what: string, why: string] =>
  refusal.kind === 'foreign-device'
    ? [`device ${refusal.link.name}`, refusal.why]
    : [
        `route ${refusal.route.destination}`,
        `${formatRoute({ ...refusal.existing, gateway: undefined })} of this machine is in its place`,
      ]

/** A route as `ip route` prints it, with only its type, destination, gateway and device. */
export const formatRoute = ({ type, destination, gateway, device }: Route): string =>
  [type, destination, gateway && `via ${gateway}`, device && `dev ${device}`].filter(Boolean).join(' ')
