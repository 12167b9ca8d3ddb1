/**
 * Between the wire forms of the fleet v1 API and our model. Wire names (`desiredState`, `systemdSubState`, …) stop here.
 * Source: docs/rules/fleet.md §8 "Entities"; empty fields are left out, keys are in alphabetical order.
 */
import type { JsonValue } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'
import type { UnitOption } from '@cluster/unit-file'
import * as v from 'valibot'
import type {
  FleetAccessRules,
  FleetBrake,
  FleetCertificate,
  FleetCordon,
  FleetEngine,
  FleetLog,
  FleetMachine,
  FleetStore,
  FleetStoreMember,
  FleetUnit,
  FleetUnitState,
  MetadataChange,
  UnitExplanation,
  UnitReason,
  UnitReport,
  WhatIfResult,
} from './schema.ts'
import type { FleetEvent } from './watch.ts'

/** What is wrong with an answer: the place in it, and what was found there. */
export type BadAnswer = { readonly message: string }

/** One page of a list. */
export type Page<Item> = { readonly items: readonly Item[]; readonly nextPageToken: string | undefined }

const text = v.optional(v.string(), '')

const optionSchema = v.pipe(
  v.object({ section: text, name: text, value: text }),
  v.transform(({ section, name, value }): UnitOption => ({ section, name, value })),
)

const unitSchema = v.pipe(
  v.object({
    name: v.string(),
    options: v.optional(v.array(optionSchema), []),
    desiredState: text,
    currentState: text,
    machineID: text,
    cameFrom: text,
  }),
  v.transform(
    ({ name, options, desiredState, currentState, machineID, cameFrom }): FleetUnit => ({
      name,
      options,
      targetState: unlessEmpty(desiredState),
      currentState: unlessEmpty(currentState),
      machineId: unlessEmpty(machineID),
      cameFrom: unlessEmpty(cameFrom),
    }),
  ),
)

const reasonSchema = v.pipe(
  v.object({
    kind: v.string(),
    text: v.string(),
    about: text,
    line: text,
    hint: text,
    log: v.optional(v.array(v.string()), []),
  }),
  v.transform(
    ({ kind, text, about, line, hint, log }): UnitReason => ({
      kind,
      text,
      about: unlessEmpty(about),
      line: unlessEmpty(line),
      hint: unlessEmpty(hint),
      log: log.length === 0 ? undefined : log,
    }),
  ),
)

const reportSchema = v.pipe(
  v.object({
    invocation: text,
    job: v.optional(v.object({ kind: v.picklist(['start', 'stop', 'restart']), result: v.string() })),
    order: text,
    hasEnded: v.optional(v.boolean(), false),
    reason: v.optional(reasonSchema),
    start: v.optional(
      v.object({
        status: v.picklist(['pending', 'succeeded', 'failed']),
        outcome: v.optional(v.picklist(['up', 'ended', 'skipped'])),
        reason: v.optional(reasonSchema),
      }),
    ),
  }),
  v.transform(
    ({ invocation, job, order, hasEnded, reason, start }): UnitReport => ({
      invocation: unlessEmpty(invocation),
      job,
      order: unlessEmpty(order),
      hasEnded: hasEnded || undefined,
      reason,
      start,
    }),
  ),
)

const unitStateSchema = v.pipe(
  v.object({
    name: v.string(),
    machineID: text,
    hash: text,
    systemdLoadState: text,
    systemdActiveState: text,
    systemdSubState: text,
    // What a later daemon says in another form is no reason to refuse its list.
    report: v.fallback(v.optional(reportSchema), undefined),
  }),
  v.transform(
    (wire): FleetUnitState => ({
      name: wire.name,
      machineId: wire.machineID,
      hash: wire.hash,
      loadState: wire.systemdLoadState,
      activeState: wire.systemdActiveState,
      subState: wire.systemdSubState,
      report: wire.report,
    }),
  ),
)

const machineSchema = v.pipe(
  v.object({
    id: v.string(),
    metadata: v.optional(v.record(v.string(), v.string()), {}),
    primaryIP: text,
    hostname: text,
    // A word that a later daemon may have counts as the weaker one.
    cordon: v.optional(
      v.pipe(
        v.string(),
        v.transform((word) => (word === 'draining' ? word : 'cordoned')),
      ),
    ),
  }),
  v.transform(
    ({ id, metadata, primaryIP, hostname, cordon }): FleetMachine => ({
      id,
      metadata,
      primaryIp: primaryIP,
      hostName: unlessEmpty(hostname),
      cordon,
    }),
  ),
)

