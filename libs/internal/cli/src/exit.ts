/** Exit codes, and printing the error that ends a command. */

import { describeError, errnoOf } from '@cluster/prelude'
import type { Io } from './io.ts'

/** Exit codes of our own programs. A program that imitates another one uses that program's codes. */
export const exitCodes = { done: 0, failed: 1, usage: 2, interrupted: 130 } as const

/** Prints an error to stderr: its message, one line per cause, then the hint. Returns `exitCodes.failed`. */
export function printError(io: Io, error: unknown): number {
  for (const line of describeError(error)) io.stderr.write(`${line}\n`)
  return exitCodes.failed
}

/** Whether `error` comes from an aborted wait or request. */
export const isInterruption = (error: unknown): boolean =>
  error instanceof Error && (error.name === 'AbortError' || errnoOf(error)?.endsWith('/aborted') === true)
