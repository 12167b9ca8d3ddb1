/**
 * Lets the drain of an update's next instance run during the `MinReadySec=` of the one before. Both only wait, and the old
 * process serves until its drain is over. The conditions keep what the two waits in a row would promise:
 *
 * - `MaxUnavailable=`: the earlier instance is ready, and no other step interrupts it, so no more are down than before.
 *   If it fails after all, a spare that the budget does not need stands in for it.
 * - `MinReadySec=`: the earlier instance is due to pass before the old process of the next one gets its stop signal.
 * - A bad version is tried alone: steps overlap only after a spare and an instance have passed with the text.
 */
import { unavailableLimit } from '../budget.ts'
import type { Step } from '../steps.ts'
import { hasPassed, type Instance } from './instances.ts'
import type { Ledger } from './ledger.ts'

type Candidate = { readonly instance: Instance; readonly step: Step; readonly drainMs?: number | undefined }

/**
 * The instances in a step that need not count against the budget of this candidate, each with the monotonic time from
 * which that holds. The earliest come first.
 * @param soleSteps by the key of an instance, the step that interrupts it, if there is exactly one
 */
export function findOverlaps(
  { instances, inStep, size, passedSpares }: Ledger,
  soleSteps: ReadonlyMap<string, Step | undefined>,
  candidate: Candidate,
) {
  const { instance: next, step, drainMs = 0 } = candidate
  if (drainMs === 0 || next.availability !== 'ready') return []
  const room = Math.min(passedSpares, unavailableLimit(next.settings.maxUnavailable, size))
  const passing = [...inStep].flatMap((key) => {
    const each = instances.get(key)
    if (each?.phase !== 'proving') return []
    const isInSameUpdate = each.step?.hash === step.hash
    const isUndisturbed = soleSteps.get(key) === each.step && !each.isRebooting
    const hasCrashed = Number.isFinite(each.timer.restartedAtMs)
    if (!isInSameUpdate || !isUndisturbed || hasCrashed) return []
    return [{ key, fromMs: each.timer.readySinceMs + each.settings.minReadyMs - drainMs }]
  })
  const isProven = () => [...instances.values()].some((each) => each.hash === step.hash && hasPassed(each))
  return passing.length > 0 && isProven() ? passing.sort((one, other) => one.fromMs - other.fromMs).slice(0, room) : []
}
