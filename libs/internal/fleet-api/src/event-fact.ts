/** What an entry of the event log says. The store and the API have it in this form; `describeEvent` renders it. */
import {
  fact,
  factUnion,
  instanceFailureSchema,
  rebootFacts,
  revisionCauseSchema,
  stepCauseSchema,
  stepWaitSchema,
} from '@cluster/rollout'
import * as v from 'valibot'
import { interruptionCause, unitReason, verdict } from './schema.ts'
import type { DecodedValue } from './wire.ts'

const text = v.string()
const count = v.number()
const flag = v.optional(v.literal(true))

const moveCause = factUnion(
  fact(['lost', 'shut-down', 'shutting-down', 'rebooting', 'drained', 'requested'], {}),
  fact(['step'], { cause: stepCauseSchema }),
  fact(['unable'], { verdict }),
  fact(['follows'], { peer: text }),
)

/** Why a unit has left a machine. */
export type MoveCause = DecodedValue<typeof moveCause>

/** Decoding tries the kinds in this order, so the frequent ones come first. */
export const eventFactSchema = factUnion(
  fact(['requested'], { action: text, user: text }),
  fact(['ready', 'up'], { isAgain: flag }),
  fact(['placed', 'unloaded', 'destroyed', 'restarted', 'succeeded'], {}),
  fact(['ended', 'failed', 'not-ready'], { reason: v.optional(unitReason) }),
  fact(['step'], { action: text, cause: stepCauseSchema }),
  fact(['replaced'], { hash: text }),
  fact(['stopped'], { isShutdown: flag }),
  fact(['moved'], { from: text, to: text, cause: v.optional(moveCause) }),
  fact(['waits', 'skipped'], { reason: unitReason }),
  fact(['unplaced'], {
    from: v.optional(text),
    cause: v.optional(moveCause),
    downMachine: v.optional(text),
    /** The most frequent first. `machine` is one of the `count` machines that have this objection. */
    objections: v.optional(v.array(v.object({ machine: text, count, verdict }))),
  }),
  fact(['step-waits'], { waitsFor: stepWaitSchema }),
  fact(['interrupted'], { cause: interruptionCause }),
  fact(['move-dropped'], { to: text }),
  fact(['restored'], { application: text }),
  fact(['revision'], { revision: count, user: text, cause: revisionCauseSchema }),
  fact(['rolling', 'paused', 'rolling-back', 'done', 'rolled-back', 'halted', 'failed-later'], {
    revision: count,
    failure: v.optional(v.object({ unit: text, reason: instanceFailureSchema })),
  }),
  fact(['secret-deleted'], { name: text, version: count }),
  fact(['destroying', 'lost', 'shut-down', 'cordoned', 'draining', 'uncordoned', 'leader', 'brake-ended'], {}),
  fact(['brake'], {
    lostMachines: v.array(text),
    lostCount: count,
    wouldMove: count,
    moved: count,
    allowed: count,
    placedUnits: count,
  }),
  fact(['dropped'], { count }),
  ...rebootFacts,
)

/** Extension: what happened, as a `kind` with fields. Machines are named by ID, and long texts and lists are cut. */
// The intersection gives the union a name of its own, which the compiler keeps in declarations.
export type EventFact = DecodedValue<typeof eventFactSchema> & { readonly kind: string }