const cordonsSchema = v.pipe(
  v.object({
    cordons: v.optional(v.array(v.object({ machineID: v.string(), drain: v.optional(v.boolean(), false) })), []),
  }),
  v.transform(({ cordons }) => cordons.map(({ machineID, drain }): FleetCordon => ({ machineId: machineID, drain }))),
)

const count = v.optional(v.number(), 0)
const idList = v.optional(v.array(v.string()), [])
const brakeSchema = v.pipe(
  v.object({
    held: v.boolean(),
    released: idList,
    lostMachines: idList,
    wouldMove: count,
    moved: count,
    allowed: count,
    placedUnits: count,
    sinceMs: count,
    text,
  }),
  v.transform(
    ({ held, released, ...rest }): FleetBrake =>
      held ? { kind: 'held', released, ...rest } : { kind: 'idle', released },
  ),
)

const certificatesSchema = v.pipe(
  v.object({ certificates: v.array(v.object({ machineID: v.string(), notAfter: v.string(), overdue: v.boolean() })) }),
  v.transform(({ certificates }) =>
    certificates.map(({ machineID, notAfter, overdue }) => ({ machineId: machineID, notAfter, isOverdue: overdue })),
  ),
)

/** The answer to `GET certificates`. */
export const decodeCertificates = (value: unknown): Result<readonly FleetCertificate[], BadAnswer> =>
  read(certificatesSchema, value)

export const encodeCertificates = (all: readonly FleetCertificate[]): JsonValue => ({
  certificates: all.map(({ machineId, notAfter, isOverdue }) => ({
    machineID: machineId,
    notAfter,
    overdue: isOverdue,
  })),
})

const storeSchema = v.pipe(
  v.object({
    mayFail: v.number(),
    members: v.array(
      v.pipe(
        v.object({
          id: v.string(),
          name: text,
          peerURLs: idList,
          votes: v.boolean(),
          leads: v.boolean(),
          behind: v.optional(v.number()),
          problems: v.optional(v.array(v.string())),
        }),
        v.transform(({ peerURLs, ...rest }): FleetStoreMember => ({ ...rest, peerUrls: peerURLs })),
      ),
    ),
  }),
  v.transform((store): FleetStore => store),
)

const verdictSchema = v.variant('kind', [
  v.object({ kind: v.picklist(['fits', 'cordoned', 'machine-gone']) }),
  v.object({ kind: v.literal('machine-id'), required: v.string() }),
  v.object({
    kind: v.literal('metadata'),
    missing: v.array(v.object({ key: v.string(), allowed: v.array(v.string()), found: v.optional(v.string()) })),
  }),
  v.object({ kind: v.literal('peer-missing'), peer: v.string() }),
  v.object({
    kind: v.literal('conflict'),
    unit: v.string(),
    declaredBy: v.picklist(['this-unit', 'other-unit']),
  }),
  v.object({ kind: v.literal('replace'), unit: v.string(), direction: v.picklist(['replaces', 'replaced-by']) }),
])

const explanationSchema = v.pipe(
  v.object({
    unit: v.string(),
    situation: text,
    summary: v.optional(v.array(v.string())),
    lines: v.optional(v.array(v.string()), []),
    machineID: text,
    machines: v.optional(
      v.array(
        v.object({
          machineID: v.string(),
          fits: v.optional(v.boolean(), false),
          rule: text,
          text,
          verdict: v.fallback(v.optional(verdictSchema), undefined),
        }),
      ),
      [],
    ),
  }),
  v.transform(
    ({ unit, situation, summary, lines, machineID, machines }): UnitExplanation => ({
      unit,
      situation,
      // An older fleetd has one list, in which the lines about single machines begin with their IDs.
      summary: summary ?? lines.filter((line) => !machines.some(({ machineID: id }) => line.startsWith(`${id}: `))),
      lines,
      machineId: unlessEmpty(machineID),
      machines: machines.map((machine) => ({
        machineId: machine.machineID,
        fits: machine.fits,
        rule: machine.rule,
        text: machine.text,
        verdict: machine.verdict,
      })),
    }),
  ),
)

