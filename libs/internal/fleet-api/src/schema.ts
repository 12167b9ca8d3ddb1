/**
 * The entities of the fleet v1 API. Each schema gives a type, its decoder, its encoder and its part of the OpenAPI
 * document. Fields of fleet's original entities are declared in the order of their wire names, as fleetd writes them.
 * Source: docs/rules/fleet.md §8. "Extension" marks an entity or field that the original fleet does not have.
 */

import {
  dataCopySchema,
  dataFailureSchema,
  homeAnswerSchema,
  instanceFailureSchema,
  repositoryHostSchema,
  snapshotSchema,
  stepCauseSchema,
  stepWaitSchema,
  transferPhases,
  verificationStates,
  verifiedSchema,
  waitSchema,
} from '@cluster/rollout'
import type { Explanation, PlacementVerdict } from '@cluster/scheduler'
import { verdictText } from '@cluster/scheduler/internal'
import { unitFailureKinds } from '@cluster/unit-file/internal'
import * as v from 'valibot'
import { refusal } from './refusal.ts'
import { limitedString, unitText } from './request-limits.ts'
import {
  type DecodedValue,
  isDryRun,
  type Schema,
  stringRecordOf,
  wireObject,
  withMessage,
  withOpenApiDescription,
  withWireConversion,
  withWireName,
} from './wire.ts'

/** A string field that decodes to `''` when it is absent from the JSON. */
const stringOrEmpty = v.optional(v.string(), '')

const optionalBoolean = v.optional(v.boolean())

const optionalTime = (description: string) =>
  withOpenApiDescription(`${description}, in milliseconds since the Unix epoch`, v.optional(v.number()))

const identity = <Value>(value: Value): Value => value
const unlessEmpty = (value: string | undefined): string | undefined => (value === '' ? undefined : value)

/** A string field that is treated as absent when it is empty, in both encoding and decoding. */
export const optionalString = withWireConversion(v.optional(v.string()), unlessEmpty, unlessEmpty)

/** As `optionalString`, for a parameter of a query. */
export const queryString = withWireConversion(v.optional(limitedString()), unlessEmpty, unlessEmpty)
export const stringArray = v.array(v.string())

const invalidMachineId = 'machine ID invalid: expect letters, digits, dots, dashes and underscores'

/** `.` and `..` are refused because a store would resolve them as parts of the key's path. */
export const machineIdSchema = (message = invalidMachineId): Schema<string> =>
  v.pipe(v.string(message), v.regex(/^(?!\.+$)[A-Za-z0-9_.-]{1,256}$/, message))

export const errorBody = wireObject({
  error: wireObject({
    code: v.number(),
    message: v.string(),
    refusals: withOpenApiDescription(
      'Extension: the reasons for the refusal that the message describes, as objects',
      v.optional(v.array(refusal)),
    ),
  }),
})

type Page<Item> = { readonly items: readonly DecodedValue<Schema<Item>>[]; readonly nextPageToken?: string | undefined }

/** One page of a list. An empty list is omitted, so an empty last page is `{}`. */
// The return type is explicit: inferred, the declaration file expands `DecodedValue` ten levels deep and never type-checks.
export function listPageSchema<Item>(wireName: string, item: Schema<Item>): Schema<Page<Item>> {
  const items = withWireName(wireName, v.optional(v.array(item), []))
  const nextPageToken = withOpenApiDescription('Where the next page begins; absent on the last page', optionalString)
  return wireObject(wireName < 'nextPageToken' ? { items, nextPageToken } : { nextPageToken, items })
}

const optionPart = v.optional(unitText, '')
export const unitOption = wireObject({ name: optionPart, section: optionPart, value: optionPart })

export const targetState = v.picklist(['inactive', 'loaded', 'launched'])

/** `stopped`: by a command, a forced step or a shutdown. `rebooted`: the machine has come back with another boot ID. */
export const interruptionCause = v.fallback(v.picklist(['stopped', 'machine-lost', 'rebooted']), 'stopped')

const jobResult = wireObject({
  atMs: withOpenApiDescription('When the leader saw the end, in milliseconds since the Unix epoch', v.number()),
  cause: withOpenApiDescription('With interrupted: what has cut the run off', v.optional(interruptionCause)),
  machineId: withWireName('machineID', v.string()),
  reason: withOpenApiDescription('With failed: why', optionalString),
  result: v.fallback(v.picklist(['success', 'failed', 'interrupted']), 'failed'),
})

/** Extension: how a run of a oneshot has ended. */
export type JobResult = DecodedValue<typeof jobResult>

export const unit = wireObject({
  cameFrom: withOpenApiDescription(
    'Extension: the machine that ran the unit before, and has its older log',
    optionalString,
  ),
  currentState: withOpenApiDescription(
    'inactive, loaded or launched; a global unit is inactive in lists',
    optionalString,
  ),
  targetState: withWireName('desiredState', optionalString, 'inactive, loaded or launched'),
  lastRuns: withOpenApiDescription(
    'Extension: for a oneshot, its last run on any machine; for a global oneshot, the last run on each machine where that run did not succeed',
    v.optional(v.array(jobResult)),
  ),
  machineId: withWireName('machineID', optionalString, 'The machine that the unit is placed on'),
  name: v.string(),
  options: v.optional(v.array(unitOption), []),
  waitingSinceMs: optionalTime('Extension, only in a watch with details: since when it has had no machine that is up'),
})

/** A unit: its content, its target state and its placement. `targetState` is whatever the store holds, unchecked. */
export type FleetUnit = DecodedValue<typeof unit>

export const isForced = withWireName(
  'force',
  optionalBoolean,
  'Do not wait for instances that are already unavailable, and stop running jobs',
)

/** Extension: how a running unit gets a new text. */
export const replacementFields = {
  isRolling: withWireName(
    'rolling',
    optionalBoolean,
    'Replace the unit in a rolling update even without MaxUnavailable=',
  ),
  isForced,
}

