/** Codecs for the values of applications, steps and blobs. None of them is in fleet. */

import { fileEntriesSchema, revisionSchema, sha256Schema } from '@cluster/fleet-api/internal'
import { err, ok, type Result } from '@cluster/prelude'
import { portableLatin1Codec } from '@cluster/prelude/internal'
import type { Application, GroupSteps, Revision, StepRequest } from '@cluster/rollout'
import { applicationStates, type FileSet, rebalanceCause, revisionLimits } from '@cluster/rollout/internal'
import {
  instanceFailureSchema,
  revisionCauseSchema,
  stepCauseSchema,
  stepWaitSchema,
} from '@cluster/rollout/internal/schemas'
import * as v from 'valibot'
import { type DecodeError, parseStoredJson } from './stored-value.ts'

/** The codec of a JSON value with this schema. */
export const jsonCodec = <Value>(schema: v.GenericSchema<unknown, Value>) => ({
  // Parsing puts the fields into the schema's order, so equal values have equal texts, as compare-and-set needs.
  encode: (value: Value): string => JSON.stringify(v.parse(schema, value)),
  decode: (text: string, lengthMax?: number): Result<Value, DecodeError> => parseStoredJson(schema, text, lengthMax),
})

const optionalText = v.optional(v.string())
const flag = v.optional(v.literal(true))
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const updateFailure = v.optional(
  v.object({
    unit: v.string(),
    machine: optionalText,
    reason: instanceFailureSchema,
    log: v.optional(v.array(v.string())),
  }),
)

export const application = jsonCodec<Application>(
  v.object({
    state: v.picklist(applicationStates),
    revisions: v.array(
      v.object({
        number: count,
        sha256: sha256Schema,
        atMs: v.number(),
        user: v.string(),
        cause: revisionCauseSchema,
        outcome: v.optional(v.picklist(['done', 'rolled-back', 'halted', 'superseded'])),
        takenOver: v.optional(v.array(v.string())),
        failure: updateFailure,
      }),
    ),
    good: v.optional(count),
    scale: v.record(v.string(), count),
    scaledUp: v.optional(v.object({ group: v.string(), above: count, atMs: v.number() })),
    isPromoted: flag,
    isForced: flag,
    unitsToStart: v.optional(v.array(v.string())),
    rollbackFailure: updateFailure,
  }),
)

export const groupSteps = jsonCodec<GroupSteps>(
  v.object({
    steps: v.array(
      v.object({
        kind: v.picklist(['update', 'move', 'restart']),
        unit: v.string(),
        machine: optionalText,
        hash: optionalText,
        order: optionalText,
        interrupts: v.optional(v.array(v.string())),
        to: optionalText,
        avoid: v.optional(v.array(v.string())),
        cause: stepCauseSchema,
        interruptedAtMs: v.optional(v.number()),
      }),
    ),
    waitsFor: v.optional(stepWaitSchema),
    standIns: v.optional(v.array(v.string())),
    spares: v.optional(v.array(v.string())),
    spareCreatedAtMs: v.optional(v.number()),
    recoveries: v.optional(
      v.array(
        v.object({
          instance: v.string(),
          hash: v.string(),
          attempts: count,
          restartedOn: optionalText,
          failedOn: v.array(v.object({ machine: v.string(), atMs: v.number() })),
        }),
      ),
    ),
  }),
)

export const stepRequest = jsonCodec<StepRequest>(
  v.object({
    kind: v.picklist(['update', 'move', 'restart']),
    hash: optionalText,
    failure: updateFailure,
    machine: optionalText,
    to: optionalText,
    order: optionalText,
    isForced: flag,
    leavesData: flag,
    cause: v.optional(v.literal(rebalanceCause)),
    after: optionalText,
  }),
)

/** Base64, because etcd's v2 API stores only text. */
export const blob = {
  encode: (bytes: Uint8Array): string => btoa(portableLatin1Codec.latin1Slice(bytes, 0, bytes.length)),
  decode(text: string): Result<Uint8Array, DecodeError> {
    const [, digits] = /^([A-Za-z0-9+/]*)={0,2}$/.exec(text) ?? []
    if (digits === undefined || digits.length % 4 === 1) return err({ message: 'not base64' })
    const binary = atob(digits)
    const bytes = new Uint8Array(binary.length)
    for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at)
    return ok(bytes)
  },
}

const fileSet = jsonCodec<FileSet>(v.object({ files: fileEntriesSchema }))
const revision = jsonCodec<Revision>(revisionSchema)

/** Decodes the blob that `FileSet=` names. */
export const decodeFileSet = (bytes: Uint8Array): Result<FileSet, DecodeError> =>
  fileSet.decode(new TextDecoder().decode(bytes), revisionLimits.fileBytesMax)

/** Decodes the blob that a `RevisionRecord` names. */
export const decodeRevision = (bytes: Uint8Array): Result<Revision, DecodeError> =>
  revision.decode(new TextDecoder().decode(bytes), revisionLimits.fileBytesMax)
