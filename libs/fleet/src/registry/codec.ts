/**
 * The values of fleet's keys. They are written byte for byte as the original writes them. When they are read, unknown
 * fields are skipped, and names match in upper and lower case. A value that cannot be read is a result, never an
 * exception. `stored-value.ts` checks what each field may contain. Source: docs/rules/fleet.md §4 "Unit state JSON",
 * "Reading rules", "Old registries".
 */
import type { UnitOrder, UnitReason, UnitReport } from '@cluster/fleet-api'
import { encodeReport } from '@cluster/fleet-api/internal'
import { renderGoJson } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'
import type { BrakeReason } from '@cluster/scheduler'
import { checkUnitName } from '@cluster/unit-file'
import {
  countOr,
  type DecodeError,
  foldNames,
  isOrderId,
  lineOr,
  linesOr,
  objectOr,
  readFields,
  registryLimits,
  reportOr,
  sanitizeReport,
  textsOf,
  timeOr,
} from './stored-value.ts'

export type JobObject = { readonly name: string /** 40 hex digits. */; readonly hash: string }

/** What a machine says of itself. */
export type MachineObject = {
  readonly id: string
  readonly publicIp: string
  readonly metadata: Readonly<Record<string, string>>
  /** Never leads. */
  readonly engineDisabled: boolean
  /** Its certificate does not let it keep the store. Only for advice: a machine can say anything. */
  readonly isAgent?: boolean | undefined
  readonly version: string
  /** Absent: an original daemon wrote it. */
  readonly hostName?: string | undefined
  /** It follows only its own part of the registry, and needs notices from the leader. */
  readonly seesSlice?: true | undefined
}

/** What systemd says of a unit on one machine. */
export type UnitState = {
  readonly loadState: string
  readonly activeState: string
  readonly subState: string
  readonly machine: string
  /** 40 hex digits. */
  readonly hash: string
  /** Absent: an original agent wrote it. */
  readonly report?: UnitReport | undefined
}

export type EngineLease = {
  readonly machine: string
  /** 0: written by an engine that knew no versions; such a lease may be taken over. */
  readonly version: number
}

/** Who may use the API for what. Ours. */
export type AccessRules = {
  /** Off: whoever can reach the API may do everything. */
  readonly isOn: boolean
  readonly users: ReadonlyMap<string, AccessUser>
}

export type AccessUser = {
  /** As `fleetRules` of `@cluster/auth` know them. */
  readonly roles: readonly string[]
  /** SHA-256 of the user's token, in hex digits. */
  readonly tokenHash?: string | undefined
  /** Names the key with the hash of the user's password. Each password has a new one. */
  readonly passwordId?: string | undefined
}

/** The value of `access/rules`. */
export const encodeAccess = ({ isOn, users }: AccessRules): string =>
  renderGoJson({
    on: isOn,
    users: Object.fromEntries(
      [...users].map(([name, { passwordId, roles, tokenHash }]) => [name, { passwordId, roles, tokenHash }]),
    ),
  })

/** Without a value, access is not limited. With one that cannot be read, it is: nobody has a role. */
export function decodeAccess(value: string | undefined): AccessRules {
  if (value === undefined) return { isOn: false, users: new Map() }
  const fields = readFields(value)
  if (!fields.ok) return { isOn: true, users: new Map() }
  const users = Object.entries(objectOr(fields.value.get('users'))).map(([name, stored]): [string, AccessUser] => {
    const { roles, tokenHash, passwordId } = objectOr(stored)
    return [
      name,
      {
        roles: linesOr(roles) ?? [],
        tokenHash: typeof tokenHash === 'string' ? tokenHash : undefined,
        passwordId: /^[0-9a-f]{32}$/.exec(lineOr(passwordId))?.[0],
      },
    ]
  })
  return { isOn: fields.value.get('on') !== false, users: new Map(users) }
}

/** The value of `unit/HASH`. */
export const encodeUnitText = (text: string): string => renderGoJson({ Raw: text })

export function decodeUnitText(value: string): Result<string, DecodeError> {
  const fields = readFields(value, registryLimits.unitLengthMax)
  if (!fields.ok) return fields
  const text = fields.value.get('raw')
  return typeof text === 'string' ? ok(text) : err({ message: '"Raw" is missing or no text' })
}

/** The value of `job/N/object`. */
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

/** The value of `machines/ID/object`. Metadata keys are sorted. Original readers pass the host name over. */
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
  const hostName = lineOr(fields.value.get('hostname'))
  return ok({
    id,
    ...(hostName === '' ? {} : { hostName }),
    ...(fields.value.get('agent') === true ? { isAgent: true } : {}),
    ...(fields.value.get('seesslice') === true && { seesSlice: true }),
    publicIp: lineOr(fields.value.get('publicip')),
    metadata: textsOf(fields.value.get('metadata')),
    engineDisabled: objectOr(fields.value.get('capabilities'))['DISABLE_ENGINE'] === true,
    version: lineOr(fields.value.get('version')),
  })
}

/** The value of `states/N/ID` and, without a report, of `state/N`. Original readers pass the report over. */
export const encodeUnitState = ({ loadState, activeState, subState, machine, hash, report }: UnitState): string =>
  renderGoJson({
    loadState,
    activeState,
    subState,
    machineState: { ID: machine, PublicIP: '', Metadata: null, Capabilities: null, Version: '' },
    unitHash: hash,
    report: report === undefined ? undefined : encodeReport(sanitizeReport(report)),
  })

