/**
 * Codecs for the values of registry keys. Encoders produce the same bytes as fleet. Decoders ignore unknown fields,
 * match names case-insensitively as Go does, and return an error instead of throwing. `stored-value.ts` sanitizes the
 * fields. Source: docs/rules/fleet.md §4 "Unit state JSON", "Reading rules", "Old registries".
 */
import type { UnitOrder, UnitReason, UnitReport } from '@cluster/fleet-api'
import { encodeReport } from '@cluster/fleet-api/internal'
import { renderGoJson } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'
import type { BrakeReason } from '@cluster/scheduler'
import { checkUnitName } from '@cluster/unit-file'
import {
  asObject,
  type DecodeError,
  isOrderId,
  lowerCaseFields,
  parseReport,
  readFields,
  registryLimits,
  sanitizeCount,
  sanitizeLine,
  sanitizeLines,
  sanitizeReport,
  sanitizeTime,
  textsOf,
} from './stored-value.ts'

export type JobObject = { readonly name: string /** 40 hex digits. */; readonly hash: string }

/** The value that a machine publishes under its machine key. */
export type MachineObject = {
  readonly id: string
  readonly publicIp: string
  readonly metadata: Readonly<Record<string, string>>
  /** The machine never becomes the leader. */
  readonly engineDisabled: boolean
  /**
   * The machine has an agent's certificate, so it cannot be a store member. Informational only: the machine reports
   * this itself.
   */
  readonly isAgent?: boolean | undefined
  readonly version: string
  /** Absent if the original fleetd wrote the value. */
  readonly hostName?: string | undefined
  /** The machine has `agent_view = slice`, so the leader must write an assignment for it. */
  readonly seesSlice?: true | undefined
}

/** systemd's state of a unit on one machine, as the agent publishes it. */
export type UnitState = {
  readonly loadState: string
  readonly activeState: string
  readonly subState: string
  readonly machine: string
  /** 40 hex digits. */
  readonly hash: string
  /** Absent if the original fleetd wrote the value. */
  readonly report?: UnitReport | undefined
}

export type EngineLease = {
  readonly machine: string
  /** The engine's version. 0 is a lease from before versions existed, which a newer engine may take over. */
  readonly version: number
}

/** The users and roles of the API. Not in fleet. */
export type AccessRules = {
  /** If `false`, every client that can reach the API may do everything. */
  readonly isOn: boolean
  readonly users: ReadonlyMap<string, AccessUser>
}

export type AccessUser = {
  /** Role names, as `fleetRules` of `@cluster/auth` defines them. */
  readonly roles: readonly string[]
  /** SHA-256 of the user's token, in hex digits. */
  readonly tokenHash?: string | undefined
  /** ID of the key that holds the user's password hash. Each new password gets a new ID. */
  readonly passwordId?: string | undefined
}

/** Encodes the value of `access/rules`. */
export const encodeAccess = ({ isOn, users }: AccessRules): string =>
  renderGoJson({
    on: isOn,
    users: Object.fromEntries(
      [...users].map(([name, { passwordId, roles, tokenHash }]) => [name, { passwordId, roles, tokenHash }]),
    ),
  })

/**
 * Decodes the access rules. A missing value means unrestricted access. An invalid one fails closed: no user has a role.
 */
export function decodeAccess(value: string | undefined): AccessRules {
  if (value === undefined) return { isOn: false, users: new Map() }
  const fields = readFields(value)
  if (!fields.ok) return { isOn: true, users: new Map() }
  const users = Object.entries(asObject(fields.value.get('users'))).map(([name, stored]): [string, AccessUser] => {
    const { roles, tokenHash, passwordId } = asObject(stored)
    return [
      name,
      {
        roles: sanitizeLines(roles) ?? [],
        tokenHash: typeof tokenHash === 'string' ? tokenHash : undefined,
        passwordId: /^[0-9a-f]{32}$/.exec(sanitizeLine(passwordId))?.[0],
      },
    ]
  })
  return { isOn: fields.value.get('on') !== false, users: new Map(users) }
}

/** Encodes the value of `unit/HASH`. */
export const encodeUnitText = (text: string): string => renderGoJson({ Raw: text })

export function decodeUnitText(value: string): Result<string, DecodeError> {
  const fields = readFields(value, registryLimits.unitLengthMax)
  if (!fields.ok) return fields
  const text = fields.value.get('raw')
  return typeof text === 'string' ? ok(text) : err({ message: '"Raw" is missing or no text' })
}

/** Encodes the value of `job/N/object`. */
export const encodeJobObject = ({ name, hash }: JobObject): string =>
  renderGoJson({ Name: name, UnitHash: (hash.match(/../g) ?? []).map((digits) => Number.parseInt(digits, 16)) })