export const putUnitResultSchema = wireObject({
  hash: withOpenApiDescription("SHA-1 of the unit's content, as its states have it", optionalString),
  kind: v.picklist(['created', 'replaced', 'requested', 'updated']),
  warningKinds: withOpenApiDescription('A stable code for each of the warnings, in the same order', stringArray),
  warnings: withOpenApiDescription('About the content, such as an unknown [X-Fleet] key', stringArray),
})

/**
 * The result of `putUnit`. `updated`: only the target state was set. `hash` identifies the unit file in published unit
 * states. `requested`: the unit keeps its text until the leader takes its step; `listSteps` shows the request.
 */
export type PutUnitResult = DecodedValue<typeof putUnitResultSchema>

const nonEmpty = <Item>(items: readonly Item[] | undefined) => (items?.length === 0 ? undefined : items)

export const unitReason = wireObject({
  about: withOpenApiDescription('The other unit that is missing on the machine, or conflicts', optionalString),
  hint: withOpenApiDescription('The remedy', optionalString),
  invocation: withOpenApiDescription('The invocation ID of the failed run whose output "log" quotes', optionalString),
  kind: withOpenApiDescription(
    'A stable code; programs match on it, not on the text',
    v.fallback(v.picklist(unitFailureKinds), 'unknown'),
  ),
  line: withOpenApiDescription('The line of the unit file: "line 4: ExecStart=/usr/bin/web"', optionalString),
  log: withOpenApiDescription(
    "The unit's last log lines, oldest first",
    withWireConversion(v.optional(stringArray), nonEmpty, nonEmpty),
  ),
  text: withOpenApiDescription('One sentence: "/usr/bin/web is not on this machine"', v.string()),
})

/** Why a unit has failed or has not started. Programs match on `kind`, which is stable, not on `text`. */
export type UnitFailureReason = DecodedValue<typeof unitReason>

const unitStart = wireObject({
  outcome: withOpenApiDescription(
    'With succeeded: the unit became active, exited with status 0, or was skipped because a condition was not met',
    v.optional(v.picklist(['up', 'ended', 'skipped'])),
  ),
  reason: withOpenApiDescription(
    'With failed: the last known reason, while the current report gives no reason',
    v.optional(unitReason),
  ),
  status: v.picklist(['pending', 'succeeded', 'failed']),
})

/**
 * The result of a unit's latest start, as its agent reports it. It applies to the unit file with the state's
 * `hash`, and to the start command in the report's `order` or a later start. `succeeded` is final; a service
 * without readiness notification (`Type=simple`) must first stay active for one second. `failed` changes to
 * `succeeded` if a retry or `Restart=` brings the unit up after all.
 */
export type UnitStartResult = DecodedValue<typeof unitStart>

const jobKinds = ['start', 'stop', 'restart', 'reload'] as const

export const fileConflicts = withOpenApiDescription(
  'Files in writable mounts that the last start has not replaced, because they have changed on the machine too. If checksum is appended to the file record, the next start replaces path',
  v.optional(v.array(wireObject({ path: v.string(), checksum: v.string(), record: v.string() }))),
)

export const agentUnitReportSchema = wireObject({
  /** The paths in its running container whose data a restart deletes. */
  anonymousVolumes: v.optional(v.array(v.string())),
  fetch: withOpenApiDescription(
    'Present while the agent fetches the files or the image of the text with this hash; with a reason if that has failed',
    v.optional(wireObject({ hash: v.string(), reason: v.optional(unitReason) })),
  ),
  fileConflicts,
  hasEnded: withOpenApiDescription(
    'The unit exited by itself. It does not run again when it moves, only when it is started',
    withWireConversion(optionalBoolean, (hasEnded) => hasEnded || undefined, identity),
  ),
  health: withOpenApiDescription(
    'Present in every state of a unit that has a health check. text: why the last check failed',
    v.optional(wireObject({ status: v.picklist(['starting', 'passing', 'failing']), text: optionalString })),
  ),
  ignoredKeys: withOpenApiDescription(
    'The keys of the unit file that have no effect, because the machine runs units without systemd',
    v.optional(stringArray),
  ),
  isInspecting: withWireName(
    'inspecting',
    v.optional(v.literal(true)),
    'Its container has just started, and anonymousVolumes is not known yet',
  ),
  invocation: withOpenApiDescription(
    "systemd's invocation ID of the last run; absent if the unit never ran",
    optionalString,
  ),
  job: withOpenApiDescription(
    "The agent's last systemd job. Its result is running, then done, failed, dependency, timeout, skipped, …",
    v.optional(wireObject({ kind: v.picklist(jobKinds), result: v.string() })),
  ),
  order: withOpenApiDescription(
    'The ID of the last start, stop, restart or reload command that the agent took; "job" belongs to this command or is newer',
    optionalString,
  ),
  quiesced: withOpenApiDescription(
    "The IDs of the leader's requests that the agent acknowledges: this job does not run, and its triggers are stopped",
    v.optional(v.pipe(v.array(v.number()), v.readonly())),
  ),
  isStoppedByTarget: withWireName(
    'stoppedByTarget',
    v.optional(v.literal(true)),
    'The unit was stopped by its target state, not by a stop command. The unit starts again when its target state is launched',
  ),
  isOutdated: withWireName(
    'outdated',
    v.optional(v.literal(true)),
    'The unit still runs with an earlier unit file than the one in this state: the restart or reload has not happened yet',
  ),
  lastFailure: withOpenApiDescription(
    'For a minute after an automatic restart, and in a restart loop: why the run before this one ended',
    v.optional(unitReason),
  ),
  machineText: withOpenApiDescription(
    'The hash of the unit file that a global unit has on this machine during an update, in place of its stored unit file',
    optionalString,
  ),
  optionsHash: withOpenApiDescription(
    "The hash that a client computes from the options of the loaded text, if it is not the state's hash",
    optionalString,
  ),
  ports: withOpenApiDescription('The numbers of its ports, by name', v.optional(v.record(v.string(), v.number()))),
  reason: v.optional(unitReason),
  refusedText: withOpenApiDescription(
    'If reason is about a call that systemd has refused: the hash of the text that the unit should have had then',
    optionalString,
  ),
  restartLoop: withOpenApiDescription(
    'Present while the unit keeps restarting, also in the moments in which it is active',
    v.optional(unitReason),
  ),
  restarts: withOpenApiDescription(
    "systemd's NRestarts: automatic restarts since the last start by fleet or by hand; absent for 0",
    v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0))),
  ),
  start: withOpenApiDescription(
    'The result of the latest start; absent if none has begun, or after a stop',
    v.optional(unitStart),
  ),
  startedAtMs: optionalTime('When this run became active'),
  timer: withOpenApiDescription(
    'Of a timer: when it last elapsed and when it will next, in milliseconds since the Unix epoch',
    v.optional(wireObject({ lastTriggerMs: v.optional(v.number()), nextElapseMs: v.optional(v.number()) })),
  ),
  wasStopped: withOpenApiDescription(
    'Of a oneshot: its last run was ended from outside, by a stop or by SIGTERM',
    v.optional(v.literal(true)),
  ),
})