const pageToken = v.optional(v.string())
const unitPageSchema = v.object({ units: v.optional(v.array(unitSchema), []), nextPageToken: pageToken })
const statePageSchema = v.object({ states: v.optional(v.array(unitStateSchema), []), nextPageToken: pageToken })
const machinePageSchema = v.object({ machines: v.optional(v.array(machineSchema), []), nextPageToken: pageToken })
const errorSchema = v.object({ error: v.object({ code: v.number(), message: v.optional(v.string(), '') }) })

const read = <Out>(schema: v.GenericSchema<unknown, Out>, value: unknown): Result<Out, BadAnswer> => {
  // valibot takes a list for an object without fields, and that for an empty page: no data is not empty data.
  if (Array.isArray(value)) return err({ message: 'the body: Invalid type: Expected Object but received Array' })
  const outcome = v.safeParse(schema, value)
  if (outcome.success) return ok(outcome.output)
  const [issue] = outcome.issues
  const place = v.getDotPath(issue)
  return err({ message: `${place === null ? 'the body' : `"${place}"`}: ${issue.message}` })
}

const lastToken = (token: string | undefined): string | undefined => (token === '' ? undefined : token)

/** A unit as a fleet daemon sent it. Missing fields are empty texts, unknown ones ignored. */
export const decodeUnit = (value: unknown): Result<FleetUnit, BadAnswer> => read(unitSchema, value)

export const decodeExplanation = (value: unknown): Result<UnitExplanation, BadAnswer> => read(explanationSchema, value)

/** The answer to `PUT units/NAME/order`: the order's ID. */
export const decodeOrderId = (value: unknown): Result<string, BadAnswer> =>
  read(
    v.pipe(
      v.object({ id: v.string() }),
      v.transform(({ id }) => id),
    ),
    value,
  )

/** The answer to `GET cordons`. */
export const decodeCordons = (value: unknown): Result<readonly FleetCordon[], BadAnswer> => read(cordonsSchema, value)

const engineSchema = v.pipe(
  v.object({ machineID: text }),
  v.transform(({ machineID }): FleetEngine => ({ machineId: unlessEmpty(machineID) })),
)

/** The answer to `GET engine`. */
export const decodeEngine = (value: unknown): Result<FleetEngine, BadAnswer> => read(engineSchema, value)

const accessSchema = v.pipe(
  v.object({
    on: v.boolean(),
    users: v.array(
      v.object({
        name: v.string(),
        roles: v.array(v.string()),
        token: v.boolean(),
        password: v.optional(v.boolean(), false),
      }),
    ),
  }),
  v.transform(
    ({ on, users }): FleetAccessRules => ({
      isOn: on,
      users: users.map(({ token, password, ...user }) => ({ ...user, hasToken: token, hasPassword: password })),
    }),
  ),
)

/** The answer to `GET access`. */
export const decodeAccessRules = (value: unknown): Result<FleetAccessRules, BadAnswer> => read(accessSchema, value)

/** The answer to `PUT access/USER` with a new token. */
export const decodeToken = (value: unknown): Result<{ readonly token: string }, BadAnswer> =>
  read(v.object({ token: v.string() }), value)

const logSchema = v.pipe(
  v.object({
    machineID: v.string(),
    lines: v.array(
      v.object({
        timeMs: v.number(),
        message: v.string(),
        pid: v.optional(v.number()),
        program: v.optional(v.string()),
        priority: v.optional(v.number()),
      }),
    ),
  }),
  v.transform(({ machineID, lines }): FleetLog => ({ machineId: machineID, lines })),
)

/** The answer to `GET units/NAME/log`. */
export const decodeLog = (value: unknown): Result<FleetLog, BadAnswer> => read(logSchema, value)

/** The answer to `GET brake`. */
export const decodeBrake = (value: unknown): Result<FleetBrake, BadAnswer> => read(brakeSchema, value)

/** The answer to `GET store`. */
export const decodeStore = (value: unknown): Result<FleetStore, BadAnswer> => read(storeSchema, value)