export function decodeJobObject(value: string): Result<JobObject, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const name = fields.value.get('name')
  if (typeof name !== 'string' || name === '') return err({ message: '"Name" is missing or no text' })
  const bytes = fields.value.get('unithash')
  if (!Array.isArray(bytes) || bytes.length !== 20 || !bytes.every(isByte)) {
    return err({ message: '"UnitHash" is not a list of 20 bytes' })
  }
  return ok({ name, hash: bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('') })
}

const isByte = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 255

/**
 * Encodes the value of `machines/ID/object`, with sorted metadata keys. The original fleet ignores our additional
 * fields.
 */
export const encodeMachine = ({
  id,
  publicIp,
  metadata,
  engineDisabled,
  isAgent,
  version,
  hostName,
  seesSlice,
}: MachineObject): string =>
  renderGoJson({
    ID: id,
    PublicIP: publicIp,
    Metadata: Object.fromEntries(Object.entries(metadata).sort(([a], [b]) => (a < b ? -1 : 1))),
    Capabilities: { DISABLE_ENGINE: engineDisabled, GRPC: false },
    Version: version,
    HostName: hostName,
    Agent: isAgent || undefined,
    SeesSlice: seesSlice,
  })

export function decodeMachine(value: string): Result<MachineObject, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const id = fields.value.get('id')
  if (typeof id !== 'string' || id === '') return err({ message: '"ID" is missing or no text' })
  const hostName = sanitizeLine(fields.value.get('hostname'))
  return ok({
    id,
    ...(hostName === '' ? {} : { hostName }),
    ...(fields.value.get('agent') === true ? { isAgent: true } : {}),
    ...(fields.value.get('seesslice') === true && { seesSlice: true }),
    publicIp: sanitizeLine(fields.value.get('publicip')),
    metadata: textsOf(fields.value.get('metadata')),
    engineDisabled: asObject(fields.value.get('capabilities'))['DISABLE_ENGINE'] === true,
    version: sanitizeLine(fields.value.get('version')),
  })
}

/** Encodes the value of `states/N/ID` and, without a report, of `state/N`. The original fleet ignores the report. */
export const encodeUnitState = ({ loadState, activeState, subState, machine, hash, report }: UnitState): string =>
  renderGoJson({
    loadState,
    activeState,
    subState,
    machineState: { ID: machine, PublicIP: '', Metadata: null, Capabilities: null, Version: '' },
    unitHash: hash,
    report: report === undefined ? undefined : encodeReport(sanitizeReport(report)),
  })

/** Decodes a unit state. `machine` is `''` if the value names none. */
export function decodeUnitState(value: string): Result<UnitState, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const machine = lowerCaseFields(asObject(fields.value.get('machinestate'))).get('id')
  const report = parseReport(fields.value.get('report'))
  return ok({
    loadState: sanitizeLine(fields.value.get('loadstate')),
    activeState: sanitizeLine(fields.value.get('activestate')),
    subState: sanitizeLine(fields.value.get('substate')),
    machine: sanitizeLine(machine),
    hash: sanitizeLine(fields.value.get('unithash')),
    report,
  })
}

/** A one-time start, stop or restart of a unit. Later orders have IDs that sort higher as strings. Not in fleet. */
export type StoredOrder = Pick<UnitOrder, 'kind'> & { readonly id: string }

/** Encodes the value of `job/N/order` and `job/N/order-ID`. */
export const encodeOrder = ({ id, kind }: StoredOrder): string => renderGoJson({ id, kind })

export function decodeOrder(value: string): Result<StoredOrder, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const id = fields.value.get('id')
  const kind = fields.value.get('kind')
  if (typeof id !== 'string' || !isOrderId(id)) return err({ message: '"id" is missing or no time' })
  if (kind !== 'start' && kind !== 'stop' && kind !== 'restart') {
    return err({ message: '"kind" is none of start, stop, restart' })
  }
  return ok({ id, kind })
}

/** Records that a unit has exited by itself, so that it does not run again when it moves. Not in fleet. */
export type EndedRun = {
  readonly machine: string
  /**
   * The boot in which it ran. After a reboot it runs again, as with systemd alone. Empty if it ran on another machine.
   */
  readonly bootId: string
  /** Hash of the text that ran, 40 hex digits. The record does not apply to another text. */
  readonly hash: string
  /** The diagnosis, if the exit was a problem. */
  readonly reason?: UnitReason | undefined
  /** ID of the last order that the machine had taken, so that the next machine does not repeat it. */
  readonly order?: string | undefined
}