/** Extension: what an agent reports about a unit beyond systemd's three states. */
export type AgentUnitReport = DecodedValue<typeof agentUnitReportSchema>

const invalidOrder = 'expect an object with "start", "stop", "restart" or "reload" under "kind"'

export const oneTimeUnitCommandSchema = wireObject(
  {
    kind: v.picklist(jobKinds, invalidOrder),
    machineId: withWireName(
      'machineID',
      v.optional(machineIdSchema('"machineID" is not the ID of a machine')),
      'Absent: every machine that has the unit',
    ),
  },
  invalidOrder,
)

/**
 * Extension: a command that the agent runs once, unlike a target state, which it maintains. It starts a unit that has
 * exited, restarts one that runs, or stops one that a socket or timer started.
 */
export type OneTimeUnitCommand = DecodedValue<typeof oneTimeUnitCommandSchema>

export const unitState = wireObject({
  hash: withOpenApiDescription('SHA-1 of the unit text that the machine has loaded', stringOrEmpty),
  machineId: withWireName('machineID', stringOrEmpty),
  name: v.string(),
  // A report in a newer daemon's format must not make the whole list unreadable.
  report: v.fallback(v.optional(agentUnitReportSchema), undefined),
  sinceMs: optionalTime('Extension, only in a watch with details: since when it has been running, or not'),
  activeState: withWireName('systemdActiveState', stringOrEmpty),
  loadState: withWireName('systemdLoadState', stringOrEmpty),
  subState: withWireName('systemdSubState', stringOrEmpty),
})

/** The systemd state of a unit on one machine. `report` is absent from a state that fleet 1.0 has left behind. */
export type FleetUnitState = DecodedValue<typeof unitState>

const metadata = withWireConversion(stringRecordOf(v.string()), identity, (value) =>
  Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1))),
)

const machineFields = {
  cordon: withOpenApiDescription(
    'Extension: cordoned (gets no new units, except global units) or draining (its units move away, too)',
    v.optional(
      withWireConversion(
        v.string(),
        // An unknown cordon state from a newer daemon is read as `cordoned`, which implies less than `draining`.
        (state): 'cordoned' | 'draining' => (state === 'draining' ? state : 'cordoned'),
        identity,
      ),
    ),
  ),
  hostName: withWireName('hostname', optionalString, 'Extension'),
  id: v.string(),
  metadata: v.optional(metadata, {}),
  primaryIp: withWireName('primaryIP', stringOrEmpty),
}

export const machine = wireObject(machineFields)

/** A machine that is up. `primaryIp` is the address at which others reach it, or `''` if there is none. */
export type FleetMachine = DecodedValue<typeof machine>

/** Amounts by name: `memory` in bytes, `cpu` in hundredths of a core, and those of `Resource=`. */
export const amounts = v.record(v.string(), v.number())

export const rebootFields = {
  state: withOpenApiDescription(
    'wanted: the machine waits for its turn to reboot; leaving: its units move away; cleared: the machine reboots; settling: the machine is back',
    v.picklist(['wanted', 'leaving', 'cleared', 'settling']),
  ),
  source: withOpenApiDescription('operator, reboot-required or fleetlock', optionalString),
  user: optionalString,
  isForced: withWireName('force', optionalBoolean),
  requestedAtMs: v.number(),
  slotSinceMs: optionalTime('When the turn of the machine to reboot began'),
  isOverdue: withWireName('overdue', optionalBoolean, 'The turn of the machine to reboot has lasted for 30 minutes'),
  windowOpensAtMs: withOpenApiDescription('Present while its reboot_window is closed', v.optional(v.number())),
  waitsFor: withOpenApiDescription('Why the next state has not begun', v.optional(withMessage(waitSchema))),
  problem: withOpenApiDescription('Why fleetd could not reboot the machine', optionalString),
  units: withOpenApiDescription(
    'The units that stay on the machine, and are down while it reboots',
    v.optional(stringArray),
  ),
}

export const machineFault = wireObject({
  cause: withOpenApiDescription(
    '`systemd` does not answer, or a `disk` cannot be written',
    v.picklist(['systemd', 'disk']),
  ),
  detail: v.string(),
  isLasting: withWireName('lasting', optionalBoolean, 'The fault has lasted for a minute, so the machine is drained'),
})

/** Extension: why a machine that is up cannot run units, as it reports. It gets no new units. */
export type MachineFault = DecodedValue<typeof machineFault>

export const machineOverlay = wireObject({
  blockingChain: withOpenApiDescription(
    'Family, table and name of a firewall chain that drops the packets for its containers',
    optionalString,
  ),
  subnet: v.string(),
  unreached: withOpenApiDescription(
    'Subnets from whose machines a probe has not come back through the tunnel, with its UDP port and the size that failed',
    v.array(wireObject({ subnet: v.string(), port: v.number(), size: v.picklist(['any', 'full']) })),
  ),
})

