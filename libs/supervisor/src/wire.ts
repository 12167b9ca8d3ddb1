/** The messages between a manager and its supervisor: one JSON object per line over a Unix socket. */
import type { FencingDeadline, JobKind, LoadableUnit, UnitRuntime } from '@cluster/unit-manager'
import { match, P } from 'ts-pattern'
import type { HostIdentity } from './host-specifiers.ts'

/** Both sides must be of the same one; another number after every change of the messages, or of what they are told. */
export const protocolVersion = 5

/** Longest line; a unit file of this size is none. */
export const messageLengthMax = 16 * 1024 * 1024

export type SupervisorSettings = HostIdentity & {
  /** Variables that every process gets beside systemd's own. */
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
  /** Its times are those of `bootMs`. */
  | { readonly method: 'permit'; readonly name: string; readonly permit: FencingDeadline }
  /** Stop everything, then end. */
  | { readonly method: 'end'; readonly timeoutMs: number }

export type Request = { readonly id: number; readonly body: RequestBody }

export type WireError = { readonly code: string; readonly message: string; readonly hint?: string | undefined }

export type Reply = {
  readonly id: number
  readonly units?: readonly (readonly [name: string, runtime: UnitRuntime])[] | undefined
  readonly warnings?: readonly string[] | undefined
  readonly error?: WireError | undefined
}

/** Said without being asked. */
export type Notice = { readonly changed: readonly string[] }

type Fields = Readonly<Record<string, unknown>>
const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
const isText = (value: unknown): value is string => typeof value === 'string'
const isTexts = (value: unknown): value is readonly string[] => Array.isArray(value) && value.every(isText)

/** A line of a manager; undefined for what is none. */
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

/** Settings as they were sent or kept; what cannot be read is the default. */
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

/** A line of a supervisor. */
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
    // the other side was cut off in the middle of a line
    return undefined
  }
}
