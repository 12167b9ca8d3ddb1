/**
 * Codecs for the values of registry keys. Encoders produce the same bytes as fleet. Decoders ignore unknown fields,
 * match names case-insensitively as Go does, and return an error instead of throwing. `stored-value.ts` sanitizes the
 * fields. Source: docs/rules/fleet.md §4 "Unit state JSON", "Reading rules", "Old registries".
 */

import type {
  AgentUnitReport,
  Leftover,
  MachineFault,
  MachineOverlay,
  MemoryPressure,
  OneTimeUnitCommand,
  UnitFailureReason,
} from '@cluster/fleet-api'
import { agentUnitReportSchema, encodeWire } from '@cluster/fleet-api'
import { renderGoJson } from '@cluster/go-text'
import { map, ok, type Result } from '@cluster/prelude'
import type { BrakeReason } from '@cluster/scheduler/internal'
import { checkUnitName } from '@cluster/unit-file/internal'
import * as v from 'valibot'
import { jsonCodec } from './application-codecs.ts'
import { sortedByKey } from './snapshot-map.ts'
import {
  absentIfInvalid,
  booleanOrFalseSchema,
  caseInsensitiveObjectSchema,
  type DecodeError,
  encodeWithReport,
  epochMsSchema,
  isUnitCommandId,
  metadataSchema,
  nonNegativeIntegerSchema,
  objectAsMapSchema,
  parseStoredJson,
  registryLimits,
  sanitizedLineSchema,
  sanitizedLinesSchema,
  sanitizeLine,
  unitReportSchema,
  utf8Length,
} from './stored-value.ts'

type Decoded<Value> = Result<Value, DecodeError>

const notAHash = '"UnitHash" is not a list of 20 bytes'
const isByte = (value: unknown): boolean => typeof value === 'number' && (value & 0xff) === value
const requiredText = (message: string) => v.pipe(v.string(message), v.nonEmpty(message))

/** The value of fleet's `job/NAME/object` key: a unit's name, and the hash of its unit file in 40 hex digits. */
export type JobObject = {
  readonly name: string
  readonly hash: string
  /** A rollback has given a oneshot this text, and the change must not run it. Not in fleet. */
  readonly skipsRun?: boolean | undefined
}

/** A member of the store, by its ID, and the port at which a machine cannot reach it. */
export type UnreachedMember = { readonly member: string; readonly port: number }
export const unreachedMembersMax = 9

/** The value that a machine publishes under its machine key. */
export type MachineObject = {
  readonly id: string
  readonly publicIp: string
  readonly metadata: Readonly<Record<string, string>>
  /** The machine never becomes the leader. */
  readonly engineDisabled: boolean
  /** The machine has an agent's certificate, so it cannot be a store member. Self-reported, so only informational. */
  readonly isAgent?: boolean | undefined
  readonly version: string
  /** The highest cluster version that its fleetd implements. See `cluster-version.ts`. */
  readonly clusterVersion?: number | undefined
  /** Absent from a key that fleet 1.0 has left behind. */
  readonly hostName?: string | undefined
  /** The machine has `agent_view = slice`: it reads only its own units, which the leader must list for it. */
  readonly seesSlice?: true | undefined
  /** The machine cannot publish the states of its units, so those in the registry may be wrong. */
  readonly isStale?: true | undefined
  /** Why the machine cannot run units. */
  readonly fault?: MachineFault | undefined
  readonly leftovers?: readonly Leftover[] | undefined
  readonly memoryPressure?: MemoryPressure | undefined
  /** Whether the machine resolves the names of the cluster. Absent if its fleetd does not say. */
  readonly resolvesNames?: boolean | undefined
  readonly overlay?: MachineOverlay | undefined
  /** The machine is shutting down. `announced`: it gets no new units. `draining`: its units move away, too. */
  readonly shutdown?: 'announced' | 'draining' | undefined
  /** What its units may take in all, in the units of `FleetSettings.needs`. Absent if its fleetd does not say. */
  readonly capacity?: Readonly<Record<string, number>> | undefined
  /** Changes with every boot. */
  readonly bootId?: string | undefined
  /** Why its fleetd does not reboot it: "it does not run as root". */
  readonly rebootRefusal?: string | undefined
  /** Its overlay network is configured but does not run, because the machine uses IPv6. */
  readonly overlayNeedsIpv4?: true | undefined
  /** The age recipient to which its secrets are encrypted. */
  readonly recipient?: string | undefined
  /** The working members of the store that it cannot reach. Self-reported, so only informational. */
  readonly unreached?: readonly UnreachedMember[] | undefined
}