/** Extension: a machine's subnet in the overlay, and the result of its probes, as it reports. */
export type MachineOverlay = DecodedValue<typeof machineOverlay>

export const memoryPressure = wireObject({
  largest: withOpenApiDescription(
    'The unit that used the most memory when the memory pressure began',
    v.optional(wireObject({ unit: v.string(), bytes: v.number() })),
  ),
})

/** Extension: present while the processes of a machine stall for lack of memory. */
export type MemoryPressure = DecodedValue<typeof memoryPressure>

export const leftover = wireObject({
  unit: v.string(),
  processes: withOpenApiDescription('The first three', v.array(wireObject({ pid: v.number(), program: v.string() }))),
})

/** Extension: a service that has ended or was unloaded on a machine, and its processes that still run there. */
export type Leftover = DecodedValue<typeof leftover>

export const knownMachine = wireObject({
  ...machineFields,
  allocated: withOpenApiDescription(
    'What the units on the machine have reserved; absent if they reserve nothing',
    v.optional(amounts),
  ),
  apiMetadata: withOpenApiDescription(
    'Of a machine that is up: the metadata that was set through the API, which alone counts for MachineLabel= and secret set --only',
    v.optional(metadata),
  ),
  capacity: withOpenApiDescription(
    'Of a machine that is up: memory in bytes, cpu in hundredths of a core, and other amounts',
    v.optional(amounts),
  ),
  cordonedAtMs: optionalTime('When it was cordoned'),
  cordonedBy: withOpenApiDescription('The user who cordoned the machine', optionalString),
  downSinceMs: optionalTime('When the machine was found missing'),
  fault: withOpenApiDescription('Why the machine cannot run units, although it is up', v.optional(machineFault)),
  bootId: withWireName('bootID', optionalString, 'Changes with every boot; absent while the machine is down'),
  isAwaited: withWireName(
    'awaited',
    optionalBoolean,
    'An agent that has not reconnected since the store was restored; its units wait',
  ),
  resolvesNames: withOpenApiDescription('Whether it resolves cluster.internal; absent if unknown', optionalBoolean),
  isEngineDisabled: withWireName('engineDisabled', optionalBoolean, 'A member with disable_engine'),
  leftovers: withOpenApiDescription(
    'The first ten services that have ended on the machine, but have left processes running',
    v.optional(v.array(leftover)),
  ),
  memoryPressure: withOpenApiDescription(
    'Present while its processes stall for lack of memory',
    v.optional(memoryPressure),
  ),
  overlay: withOpenApiDescription(
    'Present if the machine is up and has an overlay with a tunnel',
    v.optional(machineOverlay),
  ),
  overlayNeedsIpv4: withWireName('overlayNeedsIPv4', optionalBoolean, 'Its overlay is off, because it uses IPv6'),
  reboot: withOpenApiDescription('Its entry in GET reboots', v.optional(wireObject(rebootFields))),
  reportedIp: withWireName(
    'reportedIP',
    optionalString,
    'The address that the machine reports, if this address conflicts with primaryIP',
  ),
  role: withOpenApiDescription('As the machine reports it', v.optional(v.picklist(['member', 'agent']))),
  state: v.picklist(['up', 'cordoned', 'draining', 'drained', 'shutting-down', 'shut-down', 'lost']),
  units: withOpenApiDescription(
    'Units that are placed on the machine, and global units that the machine has loaded',
    v.number(),
  ),
  version: withOpenApiDescription('Of its fleetd', optionalString),
  versionSkew: withOpenApiDescription(
    'behind: new features wait for its upgrade. too-old: the cluster uses features that it lacks',
    v.optional(v.picklist(['behind', 'too-old'])),
  ),
})

/** Extension: a machine that is up, or that was up once and has been neither revoked nor forgotten. */
export type FleetKnownMachine = DecodedValue<typeof knownMachine>

/** A change of one metadata key through the API. `remove` also masks a value that the machine's fleet.conf sets. */
export type MetadataChange =
  | { readonly kind: 'set'; readonly machineId: string; readonly key: string; readonly value: string }
  | { readonly kind: 'remove'; readonly machineId: string; readonly key: string }

/** One operation of `PATCH machines`: like JSON Patch, but `value` is an object (docs/rules/fleet.md trap 17). */
export const metadataChange = withWireConversion(
  wireObject({
    op: v.picklist(['add', 'remove', 'replace']),
    path: withOpenApiDescription('/MACHINE/metadata/KEY', limitedString(1024 * 1024)),
    value: withOpenApiDescription(
      'A plain string is accepted, too',
      v.optional(wireObject({ value: limitedString(1024 * 1024) })),
    ),
  }),
  ({ op, path, value }): MetadataChange => {
    const [, machineId = '', , key = ''] = path.split('/')
    return op === 'remove' ? { kind: op, machineId, key } : { kind: 'set', machineId, key, value: value?.value ?? '' }
  },
  (change) => {
    const path = `/${change.machineId}/metadata/${change.key}`
    return change.kind === 'set'
      ? { op: 'add' as const, path, value: { value: change.value } }
      : { op: 'remove' as const, path }
  },
)

export const machineCordon = wireObject({
  drain: withOpenApiDescription('Its units move to other machines, as far as they fit', v.boolean()),
  machineId: withWireName('machineID', v.string()),
})

/** Extension: a machine, up or not, that gets no new scheduled units. With `drain`, its units move away. */
export type FleetCordon = DecodedValue<typeof machineCordon>

const invalidStepRequest = 'expect an object with "move" or "restart" under "kind"'

export const stepRequest = wireObject(
  {
    kind: v.picklist(['move', 'restart'], invalidStepRequest),
    machineId: withWireName(
      'machineID',
      v.optional(machineIdSchema()),
      'restart: one machine of a global unit; absent: each in turn',
    ),
    to: withOpenApiDescription('move: the ID of the new machine; absent: any that fits', v.optional(machineIdSchema())),
    isDryRun,
    isForced,
    leavesData: withWireName('leaveData', optionalBoolean, "move: go ahead although the unit's data stays behind"),
  },
  invalidStepRequest,
)

