/** The messages between a manager and its supervisor: one JSON object per line over a Unix socket. */
import type { FencingDeadline, JobKind, LoadableUnit, UnitRuntime } from '@cluster/unit-manager'
import { match, P } from 'ts-pattern'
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
export type Notice = { readonly changed: readonly string[] }

type Fields = Readonly<Record<string, unknown>>
const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
const isText = (value: unknown): value is string => typeof value === 'string'
const isTexts = (value: unknown): value is readonly string[] => Array.isArray(value) && value.every(isText)

/** Parses a line from a manager. Returns undefined if it is not a valid request. */
export function parseRequest(line: string): Request | undefined {
  const value = parseObject(line)
  const body = value === undefined ? undefined : parseBody(value['body'])
  const id = value?.['id']
  return typeof id === 'number' && body !== undefined ? { id, body } : undefined
}

const parseBody = (body: unknown): RequestBody | undefined =>
  match(body)
    .with({ method: 'hello', version: P.number, settings: P.optional(P.any) }, ({ method, version, settings }) => ({
      method,
      version,
      settings: parseSettings(settings),
    }))
    .with(
      { method: P.union('list', 'reload') },
      { method: 'load', name: P.string, unit: { text: P.string, hash: P.string } },
      { method: 'unload', name: P.string, timeoutMs: P.number },
      { method: P.union('start', 'stop', 'restart', 'reload-unit'), name: P.string },
      { method: 'permit', name: P.string, permit: { stopAtMs: P.number, killAtMs: P.number } },
      { method: 'end', timeoutMs: P.number },
      (request) => request,
    )
    .otherwise(() => undefined)

/** Parses settings from a request or from the settings file. Invalid parts fall back to the defaults. */
export function parseSettings(value: unknown): SupervisorSettings {
  if (!isFields(value)) return defaultSettings
  const environment = value['environment']
  const machineId = value['machineId']
  const hostName = value['hostName']
  const variables = isFields(environment) ? Object.entries(environment) : []
  return {
    environment: Object.fromEntries(variables.flatMap(([name, text]) => (isText(text) ? [[name, text] as const] : []))),
    ...(isText(machineId) && { machineId }),
    ...(isText(hostName) && { hostName }),
  }
}

/** Parses a line from the supervisor. Returns undefined if it is invalid. */
export function parseAnswer(line: string): Reply | Notice | undefined {
  const value = parseObject(line)
  if (value === undefined) return undefined
  const changed = value['changed']
  if (isTexts(changed)) return { changed }
  const id = value['id']
  const units: unknown = value['units']
  const warnings = value['warnings']
  const error = value['error']
  if (typeof id !== 'number') return undefined
  return {
    id,
    ...(Array.isArray(units) && { units: units.filter(isEntry) }),
    ...(isTexts(warnings) && { warnings }),
    ...(isWireError(error) && { error }),
  }
}

const isEntry = (value: unknown): value is readonly [string, UnitRuntime] =>
  Array.isArray(value) && isText(value[0]) && isRuntime(value[1])

const isRuntime = (value: unknown): value is UnitRuntime =>
  isFields(value) && isText(value['loadState']) && isText(value['activeState']) && isText(value['subState'])

const isWireError = (value: unknown): value is WireError =>
  isFields(value) && isText(value['code']) && isText(value['message'])

function parseObject(line: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(line)
    return isFields(value) ? value : undefined
  } catch {
    // The peer was disconnected in the middle of a line.
    return undefined
  }
}