/** What the cluster remembers of a machine, also while it is down. The leader writes it. Not in fleet. */
export type MachineRecord = Pick<
  MachineObject,
  'publicIp' | 'metadata' | 'version' | 'clusterVersion' | 'hostName' | 'isAgent'
> & {
  /** The machine has announced an orderly shutdown, and has not registered again since. */
  readonly isShutDown?: true | undefined
  /** The agent was up when the backup was made from which the store is restored, and has not registered since. */
  readonly isAwaited?: true | undefined
  /** When the leader found the machine's key missing, in milliseconds since the Unix epoch. */
  readonly downSinceMs?: number | undefined
}

/** systemd's state of a unit on one machine, as the agent publishes it. */
export type UnitState = {
  readonly loadState: string
  readonly activeState: string
  readonly subState: string
  readonly machine: string
  /** 40 hex digits. */
  readonly hash: string
  /** Absent from a key that fleet 1.0 has left behind, and from `state/N`. */
  readonly report?: AgentUnitReport | undefined
  /** The boot in which the agent saw this state. Absent if `report` is. */
  readonly bootId?: string | undefined
}

const leaseSchema = caseInsensitiveObjectSchema({ machineId: sanitizedLineSchema, version: nonNegativeIntegerSchema })

/** The holder of the engine lease. Version 0 is from before versions existed, and a newer engine may take it over. */
export type EngineLease = { readonly machine: string; readonly version: number }

/** The users and roles of the API. Not in fleet. */
export type AccessRules = {
  /** If `false`, every client that can reach the API may do everything. */
  readonly isOn: boolean
  readonly users: ReadonlyMap<string, AccessUser>
}

const sessionSchema = v.object({
  /** SHA-256 of the login code, in hex digits. */
  codeHash: v.string(),
  codeExpiresAtMs: v.number(),
  /** SHA-256 of the session's token. Absent until the code is used. */
  tokenHash: v.optional(v.string()),
})

/** A login code, and the session that it was exchanged for: see `api/sessions.ts`. */
export type UserSession = v.InferOutput<typeof sessionSchema>

const useSchema = v.object({ atMs: epochMsSchema, address: v.optional(sanitizedLineSchema) })
const usageSchema = v.object({
  createdAtMs: epochMsSchema,
  firstUse: v.optional(useSchema),
  lastUse: v.optional(useSchema),
})

/** When a credential was created, and when and from where it was used: see `api/credentials.ts`. */
export type CredentialUsage = v.InferOutput<typeof usageSchema>

const userSchema = v.object({
  /** Role names, as `fleetAccessRules` of `@cluster/auth` defines them. */
  roles: v.fallback(sanitizedLinesSchema(), []),
  /** SHA-256 of the user's token, in hex digits. */
  tokenHash: absentIfInvalid(v.string()),
  /** ID of the key that holds the user's password hash. Each new password gets a new ID. */
  passwordId: absentIfInvalid(v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/))),
  sessions: absentIfInvalid(v.array(sessionSchema)),
  /** By the ID of the credential. */
  usage: absentIfInvalid(v.record(v.string(), usageSchema)),
})
const accessSchema = caseInsensitiveObjectSchema({
  on: v.fallback(v.boolean(), true),
  users: objectAsMapSchema(v.fallback(userSchema, { roles: [] })),
})

export type AccessUser = v.InferOutput<typeof userSchema>

/** Encodes the value of `access/rules`. */
export const encodeAccessRules = ({ isOn, users }: AccessRules): string =>
  renderGoJson({ on: isOn, users: Object.fromEntries(users) })

/** Decodes the access rules. A missing value allows all access. An invalid one fails closed: no user has a role. */
export function decodeAccessRules(value: string | undefined): AccessRules {
  if (value === undefined) return { isOn: false, users: new Map() }
  const rules = parseStoredJson(accessSchema, value)
  return rules.ok ? { isOn: rules.value.on, users: rules.value.users } : { isOn: true, users: new Map() }
}

