/** `machines`: the machine list, and changes of dynamic metadata. Source: docs/rules/fleet.md §8 "PATCH machines". */

import type { FleetMachine } from '@cluster/fleet-api'
import { addressLabel, metadataChangesMax } from '@cluster/fleet-api'
import { readText } from '@cluster/http'
import { err, ipAddressScope, ok, type Result } from '@cluster/prelude'
import type { RegistryMachine } from '../registry/cluster-view.ts'
import { isJsonObject } from '../registry/stored-value.ts'
import type { RouteHandler } from './context.ts'
import { pagedReply, valuesByKeyOrder } from './pages.ts'
import { caseInsensitiveField, goUnmarshalErrorMessage, parseFirstJsonValue, readStringFields } from './read-json.ts'
import { customReply, type ErrorReply, errorReply, jsonContentType } from './reply.ts'

export const listMachines: RouteHandler<'listMachines'> = (context, call) =>
  pagedReply(context, call, ({ machines }) => valuesByKeyOrder(machines), toFleetMachine)

export function toFleetMachine({ id, effectiveMetadata, publicIp, hostName, cordon }: RegistryMachine): FleetMachine {
  return { id, metadata: effectiveMetadata, primaryIp: publicIp, hostName, cordon: toCordonState(cordon) }
}

export const toCordonState = (cordon: RegistryMachine['cordon']): FleetMachine['cordon'] =>
  cordon && (cordon.drain ? 'draining' : 'cordoned')

/**
 * Validates all changes before it makes the first, and makes all of them even if the client hangs up. If the store
 * fails in the middle, the earlier changes stay.
 */
export const patchMachines: RouteHandler<'changeMetadata'> = async ({ registry }, { request, noteRequest }) => {
  const changes = parseMetadataPatch(await readText(request.body))
  if (!changes.ok) return changes.error
  for (const { machine, name, value } of changes.value) {
    noteRequest('machine', machine, value === '' ? `removal of the label ${name}` : `label ${name}=${value}`)
    await registry.api.setMetadata(machine, name, value)
  }
  return customReply(undefined, { headers: [jsonContentType] })
}

/** One metadata change. An empty `value` removes the key, even if the machine's own configuration sets it. */
export type MetadataWrite = { readonly machine: string; readonly name: string; readonly value: string }

/** Parses the body of `PATCH machines`, with the error messages of the original. */
function parseMetadataPatch(body: string): Result<readonly MetadataWrite[], ErrorReply> {
  const json = parseFirstJsonValue(body)
  if (!json.ok) return err(errorReply(400, json.error.message))
  const list = json.value ?? []
  if (!Array.isArray(list))
    return err(errorReply(400, goUnmarshalErrorMessage(list, 'value of type []api.machineMetadataOp')))
  if (list.length > metadataChangesMax)
    return err(errorReply(400, `send at most ${metadataChangesMax} changes at once`))
  const changes: MetadataWrite[] = []
  for (const item of list) {
    const change = readChange(item ?? {})
    if (!change.ok) return err(errorReply(400, change.error))
    changes.push(change.value)
  }
  return ok(changes)
}

const pathForm = /^\/([^/]+)\/metadata\/([A-Za-z0-9_.-]+)$/

function readChange(item: unknown): Result<MetadataWrite, string> {
  if (!isJsonObject(item)) return err(goUnmarshalErrorMessage(item, 'value of type api.machineMetadataOp'))
  const fields = readStringFields(item, 'machineMetadataOp', ['op', 'path'])
  if (!fields.ok) return fields
  const { op, path } = fields.value
  const value = textOf(caseInsensitiveField(item, 'value'))
  if (value === undefined) return err('invalid value: expect text, or an object with text under "value"')
  if (!['add', 'remove', 'replace'].includes(op)) return err('invalid op: expect add, remove, or replace')
  const [, machine, name] = pathForm.exec(path) ?? []
  // A store would resolve `.` and `..` in a key. Refuse them now, rather than fail after earlier changes were written.
  if (machine === undefined || name === undefined || [machine, name].some((part) => part === '.' || part === '..')) {
    return err('machine metadata path invalid')
  }
  if (op === 'remove') return ok({ machine, name, value: '' })
  if (name === addressLabel && ipAddressScope(value) === undefined)
    return err(`invalid value: ${addressLabel} takes one IP address, such as 10.0.0.5`)
  return value === '' ? err('invalid value: add and replace require a value') : ok({ machine, name, value })
}

/**
 * Accepts `{"value":"x"}` like fleet, or a plain string as fleet documents (docs/rules/fleet.md trap 17).
 */
function textOf(value: unknown): string | undefined {
  if (value === undefined || typeof value === 'string') return value ?? ''
  if (!isJsonObject(value)) return undefined
  const inner = caseInsensitiveField(value, 'value') ?? ''
  return typeof inner === 'string' ? inner : undefined
}
