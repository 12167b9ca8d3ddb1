/** A client of the fleet v1 API, of our daemon and of the original one alike. Source: docs/rules/fleet.md §8. */
import { renderGoJson } from '@cluster/go-text'
import type { Clock, Result } from '@cluster/prelude'
import type { TargetState } from '@cluster/scheduler'
import type { UnitOption } from '@cluster/unit-file'
import {
  type BadAnswer,
  decodeAccessRules,
  decodeBrake,
  decodeCertificates,
  decodeCordons,
  decodeEngine,
  decodeErrorMessage,
  decodeEvent,
  decodeExplanation,
  decodeLog,
  decodeMachinePage,
  decodeOrderId,
  decodeStatePage,
  decodeStore,
  decodeToken,
  decodeUnit,
  decodeUnitPage,
  decodeWhatIf,
  encodeMetadataChanges,
  type Page,
} from './codec.ts'
import { FleetApiError } from './errors.ts'
import type {
  FleetAccessRules,
  FleetBrake,
  FleetCertificate,
  FleetCordon,
  FleetEngine,
  FleetLog,
  FleetMachine,
  FleetStore,
  FleetUnit,
  FleetUnitState,
  MetadataChange,
  UnitExplanation,
  UnitOrder,
  WhatIfQuestion,
  WhatIfResult,
} from './schema.ts'
import type { FleetAnswer, FleetRequest, FleetTransport } from './transport.ts'
import { type FleetEvent, type WatchOptions, watchEvents } from './watch.ts'

export type UnitChange = {
  /** The whole content. Absent: the content stays as it is. */
  readonly options?: readonly UnitOption[] | undefined
  /** Absent: a new or replaced unit is `inactive`. */
  readonly targetState?: TargetState | undefined
}

export type PutOutcome = {
  /** `created`: new, or its content was replaced. `updated`: only what is wanted of it was set. */
  readonly kind: 'created' | 'updated'
  /** What the daemon has to say about the unit all the same, such as an unknown [X-Fleet] key. */
  readonly warnings: readonly string[]
}

/**
 * All methods throw FleetApiError: `fleet-api/unreachable`, `fleet-api/timeout`, `fleet-api/unavailable`,
 * `fleet-api/refused`, `fleet-api/server-failed`, `fleet-api/invalid-answer`, `fleet-api/aborted`.
 */
