/**
 * The routes of the API, one row each. What has no row cannot be reached. Refusals of methods have the recorded texts:
 * docs/rules/fleet.md §8.
 */
import { decide, type FleetAccess, fleetRules } from '@cluster/auth'
import { encodeWarning } from '@cluster/fleet-api'
import { cleanGoPath, renderGoJson, renderGoRedirect } from '@cluster/go-text'
import { type Handler, HttpError, type HttpRequest, type HttpResponse } from '@cluster/http'
import { describeError, isClusterError } from '@cluster/prelude'
import {
  type AuditEntry,
  agentOn,
  callerOf,
  deleteUser,
  denied,
  type Guard,
  isRefusal,
  listAccess,
  nameOf,
  onlyAgent,
  putUser,
  switchAccess,
} from './access.ts'
import { errorAnswer, jsonAnswer } from './answers.ts'
import { brakeState, releaseBrake } from './brake.ts'
import { listCertificates } from './certificates.ts'
import type { ApiContext } from './context.ts'
import { cordonMachine, listCordons, uncordonMachine } from './cordons.ts'
import { discoveryDocument } from './discovery.ts'
import { engineState } from './engine.ts'
import { readLog } from './log.ts'
import { listMachines, patchMachines } from './machines.ts'
import { openApiAnswer, type RouteAbout } from './openapi.ts'
import { orderUnit } from './orders.ts'
import { getState, listStates } from './states.ts'
import { addStoreMember, removeStoreMember, storeState } from './store.ts'
import { deleteUnit, explain, getUnit, listUnits, putUnit } from './units.ts'
import { watchCluster } from './watch.ts'
import { whatIf } from './what-if.ts'

export type ApiOptions = ApiContext & {
  /** Stands in the `Server` header: `fleetd/VERSION`. */
  readonly version: string
  /** Whether the machine is registered and the store answers; until then everything but `/health` is 503. */
  readonly isServing: () => boolean
  /** What the machine last failed with to stay registered; `undefined`: nothing. */
  readonly trouble: () => unknown
  /** Figures in Prometheus' text form; `undefined`: there are none. */
  readonly metricsText: (() => Promise<string>) | undefined
  /** Told of each change, and of each request that somebody may not make. */
  readonly audit?: ((entry: AuditEntry) => void) | undefined
}

type Answer = (
  options: ApiOptions,
  request: HttpRequest,
  name: string,
  guard: Guard,
) => HttpResponse | Promise<HttpResponse>

/** What one must be allowed to do, by the name in the path; undefined: nothing. */
type Right = (name: string) => FleetAccess | undefined
const open: Right = () => undefined
const read: Right = () => ({ action: 'read' })
/** For new content, the answer asks for more. */
const run: Right = (unit) => ({ action: 'run', unit })
const manage: Right = () => ({ action: 'manage' })
const machine: Right = (id) => ({ action: 'manage', machine: id })

/** What tells of a store that is away must not wait for it. */
export const alwaysAnswered = ['/health', '/fleet/v1/store']

const page = { nextPageToken: 'As the page before gives it' }