/** Encodes the value of `unit/HASH`. */
export const encodeUnitText = (text: string): string => renderGoJson({ Raw: text })

const unitTextSchema = caseInsensitiveObjectSchema({ raw: v.string('"Raw" is missing or no text') })

export const decodeUnitText = (value: string): Decoded<string> =>
  map(parseStoredJson(unitTextSchema, value, registryLimits.unitLengthMax), ({ raw }) => raw)

/** Encodes the value of `job/N/object`. */
export const encodeJobObject = ({ name, hash, skipsRun }: JobObject): string =>
  renderGoJson({
    Name: name,
    UnitHash: (hash.match(/../g) ?? []).map((digits) => Number.parseInt(digits, 16)),
    SkipsRun: skipsRun || undefined,
  })

/** Lookup table from byte to hex digits, for speed: a full read of the registry converts the hash of every unit. */
const hexBytes = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'))

const jobObjectSchema = caseInsensitiveObjectSchema({
  name: requiredText('"Name" is missing or no text'),
  unitHash: v.custom<number[]>((bytes) => Array.isArray(bytes) && bytes.length === 20 && bytes.every(isByte), notAHash),
  skipsRun: v.unknown(),
})

export const decodeJobObject = (value: string): Decoded<JobObject> =>
  map(parseStoredJson(jobObjectSchema, value), ({ name, unitHash, skipsRun }) => ({
    name,
    hash: unitHash.map((byte) => hexBytes[byte]).join(''),
    ...(skipsRun === true && { skipsRun }),
  }))

const sortedObject = <Value>(entries: Iterable<readonly [string, Value]>) => Object.fromEntries(sortedByKey(entries))

/** Encodes the value of `machines/ID/object`, with sorted metadata keys. The original fleetctl ignores our extra fields. */
export const encodeMachine = (machine: MachineObject): string =>
  renderGoJson({
    ID: machine.id,
    PublicIP: machine.publicIp,
    Metadata: sortedObject(Object.entries(machine.metadata)),
    Capabilities: { DISABLE_ENGINE: machine.engineDisabled, GRPC: false },
    Version: machine.version,
    HostName: machine.hostName,
    Agent: machine.isAgent || undefined,
    SeesSlice: machine.seesSlice,
    Shutdown: machine.shutdown,
    Stale: machine.isStale,
    Fault: machine.fault,
    Leftovers: machine.leftovers,
    MemoryPressure: machine.memoryPressure,
    ResolvesNames: machine.resolvesNames,
    Overlay: machine.overlay,
    ClusterVersion: machine.clusterVersion,
    Capacity: machine.capacity,
    BootID: machine.bootId,
    RebootRefusal: machine.rebootRefusal,
    Recipient: machine.recipient,
    OverlayNeedsIPv4: machine.overlayNeedsIpv4,
    Unreached: machine.unreached,
  })

const bootIdSchema = absentIfInvalid(v.pipe(v.string(), v.regex(/^[\w-]{1,64}$/)))
const clusterVersionSchema = absentIfInvalid(v.pipe(v.number(), v.safeInteger(), v.minValue(1)))

const unreachedMemberSchema = v.object({
  member: v.pipe(v.string(), v.maxLength(100)),
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
})

const subnetSchema = v.pipe(v.string(), v.regex(/^[\d.]{7,15}\/\d\d?$/))
const unreachedSubnetSchema = v.object({
  subnet: subnetSchema,
  port: unreachedMemberSchema.entries.port,
  size: v.picklist(['any', 'full']),
})
/** A machine publishes at most this many peers that it cannot reach through the overlay. */
export const unreachedSubnetsMax = 3

const leftoverSchema = v.object({
  // The name becomes part of a command that `status` prints.
  unit: v.pipe(v.string(), v.regex(/^[\w:.\\@-]{1,255}$/)),
  processes: v.pipe(v.array(v.object({ pid: nonNegativeIntegerSchema, program: sanitizedLineSchema })), v.maxLength(3)),
})
/** A machine publishes at most this many services that have left processes. */
export const leftoversMax = 10