const homeAnswerText =
  'Present if the home of the unit is lost. Says what answered at the address of the home: a port of the unit, only the machine, or nothing'

export const stepRequestResult = wireObject({
  companions: withOpenApiDescription(
    'move: the units that are tied to this unit by MachineOf=, and move with this unit',
    stringArray,
  ),
  from: withOpenApiDescription('move: the current machine of the unit, or else its home', optionalString),
  homeAnswer: withOpenApiDescription(homeAnswerText, v.optional(homeAnswerSchema)),
  to: withOpenApiDescription(
    'move: the machine to which the unit would move now; absent if a destroyed unit has only lost its home',
    optionalString,
  ),
  startsEmpty: withOpenApiDescription(
    'move with leavesData: the target is the machine that refused to start the unit because its data is missing, and the unit now starts there without the data',
    v.optional(v.literal(true)),
  ),
})

export const updateFailure = v.optional(
  v.object({
    unit: v.string(),
    machine: v.optional(v.string()),
    reason: withMessage(instanceFailureSchema),
    log: v.optional(stringArray),
    invocation: v.optional(v.string()),
  }),
)

/**
 * Why an instance has failed an update. `log` is the part of the failed run's output that has the error, with `…` for lines
 * that are left out. `invocation` identifies that run on `machine`; it is absent if the instance has not run.
 */
export type FleetUpdateFailure = NonNullable<DecodedValue<typeof updateFailure>>

const stepFields = {
  kind: v.picklist(['update', 'move', 'restart']),
  unit: v.string(),
  machineId: withWireName(
    'machineID',
    optionalString,
    "The machine that a unit leaves, or of a global unit's instance",
  ),
  to: optionalString,
}

const cause = withMessage(stepCauseSchema)

export const steps = wireObject({
  groups: v.array(
    wireObject({
      group: withOpenApiDescription('A template, or a single unit', v.string()),
      steps: v.array(wireObject({ ...stepFields, cause })),
      spares: withOpenApiDescription('The instances in excess of Replicas=', v.optional(stringArray)),
      waitsFor: withOpenApiDescription(
        'Why the next update, move or restart of this unit or template waits',
        v.optional(withMessage(stepWaitSchema)),
      ),
    }),
  ),
  requests: withOpenApiDescription(
    'A move is listed until it begins; other requests are listed until their instances have finished the step. A request with "failure" has halted',
    v.array(wireObject({ ...stepFields, cause: optionalString, failure: updateFailure })),
  ),
  transitions: withOpenApiDescription(
    'Units that a move or restart took away while they were ready, and new spares and instances, until ReadyTimeoutSec=',
    v.optional(v.array(wireObject({ unit: v.string(), machineId: stepFields.machineId, cause, ageMs: v.number() }))),
  ),
})

/** Extension: the steps that are under way, each until its instance has passed, and the requests that wait for one. */
export type FleetSteps = DecodedValue<typeof steps>

export const backup = wireObject({
  unit: withOpenApiDescription('The unit with Backup=', v.string()),
  application: v.string(),
  job: withOpenApiDescription('The oneshot that makes the backup; start it to make a backup now', v.string()),
  units: withOpenApiDescription('The unit and its companions, which are saved and moved together', stringArray),
  data: withOpenApiDescription('What is saved: volume:NAME, state:NAME or path:PATH', stringArray),
  excluded: withOpenApiDescription(
    'What is not saved, and stays behind in a move: the data in BackupExclude=, data whose path or volume name is not known, and network file systems',
    stringArray,
  ),
  schedule: v.string(),
  mode: v.picklist(['stop', 'live']),
  latest: withOpenApiDescription('The last good backup', v.optional(snapshotSchema)),
  mayLackSnapshots: withOpenApiDescription(
    'The cluster was restored from a backup, so the repository may have newer snapshots than latest',
    v.optional(v.literal(true)),
  ),
  snapshots: withOpenApiDescription(
    'The newest snapshots in the repository at the last good backup',
    v.array(snapshotSchema),
  ),
  reporters: withOpenApiDescription(
    'The IDs of these snapshots, by the ID of the machine that has made them, or was the first to report them',
    v.optional(v.record(v.string(), stringArray)),
  ),
  lastRun: withOpenApiDescription(
    'The last run of the backup. It has both a snapshot and a failure if its stop has killed a unit',
    v.optional(
      v.object({ endedAtMs: v.number(), snapshot: v.optional(snapshotSchema), failure: v.optional(dataFailureSchema) }),
    ),
  ),
  verified: withOpenApiDescription(
    'The newest snapshot that another machine has restored, with that machine and the time; absent if there is none',
    v.optional(verifiedSchema),
  ),
  verification: withOpenApiDescription(
    'The latest verification of the backup. waiting: the verification waits for a move or restore, or for a free machine. no-machine: no other machine may run the units. A failure stays until a success',
    v.optional(
      v.object({
        id: v.string(),
        state: v.picklist(verificationStates),
        sinceMs: v.number(),
        machine: v.optional(v.string()),
        snapshot: v.optional(snapshotSchema),
        failure: v.optional(dataFailureSchema),
      }),
    ),
  ),
  repositoryHost: withOpenApiDescription(
    'The machine that has the repository, as of the last good backup; absent if it is outside the cluster',
    v.optional(repositoryHostSchema),
  ),
  lateAtMs: withOpenApiDescription('When the next good backup is a whole period late', v.optional(v.number())),
  copies: withOpenApiDescription(
    'Copies on machines that no unit uses, and that nothing deletes',
    v.array(dataCopySchema),
  ),
  transfer: withOpenApiDescription(
    'The latest move or restore. keepsStopped: the units have no usable data, and wait until a restore is done. isSurvey: the units are new, and wait until a search of the repository has found no earlier backup of them. homeAnswer: as for a step request. tiedApplications: other applications that must share the machine, and whose data is elsewhere. migrations: the launched oneshots of the application that have ended, and that a restore does not run again',
    v.optional(
      v.object({
        id: v.string(),
        kind: v.picklist(['move', 'restore']),
        from: v.optional(v.string()),
        to: v.optional(v.string()),
        phase: v.picklist(transferPhases),
        sinceMs: v.number(),
        snapshot: v.optional(snapshotSchema),
        keepsStopped: v.optional(v.literal(true)),
        isSurvey: v.optional(v.literal(true)),
        homeAnswer: v.optional(homeAnswerSchema),
        tiedApplications: v.optional(stringArray),
        migrations: v.optional(stringArray),
        failure: v.optional(dataFailureSchema),
        skipped: v.optional(stringArray),
        stripped: v.optional(stringArray),
      }),
    ),
  ),
})

