/** Codecs for the values of coordinated reboots. None of them is in fleet. */
import type { RebootRequest, RebootSlots } from '@cluster/rollout'
import { quiesceRequestSchema, rebootSlotStates, rebootSources, waitSchema } from '@cluster/rollout'
import * as v from 'valibot'
import { jsonCodec } from './application-codecs.ts'
import { epochMsSchema, sanitizeLine } from './stored-value.ts'

const line = v.pipe(v.string(), v.transform(sanitizeLine))
const bootId = v.pipe(v.string(), v.regex(/^[\w-]{1,64}$/))
const quiesce = v.optional(v.array(quiesceRequestSchema))

export const rebootRequestSchema = v.object({
  source: v.picklist(rebootSources),
  bootId,
  atMs: epochMsSchema,
  user: v.optional(line),
  isForced: v.optional(v.literal(true)),
  windowOpensAtMs: v.optional(epochMsSchema),
  hasBegun: v.optional(v.literal(true)),
  problem: v.optional(line),
})

export const rebootRequest = jsonCodec<RebootRequest>(rebootRequestSchema)

export const rebootSlots = jsonCodec<RebootSlots>(
  v.object({
    slots: v.array(
      v.object({
        machine: line,
        state: v.picklist(rebootSlotStates),
        bootId,
        requestedAtMs: epochMsSchema,
        sinceMs: epochMsSchema,
        units: v.optional(v.array(v.object({ unit: line, invocation: v.optional(v.string()) }))),
        quiesce,
        isOverdue: v.optional(v.literal(true)),
        waitsFor: v.optional(waitSchema),
      }),
    ),
    waitsFor: v.optional(waitSchema),
    waits: v.optional(v.array(v.object({ machine: line, waitsFor: waitSchema, sinceMs: epochMsSchema, quiesce }))),
    deferred: v.optional(v.array(line)),
  }),
)