export const machineSchema = caseInsensitiveObjectSchema({
  id: requiredText('"ID" is missing or no text'),
  publicIp: sanitizedLineSchema,
  metadata: metadataSchema,
  capabilities: absentIfInvalid(v.object({ DISABLE_ENGINE: booleanOrFalseSchema })),
  version: sanitizedLineSchema,
  hostName: sanitizedLineSchema,
  agent: absentIfInvalid(v.literal(true)),
  seesSlice: absentIfInvalid(v.literal(true)),
  shutdown: absentIfInvalid(v.picklist(['announced', 'draining'])),
  stale: absentIfInvalid(v.literal(true)),
  fault: absentIfInvalid(
    v.object({
      cause: v.picklist(['systemd', 'disk']),
      detail: sanitizedLineSchema,
      isLasting: v.optional(v.boolean()),
    }),
  ),
  leftovers: absentIfInvalid(v.pipe(v.array(leftoverSchema), v.maxLength(leftoversMax))),
  memoryPressure: absentIfInvalid(
    v.object({ largest: v.optional(v.object({ unit: sanitizedLineSchema, bytes: v.number() })) }),
  ),
  resolvesNames: absentIfInvalid(v.boolean()),
  overlay: absentIfInvalid(
    v.object({
      subnet: subnetSchema,
      blockingChain: v.optional(sanitizedLineSchema),
      unreached: v.pipe(v.array(unreachedSubnetSchema), v.maxLength(unreachedSubnetsMax)),
    }),
  ),
  clusterVersion: clusterVersionSchema,
  capacity: absentIfInvalid(v.record(v.string(), v.pipe(v.number(), v.safeInteger(), v.minValue(0)))),
  bootId: bootIdSchema,
  rebootRefusal: absentIfInvalid(v.pipe(v.string(), v.transform(sanitizeLine))),
  overlayNeedsIpv4: absentIfInvalid(v.literal(true)),
  recipient: absentIfInvalid(v.pipe(v.string(), v.regex(/^age1[a-z\d]{58}$/))),
  unreached: absentIfInvalid(v.pipe(v.array(unreachedMemberSchema), v.maxLength(unreachedMembersMax))),
})

export function decodeMachine(value: string): Decoded<MachineObject> {
  const machine = parseStoredJson(machineSchema, value)
  if (!machine.ok) return machine
  const { capabilities, hostName, agent: isAgent, stale: isStale, ...fields } = machine.value
  const engineDisabled = capabilities?.DISABLE_ENGINE === true
  return ok({ ...fields, engineDisabled, hostName: hostName || undefined, isAgent, isStale })
}

const machineRecordSchema = caseInsensitiveObjectSchema({
  isAgent: absentIfInvalid(v.literal(true)),
  downSinceMs: v.optional(epochMsSchema),
  hostName: absentIfInvalid(v.pipe(sanitizedLineSchema, v.nonEmpty())),
  metadata: metadataSchema,
  publicIp: sanitizedLineSchema,
  isShutDown: absentIfInvalid(v.literal(true)),
  isAwaited: absentIfInvalid(v.literal(true)),
  version: sanitizedLineSchema,
  clusterVersion: clusterVersionSchema,
})

export const machineRecordCodec = jsonCodec<MachineRecord>(machineRecordSchema)

/** Encodes the value of `states/N/ID` and, without a report, of `state/N`. The original fleetctl ignores the report. */
export function encodeUnitState(state: UnitState): string {
  const { loadState, activeState, subState, machine, hash, report, bootId } = state
  const machineState = { ID: machine, PublicIP: '', Metadata: null, Capabilities: null, Version: '' }
  const fields = { loadState, activeState, subState, machineState, unitHash: hash }
  if (report === undefined) return renderGoJson(fields)
  // The registry stores a report in the same form as the API sends it.
  return encodeWithReport(report, (fitted) =>
    renderGoJson({ ...fields, bootId, report: encodeWire(agentUnitReportSchema, fitted) }),
  )
}

