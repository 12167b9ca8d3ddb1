/** Codecs for the values of applications, steps and blobs. None of them is in fleet. */

import { fileEntriesSchema, revisionSchema } from '@cluster/fleet-api'
import { err, ok, portableLatin1Codec, type Result } from '@cluster/prelude'
import type { Application, GroupSteps, Revision, StepRequest } from '@cluster/rollout'
import {
  applicationSchema,
  type BackupRecord,
  backupRecordSchema,
  type DataInventory,
  type DataReport,
  dataInventorySchema,
  dataReportSchema,
  type FileSet,
  groupStepsSchema,
  revisionLimits,
  stepRequestSchema,
} from '@cluster/rollout'
import * as v from 'valibot'
import { type DecodeError, parseStoredJson } from './stored-value.ts'

/** The codec of a JSON value with this schema. */
export function jsonCodec<Value>(schema: v.GenericSchema<unknown, Value>) {
  return {
    schema,
    // Parsing puts the fields into the schema's order, so equal values have equal texts, as compare-and-set needs.
    encode: (value: Value): string => JSON.stringify(v.parse(schema, value)),
    decode: (text: string, lengthMax?: number): Result<Value, DecodeError> => parseStoredJson(schema, text, lengthMax),
  }
}

export const application = jsonCodec<Application>(applicationSchema)
export const groupSteps = jsonCodec<GroupSteps>(groupStepsSchema)
export const backupRecord = jsonCodec<BackupRecord>(backupRecordSchema)
export const dataInventory = jsonCodec<DataInventory>(dataInventorySchema)
export const dataReport = jsonCodec<DataReport>(dataReportSchema)
export const stepRequest = jsonCodec<StepRequest>(stepRequestSchema)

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
