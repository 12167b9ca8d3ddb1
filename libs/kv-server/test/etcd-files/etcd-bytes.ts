/** Builds the bytes of etcd's files by field numbers and offsets, without the schemas that are under test. */
import protobuf from 'protobufjs/minimal.js'
import { openBoltBuckets } from '../../src/etcd-files/bolt-reader.ts'
import { type BucketEntries, encodeBoltPages, measureBoltFile } from '../../src/etcd-files/bolt-writer.ts'
import { memoryFile } from '../memory-file.ts'

type Field = number | string | Uint8Array

/** A protobuf message by field numbers. A list is a repeated field, and a string has one character for each byte. */
export function proto(fields: Readonly<Record<number, Field | Field[]>>): Buffer {
  const writer = protobuf.Writer.create()
  for (const [number, values] of Object.entries(fields)) {
    for (const value of [values].flat()) {
      if (typeof value === 'number') writer.uint32(Number(number) * 8).int64(value)
      else writer.uint32(Number(number) * 8 + 2).bytes(typeof value === 'string' ? latin1(value) : value)
    }
  }
  return Buffer.from(writer.finish())
}

export const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1')
export const uint64 = (number: number): Buffer => Buffer.from(number.toString(16).padStart(16, '0'), 'hex')
export const revisionKey = (revision: number, change = 0, mark = ''): Buffer =>
  Buffer.concat([uint64(revision), latin1('_'), uint64(change), latin1(mark)])

export const entry = (key: Buffer | string, value: Buffer = Buffer.of()) => ({ key: Buffer.from(key), value })

/** A bbolt file with the buckets `key` and `meta`, and these. */
export function boltFile(more: BucketEntries): Buffer {
  const buckets = { key: [], meta: [], ...more }
  const measuring = measureBoltFile(buckets)
  let step = measuring.next()
  while (step.done !== true) step = measuring.next()
  return Buffer.concat([step.value, ...encodeBoltPages(buckets)])
}

export const entriesOf = (file: Buffer, bucket: string) =>
  Array.from(openBoltBuckets(memoryFile(file))(bucket), ({ key, value }) => entry(key, value))