export const unitStateSchema = caseInsensitiveObjectSchema({
  loadState: sanitizedLineSchema,
  activeState: sanitizedLineSchema,
  subState: sanitizedLineSchema,
  machineState: caseInsensitiveObjectSchema({ id: sanitizedLineSchema }),
  unitHash: sanitizedLineSchema,
  bootId: bootIdSchema,
  report: unitReportSchema,
})

/** Decodes a unit state. `machine` is `''` if the value names none. */
export function decodeUnitState(value: string): Decoded<UnitState> {
  const state = parseStoredJson(unitStateSchema, value)
  if (!state.ok) return state
  const { machineState, unitHash, ...fields } = state.value
  return ok({ ...fields, machine: machineState.id, hash: unitHash })
}

/** A one-time start, stop or restart of a unit. Later commands have IDs that sort higher as strings. Not in fleet. */
export type StoredUnitCommand = Pick<OneTimeUnitCommand, 'kind'> & {
  readonly id: string
  /** The unit was launched when the command was given, so a later stop overrides the command. */
  readonly whileLaunched?: boolean | undefined
}

/** Encodes the value of `job/N/order` and `job/N/order-ID`. */
export const encodeUnitCommand = ({ id, kind, whileLaunched }: StoredUnitCommand): string =>
  renderGoJson({ id, kind, whileLaunched })

const orderSchema = caseInsensitiveObjectSchema({
  id: v.custom<string>((id) => typeof id === 'string' && isUnitCommandId(id), '"id" is missing or no time'),
  kind: v.picklist(['start', 'stop', 'restart', 'reload'], '"kind" is none of start, stop, restart, reload'),
  whileLaunched: v.optional(v.boolean()),
})

export const decodeUnitCommand = (value: string): Decoded<StoredUnitCommand> => parseStoredJson(orderSchema, value)

/** Records that a unit has exited by itself, so that it does not run again when it moves. Not in fleet. */
export type UnitCompletionRecord = {
  readonly machine: string
  /** The boot in which it ran; empty if the unit has moved since. After a reboot it runs again, as with systemd alone. */
  readonly bootId: string
  /** `FleetMachine.hostId` of the machine. The first boot of a successor with the same ID is no reboot. */
  readonly hostId?: string | undefined
  /** `hashProcessOptions` of the unit file that ran. The record no longer applies once a change needs a new process. */
  readonly hash: string
  /** The diagnosis, if the exit was a problem. */
  readonly reason?: UnitFailureReason | undefined
  /** ID of the last start, stop or restart command that the machine took, so the next machine does not repeat it. */
  readonly order?: string | undefined
}

/** Encodes the value of `job/N/ended`. */
export const encodeCompletionRecord = ({ machine, bootId, hostId, hash, ...report }: UnitCompletionRecord): string =>
  report.reason === undefined && report.order === undefined
    ? renderGoJson({ bootId, hash, hostId, machine })
    : encodeWithReport(report, (fitted) =>
        renderGoJson({ bootId, hash, hostId, machine, report: encodeWire(agentUnitReportSchema, fitted) }),
      )

export const endedRunSchema = caseInsensitiveObjectSchema({
  machine: sanitizedLineSchema,
  bootId: sanitizedLineSchema,
  hostId: v.optional(sanitizedLineSchema),
  hash: v.pipe(sanitizedLineSchema, v.nonEmpty('"hash" is missing or no text')),
  report: unitReportSchema,
})

export const decodeCompletionRecord = (value: string): Decoded<UnitCompletionRecord> =>
  map(parseStoredJson(endedRunSchema, value), ({ report, ...run }) => ({
    ...run,
    reason: report?.reason,
    order: report?.order,
  }))

/** The version of fleet 1.0's engine, which the lease always has. It is also the cluster version of a new cluster. */
export const baseEngineVersion = 1

/**
 * Higher than any real engine version, so that all engines pause. `migration` marks the store to which a cluster is
 * moving, and `moved` the store that it has left.
 */
export const pausingEngineVersions = { migration: 999, moved: 997 } as const

/** Why an engine version that is too high pauses the engines. */
export const pauseCauseOf = (version: number): 'migration' | 'moved' | 'other' =>
  (['migration', 'moved'] as const).find((cause) => pausingEngineVersions[cause] === version) ?? 'other'

/** Encodes the value of `lease/engine-leader`. */
export const encodeLease = ({ machine, version }: EngineLease): string =>
  renderGoJson({ MachineID: machine, Version: version })

