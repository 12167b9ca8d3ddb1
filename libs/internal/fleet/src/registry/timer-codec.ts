/** The value of `job/N/timer-stamp`. Not in fleet. */

import * as v from 'valibot'
import { jsonCodec } from './application-codecs.ts'
import { epochMsSchema } from './stored-value.ts'

/** The time up to which a `Persistent=true` timer has missed no run, in milliseconds since the Unix epoch. */
export type TimerStamp = {
  readonly atMs: number
  /** The timer elapsed at that time. Otherwise it was first started then. */
  readonly hasElapsed: boolean
  /** The machine that wrote the stamp, whose quota it counts for. */
  readonly machine: string
}

export const timerStampSchema = v.object({ atMs: epochMsSchema, hasElapsed: v.boolean(), machine: v.string() })

export const timerStampCodec = jsonCodec<TimerStamp>(timerStampSchema)