/** One page of `GET units`. */
export function decodeUnitPage(value: unknown): Result<Page<FleetUnit>, BadAnswer> {
  const page = read(unitPageSchema, value)
  return page.ok ? ok({ items: page.value.units, nextPageToken: lastToken(page.value.nextPageToken) }) : page
}

/** One page of `GET state`. */
export function decodeStatePage(value: unknown): Result<Page<FleetUnitState>, BadAnswer> {
  const page = read(statePageSchema, value)
  return page.ok ? ok({ items: page.value.states, nextPageToken: lastToken(page.value.nextPageToken) }) : page
}

/** One page of `GET machines`. */
export function decodeMachinePage(value: unknown): Result<Page<FleetMachine>, BadAnswer> {
  const page = read(machinePageSchema, value)
  return page.ok ? ok({ items: page.value.machines, nextPageToken: lastToken(page.value.nextPageToken) }) : page
}

/** The message of an error body; `undefined` when it is not one. */
export function decodeErrorMessage(value: unknown): string | undefined {
  const body = read(errorSchema, value)
  return body.ok ? body.value.error.message : undefined
}

const unlessEmpty = (value: string | undefined): string | undefined => (value === '' ? undefined : value)

const encodeOption = ({ section, name, value }: UnitOption): JsonValue => ({
  name: unlessEmpty(name),
  section: unlessEmpty(section),
  value: unlessEmpty(value),
})

export const encodeUnit = ({
  name,
  options,
  targetState,
  currentState,
  machineId,
  cameFrom,
}: FleetUnit): JsonValue => ({
  cameFrom,
  currentState: unlessEmpty(currentState),
  desiredState: unlessEmpty(targetState),
  machineID: unlessEmpty(machineId),
  name,
  options: options.length === 0 ? undefined : options.map(encodeOption),
})

/** A report as it stands in the API and in the registry. */
export const encodeReport = ({ invocation, job, order, hasEnded, reason, start }: UnitReport): JsonValue => ({
  hasEnded,
  invocation,
  job: job === undefined ? undefined : { kind: job.kind, result: job.result },
  order,
  reason: reason && encodeReason(reason),
  start: start && { outcome: start.outcome, reason: start.reason && encodeReason(start.reason), status: start.status },
})

const encodeReason = ({ about, hint, kind, line, log, text }: UnitReason): JsonValue => ({
  about,
  hint,
  kind,
  line,
  log,
  text,
})

/** The other way; `undefined` for what is no report. */
export function decodeReport(value: unknown): UnitReport | undefined {
  const report = v.safeParse(reportSchema, value)
  return report.success ? report.output : undefined
}

export const encodeUnitState = (state: FleetUnitState): JsonValue => ({
  hash: unlessEmpty(state.hash),
  machineID: unlessEmpty(state.machineId),
  name: state.name,
  report: state.report === undefined ? undefined : encodeReport(state.report),
  systemdActiveState: unlessEmpty(state.activeState),
  systemdLoadState: unlessEmpty(state.loadState),
  systemdSubState: unlessEmpty(state.subState),
})

export const encodeMachine = ({ id, metadata, primaryIp, hostName, cordon }: FleetMachine): JsonValue => ({
  cordon,
  hostname: hostName,
  id,
  metadata:
    Object.keys(metadata).length === 0
      ? undefined
      : Object.fromEntries(Object.entries(metadata).sort(([a], [b]) => (a < b ? -1 : 1))),
  primaryIP: unlessEmpty(primaryIp),
})

export const encodeExplanation = ({
  unit,
  situation,
  summary,
  lines,
  machineId,
  machines,
}: UnitExplanation): JsonValue => ({
  lines,
  machineID: unlessEmpty(machineId),
  machines: machines.map((machine) => ({
    fits: machine.fits,
    machineID: machine.machineId,
    rule: machine.rule,
    text: machine.text,
    verdict: machine.verdict,
  })),
  situation,
  summary,
  unit,
})

export const encodeCordons = (cordons: readonly FleetCordon[]): JsonValue => ({
  cordons: cordons.map(({ machineId, drain }) => ({ drain, machineID: machineId })),
})

