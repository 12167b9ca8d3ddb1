/** The result of planning. A plan is pure: a fact that it lacks is a question to its caller, who then plans again. */
import type { Machine, Question } from '../facts.ts'
import type { Confirmation, Notice, Outcome } from '../outcome.ts'
import type { Refusal } from '../refusal.ts'
import type { Goal, Step } from '../step.ts'

export type Procedure = {
  readonly kind: 'steps'
  readonly steps: readonly Step[]
  readonly outcome: Outcome
  /** Warnings to show before the first step. */
  readonly notices?: readonly Notice[]
  readonly confirmation?: Confirmation
}

export type Refused = { readonly kind: 'refused'; readonly refusal: Refusal }

export type Plan = Procedure | Refused | { readonly kind: 'question'; readonly question: Question }

export const refuse = (refusal: Refusal): Refused => ({ kind: 'refused', refusal })

export const ask = (question: Question): Plan => ({ kind: 'question', question })

/** These steps, unless the operator runs fleetd. */
export const ifManaged = ({ isManaged }: Machine, ...steps: readonly Step[]): readonly Step[] =>
  isManaged ? steps : []

export const systemctl = (...args: readonly string[]): Step => ({ kind: 'systemctl', args })

export const trySystemctl = (...args: readonly string[]): Step => ({ kind: 'systemctl', args, mayFail: true })

/** The socket unit stops too, or any fleetctl would start fleetd again. */
export const stopFleetd = systemctl('stop', 'fleetd.socket', 'fleetd.service')

/** Ends a repair: after `steps`, fleetd restarts and reaches the goal. */
export const thenRestart = (machine: Machine, steps: readonly Step[], goal: Goal, outcome: Outcome): Procedure => ({
  kind: 'steps',
  steps: [...steps, ...ifManaged(machine, { kind: 'restart-fleetd' }, { kind: 'wait', goal })],
  outcome: machine.isManaged ? outcome : { kind: 'needs-restart' },
})
