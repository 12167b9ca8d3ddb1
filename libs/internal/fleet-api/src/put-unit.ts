/** `putUnit` of the client: chooses the route by the form of the content, and finds the template of an instance. */

import type { TargetState } from '@cluster/scheduler'
import type { UnitOption } from '@cluster/unit-file/internal'
import { FleetApiError, isFleetApiError } from './errors.ts'
import type { RouteCaller } from './route-caller.ts'
import { routes } from './routes.ts'
import { type PutUnitResult, putUnitResultSchema } from './schema.ts'

/** The whole content is given as `text` or as `options`. With neither, the content stays as it is. */
export type UnitChange = {
  /** The text of a unit file. */
  readonly text?: string | undefined
  readonly options?: readonly UnitOption[] | undefined
  /** Absent: a new or replaced unit is `inactive`; but with `text` and a hash in `onlyIf`, it keeps its target state. */
  readonly targetState?: TargetState | undefined
  /**
   * Write only if the unit still has this hash (`hashOptions` of `@cluster/unit-file`), or with `absent` only if it does
   * not exist. Otherwise `fleet-api/refused` is thrown, with status 412.
   */
  readonly onlyIf?: { readonly hash: string } | 'absent' | undefined
  /** Have the leader replace a running unit in steps, one instance of its group at a time. `MaxUnavailable=` implies it. */
  readonly isRolling?: boolean | undefined
  /** For those steps, instances that are unavailable already do not count against the budget. */
  readonly isForced?: boolean | undefined
}

export async function putUnit(
  caller: RouteCaller,
  name: string,
  { text, options, targetState, onlyIf, isRolling, isForced, ...unknown }: UnitChange,
  signal: AbortSignal | undefined,
): Promise<PutUnitResult> {
  const [field] = Object.keys(unknown)
  if (field !== undefined) throw invalidChange(name, `the unknown field "${field}"`)
  if (text !== undefined && options !== undefined) throw invalidChange(name, 'both "text" and "options"')
  if (text !== undefined) {
    const headers = conditionHeaders(onlyIf)
    const reply = await caller.send(routes.putUnitText, {
      name,
      input: { text, targetState, isRolling, isForced },
      headers,
      signal,
    })
    return reply.decode(routes.putUnitText.reply, reply.body)
  }
  try {
    return await putOptions(caller, name, { options, targetState, onlyIf, isRolling, isForced }, signal)
  } catch (error) {
    const isMissing = options === undefined && isFleetApiError(error) && error.answer?.message === noContent
    const inherited = isMissing ? await templateOptions(caller, name, signal) : undefined
    if (inherited === undefined) throw error
    return putOptions(caller, name, { options: inherited, targetState, onlyIf }, signal)
  }
}

/**
 * The 409 message for a PUT without content to an unknown unit. The API has no error codes, so the text is matched.
 */
const noContent = 'unit does not exist and options field empty'

async function putOptions(
  { send }: RouteCaller,
  name: string,
  { onlyIf, ...change }: Omit<UnitChange, 'text'>,
  signal: AbortSignal | undefined,
): Promise<PutUnitResult> {
  // RFC 7240. Without this header, fleetd answers 201 or 204 without a body, as the API v1 requires.
  const headers = { Prefer: 'return=representation', ...conditionHeaders(onlyIf) }
  const input = { ...change, name }
  const { body, decode } = await send(routes.putUnit, { name, input, headers, signal })
  return decode(putUnitResultSchema, body)
}

const conditionHeaders = (onlyIf: UnitChange['onlyIf']): Readonly<Record<string, string>> =>
  onlyIf === undefined ? {} : onlyIf === 'absent' ? { 'If-None-Match': '*' } : { 'If-Match': `"${onlyIf.hash}"` }

/** The content of `web@.service` for `web@1.service`; `undefined` if the name is no instance or has no template. */
async function templateOptions(
  { send }: RouteCaller,
  instance: string,
  signal: AbortSignal | undefined,
): Promise<readonly UnitOption[] | undefined> {
  const name = instance.replace(/@.+(\.[^.]+)$/, '@$1')
  if (name === instance) return undefined
  const { status, body, decode } = await send(routes.getUnit, { name, signal })
  return status === 200 ? decode(routes.getUnit.reply, body).options : undefined
}

const invalidChange = (name: string, problem: string): FleetApiError =>
  new FleetApiError('fleet-api/invalid-request', `the change of ${name} has ${problem}`, {
    hint: 'pass "targetState", and the content as either "text" or "options"',
  })