/** `{name}` is one part of a path that is not empty. A refused method is told the methods of its path, in this order. */
const routes = [
  ['any', '/health', health, open],
  ['any', '/metrics', metrics, read],
  ['any', '/fleet/v1/discovery', discovery, open],
  ['GET', '/fleet/v1/machines', listMachines, read],
  ['PATCH', '/fleet/v1/machines', patchMachines, manage],
  ['GET', '/fleet/v1/state', listStates, read],
  ['GET', '/fleet/v1/state/{name}', getState, read],
  ['GET', '/fleet/v1/units', listUnits, read],
  ['GET', '/fleet/v1/units/{name}', getUnit, read],
  ['PUT', '/fleet/v1/units/{name}', putUnit, run],
  ['DELETE', '/fleet/v1/units/{name}', deleteUnit, run],
  // Ours; the original knows no such paths.
  ['GET', '/fleet/v1/units/{name}/why', explain, read],
  ['PUT', '/fleet/v1/units/{name}/order', orderUnit, run],
  ['GET', '/fleet/v1/cordons', listCordons, read],
  ['PUT', '/fleet/v1/cordons/{name}', cordonMachine, machine],
  ['DELETE', '/fleet/v1/cordons/{name}', uncordonMachine, machine],
  ['GET', '/fleet/v1/brake', brakeState, read],
  ['DELETE', '/fleet/v1/brake', releaseBrake, manage],
  ['GET', '/fleet/v1/engine', engineState, read],
  ['GET', '/fleet/v1/units/{name}/log', readLog, read],
  ['GET', '/fleet/v1/watch', watchCluster, read],
  ['POST', '/fleet/v1/what-if', whatIf, read],
  ['GET', '/fleet/v1/openapi.json', describeRoutes, read],
  ['GET', '/fleet/v1/certificates', listCertificates, read],
  ['GET', '/fleet/v1/store', storeState, read],
  ['POST', '/fleet/v1/store', addStoreMember, manage],
  ['DELETE', '/fleet/v1/store/{name}', removeStoreMember, manage],
  ['GET', '/fleet/v1/access', listAccess, read],
  ['PUT', '/fleet/v1/access', switchAccess, manage],
  ['PUT', '/fleet/v1/access/{name}', putUser, manage],
  ['DELETE', '/fleet/v1/access/{name}', deleteUser, manage],
] as const satisfies readonly (readonly [method: string, path: string, answer: Answer, right: Right])[]

/** `METHOD PATH` of a row. */
type NameOf<Row> = Row extends readonly [infer Method extends string, infer Path extends string, ...unknown[]]
  ? `${Method} ${Path}`
  : never

/** What the published description says of each route. */
const about: Readonly<Record<NameOf<(typeof routes)[number]>, RouteAbout>> = {
  'any /health': { summary: 'Whether this fleetd serves', gives: 'Health' },
  'any /metrics': { summary: "Figures in Prometheus' text form", gives: 'text/plain' },
  'any /fleet/v1/discovery': { summary: 'The description of fleet 1.0', gives: 'application/json' },
  'GET /fleet/v1/machines': { summary: 'List the machines that are up', query: page, gives: 'MachinePage' },
  'PATCH /fleet/v1/machines': { summary: 'Change metadata of machines', takes: 'MetadataChanges' },
  'GET /fleet/v1/state': {
    summary: 'List what systemd says of units, by unit and machine',
    query: { ...page, machineID: 'Only of this machine', unitName: 'Only of this unit' },
    gives: 'StatePage',
  },
  'GET /fleet/v1/state/{name}': { summary: 'What systemd says of a unit', gives: 'State' },
  'GET /fleet/v1/units': { summary: 'List all units', query: page, gives: 'UnitPage' },
  'GET /fleet/v1/units/{name}': { summary: 'One unit', gives: 'Unit' },
  'PUT /fleet/v1/units/{name}': {
    summary: 'Create a unit, replace its content, or set its state',
    takes: 'UnitChange',
    also: [201],
  },
  'DELETE /fleet/v1/units/{name}': { summary: 'Stop a unit and remove it' },
  'GET /fleet/v1/units/{name}/why': { summary: 'Why a unit runs where it runs, or nowhere', gives: 'Explanation' },
  'PUT /fleet/v1/units/{name}/order': {
    summary: 'Start, stop or restart a unit once',
    takes: 'Order',
    gives: 'OrderGiven',
  },
  'GET /fleet/v1/cordons': { summary: 'List machines that get no further units', gives: 'Cordons' },
  'PUT /fleet/v1/cordons/{name}': { summary: 'Send no further units to a machine', takes: 'Cordon' },
  'DELETE /fleet/v1/cordons/{name}': { summary: 'Send units to a machine again' },
  'GET /fleet/v1/brake': { summary: 'Whether units of lost machines are held back', gives: 'Brake' },
  'DELETE /fleet/v1/brake': { summary: 'Let the units of machines that are lost now move' },
  'GET /fleet/v1/engine': { summary: 'Which machine places units', gives: 'Engine' },
  'GET /fleet/v1/units/{name}/log': {
    summary: 'What a unit has logged, from the machine that runs it',
    query: {
      lines: 'The latest so many; default 10, at most 1000',
      after: 'Only what is younger, in milliseconds since 1970',
      machineID: 'From this machine, also when the unit has left it',
    },
    gives: 'Log',
  },
  'GET /fleet/v1/watch': {
    summary: 'Changes of units, states and machines as server-sent events; Last-Event-ID goes on where it was',
    query: { after: 'As Last-Event-ID' },
    gives: 'text/event-stream',
  },
  'POST /fleet/v1/what-if': { summary: 'Where a change would lead', takes: 'WhatIf', gives: 'WhatIfAnswer' },
  'GET /fleet/v1/certificates': { summary: 'How long the certificates of machines are good', gives: 'Certificates' },
  'GET /fleet/v1/store': { summary: 'Which machines keep the store together, and how they are', gives: 'Store' },
  'POST /fleet/v1/store': { summary: 'Let another machine keep the store, too', takes: 'NewStoreMember' },
  'DELETE /fleet/v1/store/{name}': { summary: 'Take a member, known by its ID, out of the store' },
  'GET /fleet/v1/access': { summary: 'Who may do what', gives: 'AccessRules' },
  'PUT /fleet/v1/access': { summary: 'Whether these rules hold', takes: 'AccessSwitch' },
  'PUT /fleet/v1/access/{name}': {
    summary: 'Give a user roles, a password, or a new token',
    takes: 'UserChange',
    gives: 'UserToken',
    also: [204],
  },
  'DELETE /fleet/v1/access/{name}': { summary: 'Take all roles, the token and the password from a user' },
  'GET /fleet/v1/openapi.json': { summary: 'This description', gives: 'application/json' },
}