export type FleetClient = {
  /** Where it talks to, as it was given. */
  readonly endpoint: string
  /** All units by name; pages are followed. */
  readonly listUnits: (signal?: AbortSignal) => Promise<readonly FleetUnit[]>
  /** One unit, or `undefined` when there is none of that name. */
  readonly getUnit: (name: string, signal?: AbortSignal) => Promise<FleetUnit | undefined>
  /** Creates, replaces or only retargets a unit. Refusals (`fleet-api/refused`) carry the daemon's words. */
  readonly putUnit: (name: string, change: UnitChange, signal?: AbortSignal) => Promise<PutOutcome>
  /**
   * Has something done once with a unit that is there; gives the order's ID, which the machines name in their reports
   * once they have taken it. `unsupported`: the daemon is an original one.
   */
  readonly order: (name: string, order: UnitOrder, signal?: AbortSignal) => Promise<string | 'unsupported'>
  /** Whether the unit was there to be destroyed. */
  readonly deleteUnit: (name: string, signal?: AbortSignal) => Promise<boolean>
  /** What systemd says of units, by name and machine; filters are exact. */
  readonly listStates: (
    filter?: { readonly unit?: string | undefined; readonly machineId?: string | undefined },
    signal?: AbortSignal,
  ) => Promise<readonly FleetUnitState[]>
  /** The state of one unit, `undefined` when none is published; of a global unit some machine's. */
  readonly getState: (name: string, signal?: AbortSignal) => Promise<FleetUnitState | undefined>
  /** Machines that are up, by ID. */
  readonly listMachines: (signal?: AbortSignal) => Promise<readonly FleetMachine[]>
  /** Changes dynamic metadata, in order; all changes are checked before the first is made. */
  readonly changeMetadata: (changes: readonly MetadataChange[], signal?: AbortSignal) => Promise<void>
  /**
   * Why the unit runs where it runs, or nowhere. `unsupported`: the daemon is an original one, which cannot tell.
   */
  readonly why: (name: string, signal?: AbortSignal) => Promise<UnitExplanation | 'no-such-unit' | 'unsupported'>
  /** What the unit has logged, from the machine that has it, or from that one. `unsupported`: see `why`. */
  readonly readLog: (name: string, query: FleetLogQuery, signal?: AbortSignal) => Promise<FleetLog | 'unsupported'>
  /** Machines that get no further scheduled units, by ID, also those that are away. `unsupported`: see `why`. */
  readonly listCordons: (signal?: AbortSignal) => Promise<readonly FleetCordon[] | 'unsupported'>
  /** Keeps further scheduled units off a machine; with `drain` those it has move elsewhere, as far as they fit there. */
  readonly cordon: (cordon: FleetCordon, signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** Takes a cordon away, and ends a drain. */
  readonly uncordon: (machineId: string, signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** Whether units of lost machines are held back. */
  readonly brake: (signal?: AbortSignal) => Promise<FleetBrake | 'unsupported'>
  /** Lets units leave the machines that are held back now, for as long as those are away, at most 10 minutes. */
  readonly releaseBrake: (signal?: AbortSignal) => Promise<'done' | 'not-held' | 'unsupported'>
  /** Which machine places units. */
  readonly engine: (signal?: AbortSignal) => Promise<FleetEngine | 'unsupported'>
  /** Of machines that joined by a token, also of those that are away. */
  readonly certificates: (signal?: AbortSignal) => Promise<readonly FleetCertificate[] | 'unsupported'>
  /** Who keeps the store together. Refused where no fleetd does. */
  readonly store: (signal?: AbortSignal) => Promise<FleetStore | 'unsupported'>
  /** Lets the fleetd with this peer URL keep the store, too. It gets its vote when it runs and has the data. */
  readonly addStoreMember: (peerUrl: string, signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** Takes a member out of the store, for good. Refused where the others would be no majority. */
  readonly removeStoreMember: (id: string, signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** Who may do what. */
  readonly accessRules: (signal?: AbortSignal) => Promise<FleetAccessRules | 'unsupported'>
  /** Whether these rules hold. */
  readonly switchAccess: (isOn: boolean, signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** Gives a user these roles in the place of those he has; none: removes him, with token and password. */
  readonly setRoles: (user: string, roles: readonly string[], signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** Gives a user a password in the place of the one that he had. */
  readonly setPassword: (user: string, password: string, signal?: AbortSignal) => Promise<'done' | 'unsupported'>
  /** A new token for a user; the one that he had is no longer valid. */
  readonly newToken: (user: string, signal?: AbortSignal) => Promise<{ readonly token: string } | 'unsupported'>
  /** What the engine would do after a change, without making it. Throws `fleet-api/unsupported` on an original fleetd. */
  readonly whatIf: (question: WhatIfQuestion, signal?: AbortSignal) => Promise<WhatIfResult>
  /**
   * Follows the cluster: `reset`, every machine, unit and state, `synced`, and then each change. It reconnects after a
   * cut and ends when the signal fires. It throws if the first connection fails (`fleet-api/unsupported` on an original
   * fleetd), or if a later one is refused.
   */
  readonly watch: (options?: WatchOptions) => AsyncIterable<FleetEvent>
}

export type FleetLogQuery = {
  /** The latest so many. */
  readonly lines: number
  /** Only what is younger, in milliseconds since 1970. */
  readonly afterMs?: number | undefined
  /** Full ID. */
  readonly machineId?: string | undefined
}

export type FleetClientOptions = {
  /** Called with what the daemon remarks on a list, such as that its brake holds; again with every list. */
  readonly onWarning?: ((text: string) => void) | undefined
  /** Times the pause before `watch` reconnects. Default: real time. */
  readonly clock?: Pick<Clock, 'sleep'> | undefined
}

const base = '/fleet/v1'

/** More pages than a token can count: a server that sends the same page again and again is stopped here. */
const pagesMax = 65_535

/** The client over any transport; `connectFleet` gives it one over HTTP. */
export function createFleetClient(
  endpoint: string,
  send: FleetTransport,
  { onWarning, clock }: FleetClientOptions = {},
): FleetClient {
  const place = (request: FleetRequest): string => `${request.method} ${request.path} at ${endpoint}`

  const request = async (sent: FleetRequest, accepted: readonly number[]): Promise<FleetAnswer> => {
    const answer = await send(sent)
    if (!accepted.includes(answer.status)) throw failure(place(sent), endpoint, answer)
    return answer
  }

  const decoded = <T>(sent: FleetRequest, answer: FleetAnswer, decode: (value: unknown) => Result<T, BadAnswer>): T => {
    const outcome = decode(parseBody(answer.body, place(sent), endpoint))
    if (outcome.ok) return outcome.value
    throw invalidAnswer(place(sent), endpoint, outcome.error.message)
  }

  const list = async <Item>(
    path: string,
    query: URLSearchParams,
    decode: (value: unknown) => Result<Page<Item>, BadAnswer>,
    signal: AbortSignal | undefined,
  ): Promise<readonly Item[]> => {
    const items: Item[] = []
    for (let count = 0; count < pagesMax; count++) {
      const sent = get(query.size === 0 ? path : `${path}?${query}`, signal)
      const answer = await request(sent, [200])
      for (const text of count === 0 ? answer.warnings : []) onWarning?.(text)
      const page = decoded(sent, answer, decode)
      items.push(...page.items)
      if (page.nextPageToken === undefined) return items
      query.set('nextPageToken', page.nextPageToken)
    }
    throw invalidAnswer(`GET ${path} at ${endpoint}`, endpoint, `more than ${pagesMax} pages`)
  }

  const single = async <T>(
    path: string,
    decode: (value: unknown) => Result<T, BadAnswer>,
    signal: AbortSignal | undefined,
  ): Promise<T | undefined> => {
    const sent = get(path, signal)
    const answer = await request(sent, [200, 404])
    return answer.status === 404 ? undefined : decoded(sent, answer, decode)
  }

  /** A request that an original daemon does not know: it says 404 with an empty message. */
  const ours = async (sent: FleetRequest, accepted: readonly number[]): Promise<FleetAnswer | 'unsupported'> => {
    const answer = await request(sent, [...accepted, 404, 405])
    if (accepted.includes(answer.status)) return answer
    if (messageOf(answer.body) === '' || answer.status === 405) return 'unsupported'
    throw failure(place(sent), endpoint, answer)
  }
  const oursRead = async <T>(
    path: string,
    decode: (value: unknown) => Result<T, BadAnswer>,
    signal: AbortSignal | undefined,
  ): Promise<T | 'unsupported'> => {
    const sent = get(`${base}/${path}`, signal)
    const answer = await ours(sent, [200])
    return answer === 'unsupported' ? answer : decoded(sent, answer, decode)
  }
  const oursDone = async (sent: FleetRequest): Promise<'done' | 'unsupported'> =>
    (await ours(sent, [200, 204])) === 'unsupported' ? 'unsupported' : 'done'

  const supported = async (sent: FleetRequest): Promise<FleetAnswer> => {
    const answer = await ours(sent, [200])
    if (answer !== 'unsupported') return answer
    throw new FleetApiError('fleet-api/unsupported', `${place(sent)}: this daemon does not have the route`, {
      hint: 'use the endpoint of a fleetd from this project; the original fleetd and --driver=etcd do not have it',
    })
  }

  return {
    endpoint,
    async whatIf(question, signal) {
      const sent: FleetRequest = { method: 'POST', path: `${base}/what-if`, body: renderGoJson(question), signal }
      return decoded(sent, await supported(sent), decodeWhatIf)
    },
    watch: ({ signal } = {}) =>
      watchEvents({
        signal,
        clock,
        async open(after, signal) {
          const sent = { ...get(`${base}/watch${after === '' ? '' : `?after=${after}`}`, signal), isStream: true }
          const answer = await supported(sent)
          if (answer.stream === undefined) throw invalidAnswer(place(sent), endpoint, 'no event stream')
          const decode = (kind: string, body: string) =>
            decoded(sent, { ...answer, body }, (value) => decodeEvent(kind, value))
          return { chunks: answer.stream, decode }
        },
        endpoint,
      }),
    listUnits: (signal) => list(`${base}/units`, new URLSearchParams(), decodeUnitPage, signal),
    getUnit: (name, signal) => single(unitPath(name), decodeUnit, signal),
    async putUnit(name, { options, targetState }, signal) {
      const body = renderGoJson({
        desiredState: targetState,
        name,
        options: options?.map(({ section, name, value }) => ({ name, section, value })),
      })
      const sent: FleetRequest = {
        method: 'PUT',
        path: unitPath(name),
        body,
        signal,
      }
      const answer = await request(sent, [200, 201, 204])
      return { kind: answer.status === 201 ? 'created' : 'updated', warnings: answer.warnings }
    },
    async order(name, { kind, machineId }, signal) {
      const body = renderGoJson({ kind, machineID: machineId })
      const sent: FleetRequest = { method: 'PUT', path: `${unitPath(name)}/order`, body, signal }
      const answer = await ours(sent, [200])
      return answer === 'unsupported' ? answer : decoded(sent, answer, decodeOrderId)
    },
    async deleteUnit(name, signal) {
      const sent: FleetRequest = { method: 'DELETE', path: unitPath(name), signal }
      return (await request(sent, [200, 204, 404])).status !== 404
    },
    listStates({ unit, machineId } = {}, signal) {
      const query = new URLSearchParams()
      if (unit !== undefined) query.set('unitName', unit)
      if (machineId !== undefined) query.set('machineID', machineId)
      return list(`${base}/state`, query, decodeStatePage, signal)
    },
    // The filter, not state/N: the original closes the connection when there is no state (docs/rules/fleet.md trap 14).
    async getState(name, signal) {
      const query = new URLSearchParams({ unitName: name })
      const states = await list(`${base}/state`, query, decodeStatePage, signal)
      return states[0]
    },
    listMachines: (signal) => list(`${base}/machines`, new URLSearchParams(), decodeMachinePage, signal),
    async changeMetadata(changes, signal) {
      const body = renderGoJson(encodeMetadataChanges(changes))
      await request({ method: 'PATCH', path: `${base}/machines`, body, signal }, [200, 204])
    },
    async why(name, signal) {
      const sent = get(`${unitPath(name)}/why`, signal)
      const answer = await request(sent, [200, 404, 405])
      if (answer.status === 200) return decoded(sent, answer, decodeExplanation)
      // An original daemon knows no such path and says 404 with an empty message.
      return messageOf(answer.body) === '' || answer.status === 405 ? 'unsupported' : 'no-such-unit'
    },
    readLog(name, { lines, afterMs, machineId }, signal) {
      const query = new URLSearchParams({ lines: String(lines) })
      if (afterMs !== undefined) query.set('after', String(afterMs))
      if (machineId !== undefined) query.set('machineID', machineId)
      return oursRead(`units/${encodeURIComponent(name)}/log?${query}`, decodeLog, signal)
    },
    listCordons: (signal) => oursRead('cordons', decodeCordons, signal),
    cordon: ({ machineId, drain }, signal) =>
      oursDone({ method: 'PUT', path: cordonPath(machineId), body: renderGoJson({ drain }), signal }),
    uncordon: (machineId, signal) => oursDone({ method: 'DELETE', path: cordonPath(machineId), signal }),
    brake: (signal) => oursRead('brake', decodeBrake, signal),
    engine: (signal) => oursRead('engine', decodeEngine, signal),
    certificates: (signal) => oursRead('certificates', decodeCertificates, signal),
    store: (signal) => oursRead('store', decodeStore, signal),
    addStoreMember: (peerUrl, signal) =>
      oursDone({ method: 'POST', path: `${base}/store`, body: renderGoJson({ peerURL: peerUrl }), signal }),
    removeStoreMember: (id, signal) =>
      oursDone({ method: 'DELETE', path: `${base}/store/${encodeURIComponent(id)}`, signal }),
    accessRules: (signal) => oursRead('access', decodeAccessRules, signal),
    switchAccess: (isOn, signal) =>
      oursDone({ method: 'PUT', path: `${base}/access`, body: renderGoJson({ on: isOn }), signal }),
    setRoles: (user, roles, signal) =>
      oursDone(
        roles.length === 0
          ? { method: 'DELETE', path: userPath(user), signal }
          : { method: 'PUT', path: userPath(user), body: renderGoJson({ roles }), signal },
      ),
    setPassword: (user, password, signal) =>
      oursDone({ method: 'PUT', path: userPath(user), body: renderGoJson({ password }), signal }),
    async newToken(user, signal) {
      const sent: FleetRequest = { method: 'PUT', path: userPath(user), body: renderGoJson({ token: true }), signal }
      const answer = await ours(sent, [200])
      return answer === 'unsupported' ? answer : decoded(sent, answer, decodeToken)
    },
    async releaseBrake(signal) {
      const answer = await ours({ method: 'DELETE', path: `${base}/brake`, signal }, [200, 204, 409])
      if (answer === 'unsupported') return answer
      return answer.status === 409 ? 'not-held' : 'done'
    },
  }
}

const unitPath = (name: string): string => `${base}/units/${encodeURIComponent(name)}`

const cordonPath = (machineId: string): string => `${base}/cordons/${encodeURIComponent(machineId)}`

const userPath = (name: string): string => `${base}/access/${encodeURIComponent(name)}`

const get = (path: string, signal: AbortSignal | undefined): FleetRequest => ({
  method: 'GET',
  path,
  signal,
})

function parseBody(body: string, place: string, endpoint: string): unknown {
  try {
    return JSON.parse(body)
  } catch (cause) {
    throw invalidAnswer(place, endpoint, `no JSON, but ${JSON.stringify(body.slice(0, 60))}`, cause)
  }
}

/** The daemon's own words, `''` when it has none. */
function messageOf(body: string): string {
  try {
    return decodeErrorMessage(JSON.parse(body)) ?? ''
  } catch {
    return ''
  }
}

const invalidAnswer = (place: string, endpoint: string, found: string, cause?: unknown): FleetApiError =>
  new FleetApiError(
    'fleet-api/invalid-answer',
    `${place} answered with something a fleet daemon never says: ${found}`,
    {
      hint: `check that ${endpoint} is a fleetd and not another server, such as the store`,
      cause,
    },
  )

/** What the daemon itself says is wrong, ahead of what it may be. Daemons of the original say nothing. */
const withReasons = ({ warnings }: FleetAnswer, hint: string): string => [...warnings, hint].join('\n')

function failure(place: string, endpoint: string, answer: FleetAnswer): FleetApiError {
  const message = messageOf(answer.body)
  const { status, body } = answer
  const reasons = answer.warnings.flatMap((text) => text.split('\n'))
  const details = { answer: { status, body: body.slice(0, 4096), message, reasons } }
  const said = `${place}: HTTP ${answer.status}${message === '' ? '' : `: ${message}`}`
  if (answer.status === 503) {
    const hint = 'fleetd cannot reach its store, or has not joined the cluster yet: see its log (journalctl -u fleetd)'
    return new FleetApiError('fleet-api/unavailable', said, { ...details, hint: withReasons(answer, hint) })
  }
  if (answer.status >= 400 && answer.status < 500) {
    const hint = answer.status === 404 && message === '' ? `check that ${endpoint} is a fleetd` : undefined
    return new FleetApiError('fleet-api/refused', said, { ...details, hint })
  }
  if (answer.status >= 500) {
    const hint =
      'the store did not answer in time, or holds something that cannot be read: see the log of fleetd (journalctl -u fleetd)'
    return new FleetApiError('fleet-api/server-failed', said, { ...details, hint: withReasons(answer, hint) })
  }
  return new FleetApiError('fleet-api/invalid-answer', said, { ...details, hint: `check that ${endpoint} is a fleetd` })
}