/** Decodes the engine's leader lease. A value that is not a JSON object is a bare machine ID, from an old fleet. */
export function decodeLease(value: string): EngineLease {
  const lease = parseStoredJson(leaseSchema, value)
  if (!lease.ok) return { machine: sanitizeLine(value), version: 0 }
  return { machine: lease.value.machineId, version: lease.value.version }
}

/** Marks a machine as unschedulable. With `drain`, its units also move away if they fit elsewhere. Not in fleet. */
export type Cordon = Readonly<v.InferOutput<typeof cordonSchema>>

/** Encodes the value of `cordon/ID`. An agent may write at most 256 bytes there, so a long name is left out. */
export const encodeCordon = ({ drain, isForced, by, atMs }: Cordon): string =>
  renderGoJson({ drain, isForced, by: utf8Length(renderGoJson(by ?? '')) > 160 ? undefined : by, atMs })

export const cordonSchema = caseInsensitiveObjectSchema({
  drain: booleanOrFalseSchema,
  /** `drain --force`: instances that are unavailable already do not count against a budget. */
  isForced: absentIfInvalid(v.literal(true)),
  /** The user who asked for it, and when. An agent can write its own cordon, so neither is evidence. */
  by: absentIfInvalid(v.pipe(v.string(), v.transform(sanitizeLine))),
  atMs: v.optional(epochMsSchema),
})

export const decodeCordon = (value: string): Decoded<Cordon> => parseStoredJson(cordonSchema, value)

/** Published while the engine keeps units on lost machines. `sinceMs` is wall-clock time. Not in fleet. */
export type RescheduleBrakeState = BrakeReason & { readonly sinceMs: number }

const brakeRecordSchema = caseInsensitiveObjectSchema({
  lostMachines: sanitizedLinesSchema('"lostMachines" is not a list of texts', Infinity),
  wouldMove: nonNegativeIntegerSchema,
  moved: nonNegativeIntegerSchema,
  allowed: nonNegativeIntegerSchema,
  placedUnits: nonNegativeIntegerSchema,
  sinceMs: epochMsSchema,
})

export const brakeCodec = jsonCodec<RescheduleBrakeState>(brakeRecordSchema)

/** An operator's permission to move units off these lost machines despite the brake. Not in fleet. */
export type RescheduleBrakeRelease = { readonly machines: readonly string[] }

const brakeReleaseSchema = caseInsensitiveObjectSchema({
  machines: sanitizedLinesSchema('"machines" is not a list of texts', Infinity),
})

export const brakeReleaseCodec = jsonCodec<RescheduleBrakeRelease>(brakeReleaseSchema)

/**
 * The units that a machine with `agent_view = slice` must read, each with the revision of its last change. `machine` is
 * that revision for the machine's own keys. Not in fleet.
 */
export type MachineAssignment = {
  readonly machine: number
  readonly units: ReadonlyMap<string, number>
  /** For `StartAfter=`: the states that the machine must read, as `UNIT/MACHINE`, each with its last revision. */
  readonly states: ReadonlyMap<string, number>
}

/** Encodes the list of units that one machine must read: the value of `PREFIX-slices/ID/notice`. */
export const encodeMachineAssignment = ({ machine, units, states }: MachineAssignment): string =>
  JSON.stringify({ machine, units: sortedObject(units), states: states.size === 0 ? undefined : sortedObject(states) })

/** Decodes the list of units that one machine must read; `undefined` if invalid, which counts as no list. */
export function decodeMachineAssignment(value: string): MachineAssignment | undefined {
  const assignment = parseStoredJson(assignmentSchema, value, registryLimits.unitLengthMax)
  if (!assignment.ok) return undefined
  const { machine, units, states = [] } = assignment.value
  return { machine, states: new Map(states), units: new Map([...units].filter(([name]) => checkUnitName(name).ok)) }
}

const assignmentSchema = caseInsensitiveObjectSchema({
  machine: nonNegativeIntegerSchema,
  units: objectAsMapSchema(nonNegativeIntegerSchema),
  states: v.optional(objectAsMapSchema(nonNegativeIntegerSchema)),
})
