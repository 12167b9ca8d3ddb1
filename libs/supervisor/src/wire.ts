/** The messages between a manager and its supervisor: one JSON object per line over a Unix socket. */

import type { FencingDeadline, JobKind, LoadableUnit, UnitRuntime } from '@cluster/unit-manager'
import * as v from 'valibot'
import type { HostIdentity } from './host-specifiers.ts'

/** Manager and supervisor must have the same version. Increment it whenever the messages or their meaning change. */
export const protocolVersion = 5

/** The length limit of a message, far above that of any real unit file. */
export const messageLengthMax = 16 * 1024 * 1024

export type SupervisorSettings = HostIdentity & {
  /** Extra environment variables for the processes of all units. */
  readonly environment: Readonly<Record<string, string>>
}

export const defaultSettings: SupervisorSettings = { environment: {} }

export type RequestBody =
  | { readonly method: 'hello'; readonly version: number; readonly settings: SupervisorSettings }
  | { readonly method: 'list' }
  | { readonly method: 'load'; readonly name: string; readonly unit: LoadableUnit }
  | { readonly method: 'unload'; readonly name: string; readonly timeoutMs: number }
  | { readonly method: 'reload' }
  | { readonly method: JobKind | 'reload-unit'; readonly name: string }
  /** Sets the fencing deadline. Its times are on the `bootMs` clock. */
  | { readonly method: 'permit'; readonly name: string; readonly permit: FencingDeadline }
  /** Stops all units, then exits. */
  | { readonly method: 'end'; readonly timeoutMs: number }

export type Request = { readonly id: number; readonly body: RequestBody }

export type WireError = { readonly code: string; readonly message: string; readonly hint?: string | undefined }

export type Reply = {
  readonly id: number
  readonly units?: readonly (readonly [name: string, runtime: UnitRuntime])[] | undefined
  readonly warnings?: readonly string[] | undefined
  readonly error?: WireError | undefined
}

/** The supervisor's unsolicited message that units have changed. */
export type ChangeNotification = { readonly changed: readonly string[] }

const settingsSchema = v.fallback(
  v.object({
    environment: v.record(v.string(), v.string()),
    machineId: v.optional(v.string()),
    hostName: v.optional(v.string()),
  }),
  defaultSettings,
)

const requestSchema = v.object({
  id: v.number(),
  body: v.variant('method', [
    v.object({ method: v.literal('hello'), version: v.number(), settings: settingsSchema }),
    v.object({ method: v.picklist(['list', 'reload']) }),
    v.object({ method: v.literal('load'), name: v.string(), unit: v.object({ text: v.string(), hash: v.string() }) }),
    v.object({ method: v.literal('unload'), name: v.string(), timeoutMs: v.number() }),
    v.object({ method: v.picklist(['start', 'stop', 'restart', 'reload-unit']), name: v.string() }),
    v.object({
      method: v.literal('permit'),
      name: v.string(),
      permit: v.object({ stopAtMs: v.number(), killAtMs: v.number() }),
    }),
    v.object({ method: v.literal('end'), timeoutMs: v.number() }),
  ]),
})

/** Only the states are checked: the supervisor has the same protocol version, so the other fields are trusted. */
const statesSchema = v.object({ loadState: v.string(), activeState: v.string(), subState: v.string() })
const runtimeSchema = v.custom<UnitRuntime>((value) => v.is(statesSchema, value))

const answerSchema = v.union([
  v.object({ changed: v.array(v.string()) }),
  v.object({
    id: v.number(),
    units: v.optional(v.array(v.tuple([v.string(), runtimeSchema]))),
    warnings: v.optional(v.array(v.string())),
    error: v.optional(v.object({ code: v.string(), message: v.string(), hint: v.optional(v.string()) })),
  }),
])

/** Parses a line from a manager. Returns undefined if it is not a valid request. */
export const parseRequest = (line: string): Request | undefined => parseLine(requestSchema, line)

/** Parses a line from the supervisor. Returns undefined if it is invalid. */
export const parseAnswer = (line: string): Reply | ChangeNotification | undefined => parseLine(answerSchema, line)

/** Parses the settings file. Invalid settings are replaced by the defaults. */
export const parseSettings = (value: unknown): SupervisorSettings => v.parse(settingsSchema, value)

function parseLine<Output>(schema: v.GenericSchema<unknown, Output>, line: string): Output | undefined {
  try {
    return v.parse(schema, JSON.parse(line))
  } catch {
    // The peer was disconnected in the middle of a line, or speaks another protocol.
    return undefined
  }
}