/** Extension: the backups of a unit and its companions. Times are milliseconds since the Unix epoch. */
export type FleetBackup = DecodedValue<typeof backup>

export const homes = wireObject({
  backups: withOpenApiDescription('Absent if no unit has Backup=', v.optional(v.array(backup))),
  homes: withOpenApiDescription(
    'The machine of each sticky unit, also of destroyed ones. " (replaced)" follows the ID if a new machine has taken it',
    v.array(wireObject({ unit: v.string(), machineId: withWireName('machineID', v.string()) })),
  ),
  dataLocations: withOpenApiDescription(
    'The machines on which a unit with data and without Sticky= has been, oldest first',
    v.array(wireObject({ unit: v.string(), machineIds: withWireName('machineIDs', stringArray) })),
  ),
  dataCopies: withOpenApiDescription(
    'Each volume, state directory and path, with its machine and its last user. isFormer: that unit no longer uses this data',
    v.optional(
      v.array(
        wireObject({
          data: v.string(),
          machineId: withWireName('machineID', v.string()),
          unit: v.string(),
          isFormer: v.optional(v.literal(true)),
        }),
      ),
    ),
  ),
  tiedUnits: withOpenApiDescription(
    'The application of each unit that must share a home with units of another application',
    v.optional(v.array(wireObject({ unit: v.string(), application: v.string() }))),
  ),
  unusedHomes: withOpenApiDescription(
    'The units that may still leave their home, because their first start failed before the program ran',
    v.optional(stringArray),
  ),
})

/** Extension: the machines on which units have data. */
export type FleetHomes = DecodedValue<typeof homes>

const released = withOpenApiDescription('IDs of lost machines whose units an operator allowed to move', stringArray)

export const rescheduleBrakeSchema = withWireConversion(
  v.variant('held', [
    v.object({ held: v.literal(false), released }),
    v.object({
      held: v.literal(true),
      released,
      lostMachines: stringArray,
      wouldMove: withOpenApiDescription('Units that would move now', v.number()),
      moved: withOpenApiDescription('Units that moved shortly before', v.number()),
      allowed: withOpenApiDescription('How many units may move', v.number()),
      placedUnits: v.number(),
      sinceMs: withOpenApiDescription('Milliseconds since 1970', v.number()),
      text: withOpenApiDescription('The reason for the brake, as a sentence', v.string()),
    }),
  ]),
  (wire) => {
    if (!wire.held) return { kind: 'idle' as const, released: wire.released }
    const { held: _, ...counts } = wire
    return { kind: 'held' as const, ...counts }
  },
  (value) => {
    if (value.kind === 'idle') return { held: false as const, released: value.released }
    const { kind: _, ...counts } = value
    return { held: true as const, ...counts }
  },
)

/** Not in the original API: whether the engine has paused rescheduling because many machines were lost at once. */
export type RescheduleBrakeStatus = DecodedValue<typeof rescheduleBrakeSchema>

export const engineLeader = wireObject({
  machineId: withWireName('machineID', optionalString, 'Absent while no machine holds the engine lease'),
  pause: withOpenApiDescription(
    'Present while a key keeps every engine from leading',
    v.optional(
      v.object({
        key: v.string(),
        version: withOpenApiDescription('The value of the key', v.number()),
        clusterVersion: withOpenApiDescription('The value at which the engines lead', v.number()),
        cause: withOpenApiDescription(
          '`migration`: the cluster is moving to this store. `moved`: it has left this store',
          v.picklist(['migration', 'moved', 'other']),
        ),
      }),
    ),
  ),
})

/** Extension: the machine that places units. After it is lost, another one takes over within seconds. */
export type FleetEngineLeader = DecodedValue<typeof engineLeader>

export const machineRole = v.picklist(['member', 'agent'], 'a role is member or agent')

export const machineCertificate = wireObject({
  machineId: withWireName('machineID', v.string()),
  notAfter: withOpenApiDescription('RFC 3339, UTC', v.string()),
  isOverdue: withWireName('overdue', v.boolean(), 'The certificate should have been renewed by now'),
  role: v.optional(v.picklist(['member', 'agent'])),
  address: withOpenApiDescription('The IP address in the certificate', v.optional(v.string())),
  hostName: withOpenApiDescription('The host name that the machine has last reported', v.optional(v.string())),
  joinedAt: withOpenApiDescription('RFC 3339, UTC', optionalString),
  token: withOpenApiDescription('The ID of the token with which it joined', optionalString),
  caNotAfter: withOpenApiDescription('When the newest CA expires; no certificate lasts longer', optionalString),
  isCaExposed: withWireName(
    'caExposed',
    optionalBoolean,
    'A member was revoked during a rotation of the CA, and no later rotation has finished',
  ),
  isRenewing: withWireName('renewing', optionalBoolean, 'A new certificate is due or issued, and not in use yet'),
  hasCurrentCrl: withWireName('currentCRL', optionalBoolean, 'The machine has confirmed the latest revocations'),
  hasLostAddress: withWireName(
    'addressLost',
    optionalBoolean,
    'The machine no longer has the address of its certificate',
  ),
  holdsUpRotation: withOpenApiDescription('The rotation of the CA waits for this machine', optionalBoolean),
  hasCaKey: withWireName(
    'caKey',
    optionalBoolean,
    'Whether a member has the key of the CA; absent until it has said so',
  ),
  backup: withOpenApiDescription(
    'The scheduled backups of a member; absent if it makes none',
    v.optional(
      wireObject({
        at: withOpenApiDescription(
          'When the last backup was made, in RFC 3339; absent if there is none',
          optionalString,
        ),
        isOverdue: withWireName('overdue', v.boolean(), 'A newer backup should exist by now'),
        error: withOpenApiDescription('Why the last attempt failed', optionalString),
      }),
    ),
  ),
})