/** Encodes the value of `job/N/ended`. */
export const encodeEndedRun = ({ machine, bootId, hash, ...report }: EndedRun): string =>
  renderGoJson({
    bootId,
    hash,
    machine,
    report:
      report.reason === undefined && report.order === undefined ? undefined : encodeReport(sanitizeReport(report)),
  })

export function decodeEndedRun(value: string): Result<EndedRun, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const hash = sanitizeLine(fields.value.get('hash'))
  if (hash === '') return err({ message: '"hash" is missing or no text' })
  const { reason, order } = parseReport(fields.value.get('report')) ?? {}
  return ok({
    machine: sanitizeLine(fields.value.get('machine')),
    bootId: sanitizeLine(fields.value.get('bootid')),
    hash,
    reason,
    order,
  })
}

/** The version of this engine. If the registry has a higher one, this engine does not schedule. */
export const engineVersion = 1

/** Higher than any real engine version, so that all engines pause during a migration to another store. */
export const migrationEngineVersion = 999

/** Encodes the value of `lease/engine-leader`. */
export const encodeLease = ({ machine, version }: EngineLease): string =>
  renderGoJson({ MachineID: machine, Version: version })

/** A value that is no JSON object is the bare machine ID of an engine without a version. */
export function decodeLease(value: string): EngineLease {
  const fields = readFields(value)
  if (!fields.ok) return { machine: sanitizeLine(value), version: 0 }
  return { machine: sanitizeLine(fields.value.get('machineid')), version: sanitizeCount(fields.value.get('version')) }
}

/** Marks a machine as unschedulable. Not in fleet. */
export type Cordon = {
  /** Whether the machine's units are also moved away, as far as they fit elsewhere. */
  readonly drain: boolean
}

/** Encodes the value of `cordon/ID`. */
export const encodeCordon = ({ drain }: Cordon): string => renderGoJson({ drain })

export function decodeCordon(value: string): Result<Cordon, DecodeError> {
  const fields = readFields(value)
  return fields.ok ? ok({ drain: fields.value.get('drain') === true }) : fields
}

/** The published state of the brake while it holds moves back. Not in fleet. */
export type BrakeRecord = BrakeReason & {
  /** When the brake began to hold, in milliseconds since 1970. */
  readonly sinceMs: number
}

/** Encodes the value of `brake/held`. */
export const encodeBrakeRecord = ({
  lostMachines,
  wouldMove,
  moved,
  allowed,
  placedUnits,
  sinceMs,
}: BrakeRecord): string => renderGoJson({ allowed, lostMachines, moved, placedUnits, sinceMs, wouldMove })

export function decodeBrakeRecord(value: string): Result<BrakeRecord, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const lostMachines = sanitizeLines(fields.value.get('lostmachines'))
  if (lostMachines === undefined) return err({ message: '"lostMachines" is not a list of texts' })
  return ok({
    lostMachines,
    wouldMove: sanitizeCount(fields.value.get('wouldmove')),
    moved: sanitizeCount(fields.value.get('moved')),
    allowed: sanitizeCount(fields.value.get('allowed')),
    placedUnits: sanitizeCount(fields.value.get('placedunits')),
    sinceMs: sanitizeTime(fields.value.get('sincems')),
  })
}

/** An operator's permission to move units off these lost machines despite the brake. Not in fleet. */
export type BrakeRelease = { readonly machines: readonly string[] }

/** Encodes the value of `brake/release`. */
export const encodeBrakeRelease = ({ machines }: BrakeRelease): string => renderGoJson({ machines })

export function decodeBrakeRelease(value: string): Result<BrakeRelease, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const machines = sanitizeLines(fields.value.get('machines'))
  return machines === undefined ? err({ message: '"machines" is not a list of texts' }) : ok({ machines })
}

/**
 * The units that a machine with `agent_view = slice` must read, each with the revision of its last change. `machine` is
 * that revision for the machine's own keys. Not in fleet.
 */
export type Assignment = { readonly machine: number; readonly units: ReadonlyMap<string, number> }

/** Encodes the value of `PREFIX-slices/ID/notice`. */
export const encodeAssignment = ({ machine, units }: Assignment): string =>
  JSON.stringify({ machine, units: Object.fromEntries([...units].sort(([a], [b]) => (a < b ? -1 : 1))) })

/** Returns `undefined` for an invalid value, which counts as no assignment. */
export function decodeAssignment(value: string): Assignment | undefined {
  const fields = readFields(value, registryLimits.unitLengthMax)
  if (!fields.ok) return undefined
  const units = Object.entries(asObject(fields.value.get('units'))).filter(([name]) => checkUnitName(name).ok)
  return {
    machine: sanitizeCount(fields.value.get('machine')),
    units: new Map(units.map(([name, at]) => [name, sanitizeCount(at)])),
  }
}