function describeRoutes({ version }: ApiOptions): HttpResponse {
  return openApiAnswer(about, version)
}

const table = routes.map(([method, path, answer, right]) => {
  const pattern = new RegExp(`^${path.replace('{name}', '([^/]+)')}$`)
  return { method, pattern, answer, right }
})

/** The API as a handler. */
export function createApi(options: ApiOptions): Handler {
  const { version, isServing, trouble, events } = options
  const server = ['Server', `fleetd/${version}`] as const
  return async (request) => {
    if (!isServing() && !alwaysAnswered.includes(request.path)) {
      return withReason(errorAnswer(503, 'fleet server unable to communicate with etcd'), trouble())
    }
    const answer = await answerTo(options, request).catch((error: unknown) => failed(error, request, events))
    return { ...answer, headers: [...(answer.headers ?? []), server] }
  }
}

async function answerTo(options: ApiOptions, request: HttpRequest): Promise<HttpResponse> {
  const path = decodePath(request.path)
  const clean = cleanGoPath(path)
  if (clean !== path) return redirect(request, clean)
  // The older name of the same API.
  const place = path.replace(/^\/v1-alpha(?=\/|$)/, '/fleet/v1')
  if (place === '/' || place === '/fleet/v1') return errorAnswer(405, '')
  const here = table.filter(({ pattern }) => pattern.test(place))
  const route = here.find(({ method }) => method === request.method || method === 'any')
  if (route !== undefined) return answerGuarded(options, request, route, route.pattern.exec(place)?.[1] ?? '')
  if (here.length === 0) return errorAnswer(404, '')
  const methods = here.map(({ method }) => method).join(', ')
  return errorAnswer(405, `only ${methods.replace(/, (\w+)$/, ' and $1')} supported against this resource`)
}

