/** Whether any one machine may be lost: each machine that is up, lost alone. */
import { compareNames, renderQuestions } from '@cluster/fleet-ops/internal'
import { type DryRun, machineLossChanges } from '@cluster/scheduler'
import type { Cluster } from '../cluster.ts'
import { brakeEffect, plannerWithBrake, storeEffect } from '../loss-effects.ts'
import { machineName } from '../machine-name.ts'
import type { Status } from '../status.ts'
import { countOf, formatCount } from '../text.ts'
import { slicedView } from '../view.ts'

export type MachineLoss = Status & {
  readonly id: string
  readonly label: string
  /** The number of units that would have no place. */
  readonly unplaced: number
  /** The machine and the harm in a few words: `m1: 2 units wait`. */
  readonly brief: string
  /** The question for the What if screen. */
  readonly q: string
}

export type Losses = {
  /** The machines that were simulated so far, out of `total`. */
  readonly done: number
  readonly total: number
  /** Those whose loss would leave a unit without a place or held by the brake, or the store without a quorum. */
  readonly failing: number
  readonly summary: string
  /** The summary in a few words: `safe`, `unsafe for 6 of 9`. */
  readonly verdict: string
  /** All machines by name if they fit the limit; otherwise only the failing ones, the worst first. */
  readonly machines: readonly MachineLoss[]
}

/** `limit` bounds `machines`; default 60. */
export const lossesView = slicedView(function* (cluster, query: { readonly limit?: number } | undefined) {
  const ids = [...cluster.upMachines().keys()]
  const results: MachineLoss[] = []
  const summarize = () => summaryOf(results, ids.length, query?.limit ?? 60)
  // Asked once: a call with an older read model would take the shared planner back to that state.
  const planner = plannerWithBrake(cluster)
  for (const id of ids) {
    results.push(lossOf(cluster, id, planner.attempt(machineLossChanges([id]))))
    yield results.length % 50 === 0 ? summarize() : undefined
  }
  yield summarize()
})

function lossOf(cluster: Cluster, id: string, { newlyUnplaced, tasks }: DryRun): MachineLoss {
  const unplaced = newlyUnplaced.length
  const status: Status =
    storeEffect(cluster, [id])?.tone === 'failed'
      ? { tone: 'failed', word: 'no quorum' }
      : unplaced > 0
        ? { tone: 'waiting', word: `${unplaced} ${unplaced === 1 ? 'waits' : 'wait'}` }
        : brakeEffect(cluster, [id], tasks) === undefined
          ? { tone: 'ok', word: 'safe' }
          : { tone: 'waiting', word: 'brake' }
  const q = renderQuestions([{ kind: 'lose', args: [machineName(cluster, id)] }])
  const label = cluster.label(id)
  return {
    ...status,
    id,
    label,
    unplaced,
    q,
    brief: `${label}: ${status.word.replace(/^\d+/, countOf(unplaced, 'unit'))}`,
  }
}

function summaryOf(results: readonly MachineLoss[], total: number, limit: number): Losses {
  const failing = results.filter(({ tone }) => tone !== 'ok')
  const harm = ({ tone, unplaced }: MachineLoss): number => (tone === 'failed' ? Number.MAX_SAFE_INTEGER : unplaced)
  const machines =
    total <= limit
      ? results.toSorted((one, other) => compareNames(one.label, other.label))
      : failing
          .toSorted((one, other) => harm(other) - harm(one) || compareNames(one.label, other.label))
          .slice(0, limit)
  const harms = [
    ...(failing.some(({ unplaced }) => unplaced > 0) ? ['some unit would have no place'] : []),
    ...(failing.some(({ word }) => word === 'brake') ? ['the brake would hold'] : []),
    ...(failing.some(({ tone }) => tone === 'failed') ? ['the store would have no quorum'] : []),
  ]
  const share = `${formatCount(failing.length)} of ${formatCount(total)}`
  const verdict =
    failing.length > 0
      ? `${total === 1 ? 'Without it' : `For ${share}`}, ${harms.join(' or ')}`
      : total === 0
        ? 'No machine is up'
        : 'Any one machine may be lost'
  const summary =
    results.length < total ? `Checked ${formatCount(results.length)} of ${countOf(total, 'machine')}` : verdict
  const unsafe = total === 1 ? 'unsafe' : `unsafe for ${share}`
  const brief = failing.length > 0 ? unsafe : total === 0 ? 'none is up' : 'safe'
  const progress =
    results.length < total ? `checked ${formatCount(results.length)} of ${formatCount(total)}` : undefined
  return { done: results.length, total, failing: failing.length, summary, verdict: progress ?? brief, machines }
}