/** Extension: the certificate that the cluster issued to a machine. */
export type FleetCertificate = DecodedValue<typeof machineCertificate>

export const anomalies = wireObject({
  duplicateMachines: withOpenApiDescription(
    'Machines that are kept out of the cluster because a live machine has their ID',
    v.array(
      wireObject({
        machineId: withWireName('machineID', v.string()),
        primaryIp: withWireName('primaryIP', v.string()),
      }),
    ),
  ),
  staleMachines: withOpenApiDescription('IDs of machines that are up but cannot publish unit states', stringArray),
  unreachedMembers: withOpenApiDescription(
    'Working members of the store that a machine says it cannot reach; absent if there are none',
    v.optional(
      v.array(wireObject({ machineId: withWireName('machineID', v.string()), member: v.string(), port: v.number() })),
    ),
  ),
  unreadableUnits: withOpenApiDescription(
    'Units whose keys in the store are damaged; the list of units omits them',
    v.array(wireObject({ name: v.string(), problem: v.string() })),
  ),
})

/** Extension: the faults that the lists of machines, units and states do not show. */
export type FleetAnomalies = DecodedValue<typeof anomalies>

export const authority = wireObject({
  fingerprint: withOpenApiDescription('The SHA-256 of the newest CA', v.string()),
  isRotating: withWireName('rotating', v.boolean()),
  revoking: withOpenApiDescription('Revoked machines whose keys in the store are not removed yet', stringArray),
  certificates: v.array(machineCertificate),
})

/** Extension: the state of the cluster's CA. */
export type FleetAuthority = DecodedValue<typeof authority>

export const joinToken = wireObject({
  id: v.string(),
  role: machineRole,
  expiresAt: withOpenApiDescription('RFC 3339, UTC', v.string()),
  usesMax: withOpenApiDescription('How many machines may join with the token', v.number()),
  machines: withOpenApiDescription('The IDs of the machines that have joined with the token', stringArray),
})

/** Extension: a join token, without its secret. */
export type FleetJoinToken = DecodedValue<typeof joinToken>

const storeMember = wireObject({
  behind: withOpenApiDescription(
    'How many log entries the member lacks; absent if the member does not answer',
    v.optional(v.number()),
  ),
  id: v.string(),
  leads: v.boolean(),
  name: withOpenApiDescription("Its machine's name or ID; empty until the member has started", v.string()),
  peerProblems: withOpenApiDescription(
    'Those of its problems that are about another member, with the ID of that member',
    v.optional(v.array(wireObject({ about: v.string(), text: v.string() }))),
  ),
  peerUrls: withWireName('peerURLs', stringArray),
  problems: withOpenApiDescription('Health problems that the member reports, a sentence each', v.optional(stringArray)),
  silence: withOpenApiDescription(
    'Why the member has no state although its machine answers: a certificate is refused, its peer port is closed, or the member has returned with old data',
    v.optional(v.picklist(['certificate', 'no-store', 'stale'])),
  ),
  stall: withOpenApiDescription(
    'Why the member cannot acknowledge entries although it answers: its log cannot be written, or it reaches no leader',
    v.optional(v.picklist(['log', 'no-leader'])),
  ),
  unreachedPort: withOpenApiDescription(
    'The port at which the answering machine cannot reach this member. The state shown is then the state that another member sees',
    v.optional(v.number()),
  ),
  votes: withOpenApiDescription('False for a learner, until it has nearly caught up', v.boolean()),
})

/** Extension: a Raft member of the store. `behind` is absent if the member does not answer. */
export type FleetStoreMember = DecodedValue<typeof storeMember>

const conflictSubject = { machine: v.string(), peerUrl: v.string() }

const storeConflict = v.variant('kind', [
  v.object({
    kind: v.literal('stale-member'),
    ...conflictSubject,
    remedy: v.picklist(['rejoin', 'replace', 'new-id', 'recover']),
  }),
  v.object({
    kind: v.literal('second-cluster'),
    ...conflictSubject,
    cause: v.picklist(['restore', 'recover', 'image']),
    isLater: v.boolean(),
  }),
])

/** Extension: a member that has returned with old data, or a member of a cluster that has split off from this one. */
export type FleetStoreConflict = DecodedValue<typeof storeConflict>

export const storeMembership = wireObject({
  isExternal: withWireName('external', optionalBoolean, 'The store is an etcd or kvd that fleetd cannot change'),
  mayFail: withOpenApiDescription(
    'How many more members may fail before quorum is lost; negative without quorum',
    v.number(),
  ),
  members: v.array(storeMember),
  observer: withOpenApiDescription(
    'The ID of the answering machine, if a member has unreachedPort',
    v.optional(v.string()),
  ),
  conflicts: withOpenApiDescription(
    'Members that have returned with old data, and members of a second cluster that has split off from this one',
    v.optional(v.array(storeConflict)),
  ),
  restoredAtMs: withOpenApiDescription(
    'When a member has found that etcd had gone back to an earlier state, in milliseconds since the Unix epoch. Present for an hour after that time',
    v.optional(v.number()),
  ),
  localProblem: withOpenApiDescription(
    'Why the store of the answering machine is down, with the remedy. That machine uses the other members meanwhile',
    v.optional(v.string()),
  ),
})

/** Extension: the members of the cluster's store, and how many more of them may fail before quorum is lost. */
export type FleetStoreMembership = DecodedValue<typeof storeMembership>