/** Lets somebody do what he may, and has changes and refusals written down. */
async function answerGuarded(
  options: ApiOptions,
  request: HttpRequest,
  { answer, right }: Pick<(typeof table)[number], 'answer' | 'right'>,
  name: string,
): Promise<HttpResponse> {
  const needed = right(name)
  if (needed === undefined) return answer(options, request, name, () => undefined)
  const caller = await callerOf(options, request)
  let rule = ''
  const guard: Guard = (access) => {
    const decision = decide(caller, access, fleetRules)
    rule = decision.rule
    if (decision.kind === 'deny') return denied(caller, access, rule)
    // The store would refuse it, maybe half way.
    if (options.agent === undefined || decide(agentOn(options.agent), access, fleetRules).kind === 'allow') return
    rule = onlyAgent
    return errorAnswer(403, onlyAgent)
  }
  let change: string | undefined
  const noteChange = (text: string): void => {
    change = text
  }
  const allowed = async (): Promise<HttpResponse> =>
    guard(needed) ?? (await answer({ ...options, noteChange }, request, name, guard))
  const given = await allowed().catch((error: unknown) => failed(error, request, options.events))
  const { method, path, peer } = request
  // What failed half way, or while the client hung up, may have been done all the same.
  const mayBeDone = needed.action !== 'read' && (given.status < 400 || given.status >= 500)
  if (isRefusal(given.status) || mayBeDone) {
    const address = peer.kind === 'tcp' ? peer.address : undefined
    options.audit?.({ user: nameOf(caller), address, method, path, change, status: given.status, rule })
  }
  return given
}

function health({ isServing }: ApiOptions): HttpResponse {
  const isWell = isServing()
  const status = isWell ? 'ok' : 'the store cannot be reached, or this machine is not registered'
  return { ...jsonAnswer({ status }), status: isWell ? 200 : 503 }
}

async function metrics({ metricsText }: ApiOptions): Promise<HttpResponse> {
  if (metricsText === undefined) return errorAnswer(404, '')
  const headers = [['Content-Type', 'text/plain; version=0.0.4; charset=utf-8']] as const
  return { status: 200, headers, body: await metricsText() }
}

/** Refuses methods in words of its own, and answers with a stream without a known length, as recorded. */
function discovery(_: ApiOptions, { method }: HttpRequest): HttpResponse {
  if (method !== 'GET') return errorAnswer(400, 'only HTTP GET supported against this resource')
  const body = (async function* () {
    yield renderGoJson(discoveryDocument)
  })()
  return { status: 200, headers: [['Content-Type', 'application/json']], body }
}

function failed(error: unknown, { method, path }: HttpRequest, events: ApiContext['events']): HttpResponse {
  if (error instanceof HttpError && error.code === 'http/body-too-large') return errorAnswer(413, error.message)
  if (error instanceof HttpError && error.code === 'http/bad-request') {
    return errorAnswer(400, `unable to decode body: ${error.message}`)
  }
  events.apiFailed(error, { method, path })
  // As in the original, the reason is not in the body: it is for the log of the daemon, and for clients of ours.
  return withReason(errorAnswer(500, ''), error)
}

/** Says what is wrong with the store in a header, line by line, since the body is as recorded. */
function withReason(answer: HttpResponse, error: unknown): HttpResponse {
  if (!isClusterError(error)) return answer
  const said = describeError(error).join('\n')
  const warning = ['Warning', encodeWarning(error.code.startsWith('kv/') ? `its store: ${said}` : said)] as const
  return { ...answer, headers: [...(answer.headers ?? []), warning] }
}

function redirect({ method, query }: HttpRequest, clean: string): HttpResponse {
  const path = clean.split('/').map(encodeURIComponent).join('/')
  const location = query.size === 0 ? path : `${path}?${query}`
  const isRead = method === 'GET' || method === 'HEAD'
  return {
    status: 301,
    headers: [...(isRead ? [['Content-Type', 'text/html; charset=utf-8'] as const] : []), ['Location', location]],
    body: isRead ? renderGoRedirect(location) : '',
  }
}

// The listener refuses bad escapes; a handler called directly with one gets the path as it is.
function decodePath(path: string): string {
  try {
    return decodeURIComponent(path)
  } catch {
    return path
  }
}