/** A state without a machine is none of use: its `machine` is `''`. */
export function decodeUnitState(value: string): Result<UnitState, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const machine = foldNames(objectOr(fields.value.get('machinestate'))).get('id')
  const report = reportOr(fields.value.get('report'))
  return ok({
    loadState: lineOr(fields.value.get('loadstate')),
    activeState: lineOr(fields.value.get('activestate')),
    subState: lineOr(fields.value.get('substate')),
    machine: lineOr(machine),
    hash: lineOr(fields.value.get('unithash')),
    report,
  })
}

/** Something to be done once with a unit. IDs of one unit's orders ascend as texts. Ours. */
export type StoredOrder = Pick<UnitOrder, 'kind'> & { readonly id: string }

/** The value of `job/N/order` and `job/N/order-ID`. */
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

/** Where and with which text a unit has ended by itself, so that it does not run again when it moves. Ours. */
export type EndedRun = {
  readonly machine: string
  /** After another boot of the machine the unit runs again, as it does with systemd alone. Empty: it ran elsewhere. */
  readonly bootId: string
  /** 40 hex digits. Another text has not run yet. */
  readonly hash: string
  /** Why it ended, if it should not have. */
  readonly reason?: UnitReason | undefined
  /** ID of the last order that its machine had taken: the next one is not to take it again. */
  readonly order?: string | undefined
}

/** The value of `job/N/ended`. */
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
  const hash = lineOr(fields.value.get('hash'))
  if (hash === '') return err({ message: '"hash" is missing or no text' })
  const { reason, order } = reportOr(fields.value.get('report')) ?? {}
  return ok({
    machine: lineOr(fields.value.get('machine')),
    bootId: lineOr(fields.value.get('bootid')),
    hash,
    reason,
    order,
  })
}

/** The version of the engine's rules. A registry with a higher one is left to newer engines. */
export const engineVersion = 1

/** Newer than every engine that there will be: while a cluster moves to another store, none of them acts. */
export const migrationEngineVersion = 999

/** The value of `lease/engine-leader`. */
export const encodeLease = ({ machine, version }: EngineLease): string =>
  renderGoJson({ MachineID: machine, Version: version })

/** A value that is no JSON object is the bare machine ID of an engine without a version. */
export function decodeLease(value: string): EngineLease {
  const fields = readFields(value)
  if (!fields.ok) return { machine: lineOr(value), version: 0 }
  return { machine: lineOr(fields.value.get('machineid')), version: countOr(fields.value.get('version')) }
}

/** A machine that is to get no further scheduled units. Ours; the original knows none. */
export type Cordon = {
  /** Its units are to move elsewhere, as far as they fit there. */
  readonly drain: boolean
}

/** The value of `cordon/ID`. */
export const encodeCordon = ({ drain }: Cordon): string => renderGoJson({ drain })

export function decodeCordon(value: string): Result<Cordon, DecodeError> {
  const fields = readFields(value)
  return fields.ok ? ok({ drain: fields.value.get('drain') === true }) : fields
}

/** What the brake holds back, and why. Ours. */
export type BrakeRecord = BrakeReason & {
  /** Since when, in milliseconds since 1970. */
  readonly sinceMs: number
}

/** The value of `brake/held`. */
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
  const lostMachines = linesOr(fields.value.get('lostmachines'))
  if (lostMachines === undefined) return err({ message: '"lostMachines" is not a list of texts' })
  return ok({
    lostMachines,
    wouldMove: countOr(fields.value.get('wouldmove')),
    moved: countOr(fields.value.get('moved')),
    allowed: countOr(fields.value.get('allowed')),
    placedUnits: countOr(fields.value.get('placedunits')),
    sinceMs: timeOr(fields.value.get('sincems')),
  })
}

/** That units may leave these lost machines all the same. Ours. */
export type BrakeRelease = { readonly machines: readonly string[] }

/** The value of `brake/release`. */
export const encodeBrakeRelease = ({ machines }: BrakeRelease): string => renderGoJson({ machines })

export function decodeBrakeRelease(value: string): Result<BrakeRelease, DecodeError> {
  const fields = readFields(value)
  if (!fields.ok) return fields
  const machines = linesOr(fields.value.get('machines'))
  return machines === undefined ? err({ message: '"machines" is not a list of texts' }) : ok({ machines })
}

/** What a machine that sees only its slice has to read, and from which revision on a reading is current. Ours. */
export type Assignment = { readonly machine: number; readonly units: ReadonlyMap<string, number> }

/** The value of `PREFIX-slices/ID/notice`. */
export const encodeAssignment = ({ machine, units }: Assignment): string =>
  JSON.stringify({ machine, units: Object.fromEntries([...units].sort(([a], [b]) => (a < b ? -1 : 1))) })

/** `undefined` for one that cannot be read: it is as good as none. */
export function decodeAssignment(value: string): Assignment | undefined {
  const fields = readFields(value, registryLimits.unitLengthMax)
  if (!fields.ok) return undefined
  const units = Object.entries(objectOr(fields.value.get('units'))).filter(([name]) => checkUnitName(name).ok)
  return {
    machine: countOr(fields.value.get('machine')),
    units: new Map(units.map(([name, at]) => [name, countOr(at)])),
  }
}