const user = wireObject({
  name: v.string(),
  roles: withOpenApiDescription('Such as viewer or operator:web@*', stringArray),
  hasToken: withWireName('token', v.boolean(), 'Whether the user has a token'),
  hasPassword: withWireName('password', v.boolean(), 'Whether the user has a password'),
  sessionCount: withWireName('sessions', v.optional(v.number()), 'How many computers are logged in; absent if none'),
})

/** Extension: a user of the API, with roles such as `viewer` or `operator:web@*`. */
export type FleetUser = DecodedValue<typeof user>

export const accessRules = wireObject({
  isOn: withWireName('on', v.boolean(), 'False: every client that reaches the API has all rights'),
  users: v.array(user),
})

/** Extension: the users of the API, and whether access control is on. */
export type FleetAccessRules = DecodedValue<typeof accessRules>

export const clusterInfo = wireObject({
  members: v.array(
    wireObject({
      machineId: withWireName('machineID', v.string(), 'Empty until the member has started'),
      url: withOpenApiDescription('Where the member serves this API to callers with a token or a password', v.string()),
    }),
  ),
  authorities: withOpenApiDescription('The CA in PEM; during a rotation the old one, then the new one', v.string()),
  revocationLists: withOpenApiDescription('One CRL for each CA, in PEM', v.string()),
})

/** Extension: what a remote client needs to reach the members of the cluster, and to verify them. */
export type FleetClusterInfo = DecodedValue<typeof clusterInfo>

const logLine = wireObject({
  isOomKill: withOpenApiDescription("systemd's report of a kill for lack of memory", v.optional(v.boolean())),
  message: v.string(),
  pid: v.optional(v.number()),
  priority: withOpenApiDescription('syslog priority: 0 emergency … 7 debug', v.optional(v.number())),
  program: v.optional(v.string()),
  timeMs: withOpenApiDescription('Milliseconds since 1970, with a fraction', v.number()),
})

/** Extension: a journal entry of a unit, or of systemd about the unit. */
export type FleetLogLine = DecodedValue<typeof logLine>

export const unitLog = wireObject({ lines: v.array(logLine), machineId: withWireName('machineID', v.string()) })

/** Extension: log lines of a unit on one machine, oldest first. */
export type FleetLog = DecodedValue<typeof unitLog>

export const verdict: Schema<PlacementVerdict> = v.variant('kind', [
  v.object({ kind: v.picklist(['fits', 'cordoned', 'machine-gone', 'avoided']) }),
  v.object({ kind: v.literal('home'), machine: v.string(), unit: v.string() }),
  v.object({ kind: v.literal('port'), port: v.string(), unit: v.string() }),
  v.object({ kind: v.literal('label'), missing: stringArray }),
  v.object({ kind: v.literal('secret-only'), missing: stringArray }),
  v.object({
    kind: v.literal('resource'),
    resource: v.string(),
    needed: v.number(),
    allocated: v.number(),
    capacity: v.optional(v.number()),
  }),
  v.object({
    kind: v.literal('max-per'),
    key: v.string(),
    limit: v.number(),
    value: optionalString,
    count: v.number(),
    unit: optionalString,
  }),
  v.object({ kind: v.literal('machine-id'), required: v.string() }),
  v.object({
    kind: v.literal('metadata'),
    missing: v.array(v.object({ key: v.string(), allowed: stringArray, found: v.optional(v.string()) })),
  }),
  v.object({ kind: v.literal('peer-missing'), peer: v.string() }),
  v.object({
    kind: v.literal('conflict'),
    unit: v.string(),
    declaredBy: v.picklist(['this-unit', 'other-unit']),
    containerName: optionalString,
  }),
  v.object({ kind: v.literal('replace'), unit: v.string(), direction: v.picklist(['replaces', 'replaced-by']) }),
])

const ruleFields = {
  rule: withOpenApiDescription(
    'The rule that decided, such as metadata or conflict; fits if none objected',
    v.string(),
  ),
  text: withOpenApiDescription('The verdict, as a sentence', v.string()),
  verdict: v.fallback(v.optional(verdict), undefined),
}

const machineVerdict = wireObject({
  fits: v.boolean(),
  machineId: withWireName('machineID', v.string()),
  otherFailures: withOpenApiDescription(
    'With all=true: the other rules that keep the unit off this machine; absent if there are none',
    v.optional(v.array(wireObject(ruleFields))),
  ),
  ...ruleFields,
})

/** Whether one machine can run a unit, and by which rule. `verdict` is absent for a rule unknown to this client. */
export type MachinePlacementVerdict = DecodedValue<typeof machineVerdict>

export const placementExplanationSchema = wireObject({
  lines: withOpenApiDescription('The summary, and then the lines about single machines', stringArray),
  machineId: withWireName('machineID', optionalString, 'The machine that the unit is placed on'),
  machines: v.array(machineVerdict),
  situation: withOpenApiDescription(
    'unknown, not-wanted, global, placed, about-to-move, waiting or unreadable',
    v.string(),
  ),
  summary: withOpenApiDescription('The situation, and remarks that concern no single machine', stringArray),
  unit: v.string(),
})

/** Extension: why a unit is placed where it is, or why it is not placed. */
export type PlacementExplanation = DecodedValue<typeof placementExplanationSchema>

/** Converts the scheduler's explanation of a unit's placement to the form that the API returns. */
export function toApiUnitExplanation({ unit, situation, summary, lines, machines }: Explanation): PlacementExplanation {
  return {
    unit,
    situation: situation.kind,
    summary,
    lines,
    machineId: 'machine' in situation ? situation.machine : undefined,
    machines: machines.map(({ machine, verdict, otherFailures }) => ({
      machineId: machine,
      fits: verdict.kind === 'fits' || verdict.kind === 'replace',
      rule: verdict.kind,
      text: verdictText(verdict),
      verdict,
      otherFailures: otherFailures?.map((other) => ({ rule: other.kind, text: verdictText(other), verdict: other })),
    })),
  }
}