export const encodeAccessRules = ({ isOn, users }: FleetAccessRules): JsonValue => ({
  on: isOn,
  users: users.map(({ name, roles, hasToken, hasPassword }) => ({
    name,
    roles,
    token: hasToken,
    password: hasPassword,
  })),
})

export const encodeBrake = (brake: FleetBrake): JsonValue =>
  brake.kind === 'idle'
    ? { held: false, released: brake.released }
    : {
        allowed: brake.allowed,
        held: true,
        lostMachines: brake.lostMachines,
        moved: brake.moved,
        placedUnits: brake.placedUnits,
        released: brake.released,
        sinceMs: brake.sinceMs,
        text: brake.text,
        wouldMove: brake.wouldMove,
      }

export const encodeStore = ({ mayFail, members }: FleetStore): JsonValue => ({
  mayFail,
  members: members.map(({ id, name, peerUrls, votes, leads, behind, problems }) => ({
    behind,
    id,
    leads,
    name,
    peerURLs: peerUrls,
    problems,
    votes,
  })),
})

export const encodeLog = ({ machineId, lines }: FleetLog): JsonValue => ({
  lines: lines.map(({ message, pid, priority, program, timeMs }) => ({ message, pid, priority, program, timeMs })),
  machineID: machineId,
})

export const encodeEngine = ({ machineId }: FleetEngine): JsonValue => ({ machineID: machineId })

/** One page of a list; an empty list is left out, so that an empty last page is `{}`. */
export const encodePage = (
  name: 'units' | 'states' | 'machines',
  items: readonly JsonValue[],
  nextPageToken: string | undefined,
): JsonValue => {
  const list = items.length === 0 ? undefined : items
  // 'machines' sorts ahead of 'nextPageToken', the other two behind it.
  return name === 'machines' ? { machines: list, nextPageToken } : { nextPageToken, [name]: list }
}

export const encodeError = (status: number, message: string): JsonValue => ({ error: { code: status, message } })

/** The body of `PATCH machines`. Its `value` is an object, unlike in JSON Patch (docs/rules/fleet.md trap 17). */
export const encodeMetadataChanges = (changes: readonly MetadataChange[]): JsonValue =>
  changes.map((change) =>
    change.kind === 'set'
      ? { op: 'add', path: `/${change.machineId}/metadata/${change.key}`, value: { value: change.value } }
      : { op: 'remove', path: `/${change.machineId}/metadata/${change.key}` },
  )

const whatIfSchema = v.object({
  moves: v.array(v.object({ unit: v.string(), from: v.optional(v.string()), to: v.string() })),
  placed: v.array(v.string()),
  unplaced: v.array(v.object({ unit: v.string(), summary: v.array(v.string()) })),
})

/** The answer to `POST what-if`. */
export const decodeWhatIf = (value: unknown): Result<WhatIfResult, BadAnswer> => read(whatIfSchema, value)

const eventSchema = <Data>(data: v.GenericSchema<unknown, Data>, toEvent: (data: Data) => FleetEvent) =>
  v.pipe(data, v.transform(toEvent))

const eventSchemas = new Map<string, v.GenericSchema<unknown, FleetEvent>>([
  ['reset', eventSchema(v.object({}), () => ({ kind: 'reset' }))],
  ['unit', eventSchema(unitSchema, (unit) => ({ kind: 'unit', unit }))],
  ['unit-gone', eventSchema(v.object({ name: v.string() }), ({ name }) => ({ kind: 'unit-gone', name }))],
  ['state', eventSchema(unitStateSchema, (state) => ({ kind: 'state', state }))],
  [
    'state-gone',
    eventSchema(v.object({ name: v.string(), machineID: v.string() }), ({ name, machineID }) => ({
      kind: 'state-gone',
      name,
      machineId: machineID,
    })),
  ],
  ['machine', eventSchema(machineSchema, (machine) => ({ kind: 'machine', machine }))],
  ['machine-gone', eventSchema(v.object({ id: v.string() }), ({ id }) => ({ kind: 'machine-gone', machineId: id }))],
])

/** One event of `GET watch`; `undefined` for a kind that this client does not know. */
export function decodeEvent(kind: string, value: unknown): Result<FleetEvent | undefined, BadAnswer> {
  const schema = eventSchemas.get(kind)
  return schema === undefined ? ok(undefined) : read(schema, value)
}
