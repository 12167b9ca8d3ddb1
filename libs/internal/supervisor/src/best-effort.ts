/** Best-effort reads, for files and processes that may vanish or belong to another user. */

import { accessSync, constants, readFileSync, statSync } from 'node:fs'
import { tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'

/** The text of a file; empty if it cannot be read. */
export const readTextOrEmpty = (path: string, encoding: BufferEncoding = 'utf8'): string =>
  tryOrUndefined(() => readFileSync(path, encoding)) ?? ''

/** Parses JSON text with a schema; undefined if it is truncated or does not match. */
export const tryParseJson = <Output>(schema: v.GenericSchema<unknown, Output>, text: string): Output | undefined =>
  tryOrUndefined(() => v.parse(schema, JSON.parse(text)))

/** Whether the path is a file that this user may execute, or with `isDirectory`, a directory that it may enter. */
export function isExecutable(path: string, type: 'isFile' | 'isDirectory' = 'isFile'): boolean {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path)[type]()
  } catch {
    return false
  }
}
