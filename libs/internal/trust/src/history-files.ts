/** What a machine remembers of the store's history, on its disk. See docs/formats/authority.md. */
import { readFile, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { writeFileAtomic } from '@cluster/fs'
import * as v from 'valibot'
import { linksSchema, parseRecord } from './records.ts'
import { statementSchema } from './signed-statement.ts'
import { memberStateSchema, positionSchema, stalenessSchema } from './store-history.ts'

/** A file with one JSON value. One that is missing or malformed has none. */
export type RecordFile<Value> = {
  readonly read: () => Promise<Value | undefined>
  readonly write: (value: Value) => Promise<void>
  readonly remove: () => Promise<void>
}

const createRecordFile = <Value>(path: string, schema: v.GenericSchema<unknown, Value>): RecordFile<Value> => ({
  read: async () => parseRecord(schema, await readFile(path, 'utf8').catch(() => undefined)),
  write: (value) => writeFileAtomic(path, JSON.stringify(value), { mode: 0o600, fsync: true }),
  remove: () => rm(path, { force: true }),
})

const savedSchema = v.object({
  ...v.pick(memberStateSchema, ['member', 'position', 'keys']).entries,
  links: linksSchema,
})

const fenceSchema = v.object({ ...stalenessSchema.entries, witness: memberStateSchema })

const seenSchema = v.object({ position: positionSchema, evidence: v.optional(statementSchema) })

/** What a member has last read in its store, for the times when that is not open. */
export type SavedHistory = v.InferOutput<typeof savedSchema>
/** Why a member is fenced, and the state of the member that has proved it. */
export type Fence = v.InferOutput<typeof fenceSchema>
/** The latest position that an agent has followed. For a store with one member, also that member's signed statement. */
export type SeenHistory = v.InferOutput<typeof seenSchema>

export type MemberHistoryFiles = {
  readonly saved: RecordFile<SavedHistory>
  readonly fence: RecordFile<Fence>
  readonly generation: RecordFile<number>
}

/** History and fence describe one copy of the store, so they are in its directory, and go when that is replaced. */
export const openMemberHistoryFiles = (storeDirectory: string): MemberHistoryFiles => ({
  saved: createRecordFile(join(storeDirectory, '.history'), savedSchema),
  fence: createRecordFile(join(storeDirectory, '.fenced'), fenceSchema),
  generation: createRecordFile(`${resolve(storeDirectory)}.generation`, v.number()),
})

export const openSeenHistoryFile = (path: string): RecordFile<SeenHistory> => createRecordFile(path, seenSchema)

const watermarkSchema = v.object({ generation: v.number(), revision: v.number() })

/** The generation of an etcd, and the revision of its last lasting change, as a member has seen them. */
export type Watermark = v.InferOutput<typeof watermarkSchema>

export const openWatermarkFile = (path: string): RecordFile<Watermark> => createRecordFile(path, watermarkSchema)
