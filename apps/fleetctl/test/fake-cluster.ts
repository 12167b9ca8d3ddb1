/**
 * A cluster of three machines in memory behind the client's port: an API server with the recorded answers of fleetd
 * (docs/rules/fleet.md §8), the real planner, and machines that do what they are told a moment later.
 */
import {
  type AgentUnitReport,
  type FleetAccessRules,
  FleetApiError,
  type FleetCertificate,
  type FleetClient,
  type FleetErrorResponse,
  type FleetLogLine,
  type FleetStoreMembership,
  type FleetUnit,
  type FleetUnitState,
  type OneTimeUnitCommand,
  type RescheduleBrakeStatus,
  type UnitChange,
  type UnitFailureReason,
  type UnitStartResult,
} from '@cluster/fleet-api'
import { createFleetClient, toApiUnitExplanation } from '@cluster/fleet-api/internal'
import { explain, planCluster, type Unit, withoutDrainedMachines } from '@cluster/scheduler'
import {
  checkFleetUnitName,
  checkRequirements,
  hashOptions,
  parseFleetName,
  readRequirements,
  renderOptions,
  type UnitOption,
} from '@cluster/unit-file'

type Stored = {
  options: readonly UnitOption[]
  targetState: string
  machineId: string | undefined
  cameFrom?: string
  /** By machine. */
  readonly running: Map<string, OnMachine>
  order?: OneTimeUnitCommand & { readonly id: string }
}

/** A unit on a machine. */
type OnMachine = {
  readonly hash: string
  readonly launched: boolean
  readonly state: Pick<FleetUnitState, 'loadState' | 'activeState' | 'subState'>
  readonly report: AgentUnitReport
}

export type FakeMachine = {
  readonly id: string
  readonly ip: string
  /** An original daemon publishes none. */
  readonly hostName?: string
  metadata: Record<string, string>
}

export type FakeCluster = {
  readonly client: FleetClient & AsyncDisposable
  readonly machines: FakeMachine[]
  /** The planner and all machines do one step. */
  readonly tick: () => void
  /** Every request so far: `PUT a.service launched`. */
  readonly requests: string[]
  /** While it returns an error, requests fail with it. */
  failWith: ((request: string) => Error | undefined) | undefined
  /** By machine, whether it is drained. */
  readonly cordons: Map<string, boolean>
  brake: RescheduleBrakeStatus
  /** The machine that places units. */
  engine?: string | undefined
  access: FleetAccessRules
  store: FleetStoreMembership
  certificates: readonly FleetCertificate[]
  /** Whether daemons are original ones, without `why`, orders, reports, cordons and brake. */
  isOriginal: boolean
  /** What fleetd gives of any log; absent: it cannot. */
  log?: readonly FleetLogLine[]
  readonly units: Map<string, Stored>
  /** Units whose machine never publishes anything. */
  readonly stuck: Set<string>
}

export const refusal = (status: number, message: string, body = ''): FleetApiError => {
  const answer: FleetErrorResponse = { status, message, body }
  return new FleetApiError('fleet-api/refused', `HTTP ${status}: ${message}`, { answer })
}

export function createFakeCluster(): FakeCluster {
  const units = new Map<string, Stored>()
  const machine = (number: number, id: string, metadata: Record<string, string>): FakeMachine => ({
    id,
    ip: `10.77.0.1${number}`,
    hostName: `m${number}.example.org`,
    metadata,
  })
  const cluster: Omit<FakeCluster, 'client'> = {
    machines: [
      machine(1, '1a000000000000000000000000000001', { az: 'us-west-1a', disk: 'ssd' }),
      machine(2, '2b000000000000000000000000000002', { az: 'us-west-1b', disk: 'ssd' }),
      machine(3, '3c000000000000000000000000000003', { az: 'us-west-1b' }),
    ],
    units,
    requests: [],
    failWith: undefined,
    cordons: new Map(),
    brake: { kind: 'idle', released: [] },
    access: { isOn: false, users: [] },
    certificates: [],
    store: { mayFail: 0, members: [] },
    isOriginal: false,
    stuck: new Set(),
    tick: () => tick(cluster),
  }
  return Object.assign(cluster, { client: clientOf(cluster) })
}

function clientOf(cluster: Omit<FakeCluster, 'client'>): FleetClient & AsyncDisposable {
  const { units, machines, requests } = cluster
  const request = <T>(name: string, signal: AbortSignal | undefined, answer: () => T): Promise<T> => {
    requests.push(name)
    if (signal?.aborted === true) return Promise.reject(new FleetApiError('fleet-api/aborted', 'given up'))
    const failure = cluster.failWith?.(name)
    if (failure !== undefined) return Promise.reject(failure)
    return Promise.resolve().then(answer)
  }
  const putUnit: FleetClient['putUnit'] = (name, change, signal) =>
    request(`PUT ${name} ${change.options === undefined ? '-' : 'options'} ${change.targetState ?? '-'}`, signal, () =>
      put(units, name, change),
    )
  return {
    // Routes that this fake does not have answer as on an original fleetd.
    ...createFleetClient('fake', async () => ({ status: 404, body: '', warnings: [] })),
    endpoint: 'unix:///fake.sock',
    listUnits: (signal) =>
      request('LIST units', signal, () => [...units.keys()].sort().map((name) => shown(cluster, name, true))),
    getUnit: (name, signal) =>
      request(`GET ${name}`, signal, () => (units.has(name) ? shown(cluster, name, false) : undefined)),
    putUnit,
    setTargetState: async (name, targetState, signal) => void (await putUnit(name, { targetState }, signal)),
    deleteUnit: (name, signal) =>
      request(`DELETE ${name}`, signal, () => {
        const stored = units.get(name)
        if (stored === undefined) return false
        stored.targetState = 'destroyed'
        return true
      }),
    listStates: ({ unit, machineId } = {}, signal) =>
      request(`STATES ${unit ?? 'all'}`, signal, () =>
        [...units]
          .sort(([a], [b]) => (a < b ? -1 : 1))
          .flatMap(([name, { running, options }]) =>
            [...running]
              .filter(([id]) => (unit ?? name) === name && (machineId ?? id) === id)
              .sort(([a], [b]) => (a < b ? -1 : 1))
              .map(([id, { hash, state, report, launched }]) => {
                const hasEnded = launched && (state.activeState === 'inactive' || state.activeState === 'failed')
                const start = launched ? { start: verdictOf(options, state, report) } : {}
                const said = { report: { ...report, ...start, ...(hasEnded ? { hasEnded } : {}) } }
                return { name, machineId: id, hash, ...state, ...(cluster.isOriginal ? {} : said) }
              }),
          ),
      ),
    getState: () => Promise.resolve(undefined),
    listMachines: (signal) =>
      request('LIST machines', signal, () =>
        machines.map(({ id, ip, hostName, metadata }) => {
          const drain = cluster.cordons.get(id)
          const cordon = drain === undefined ? {} : { cordon: drain ? ('draining' as const) : ('cordoned' as const) }
          return { id, metadata, primaryIp: ip, ...(hostName === undefined ? {} : { hostName }), ...cordon }
        }),
      ),
    listCordons: (signal) =>
      request('LIST cordons', signal, () =>
        cluster.isOriginal
          ? unsupported()
          : Array.from(cluster.cordons, ([machineId, drain]) => ({ machineId, drain })),
      ),
    cordon: ({ machineId, drain }, signal) =>
      request(`CORDON ${machineId} ${drain}`, signal, () => {
        if (cluster.isOriginal) return unsupported()
        cluster.cordons.set(machineId, drain)
        return 'done'
      }),
    order: (name, order, signal) =>
      request(
        `ORDER ${name} ${order.kind}${order.machineId === undefined ? '' : ` ${order.machineId}`}`,
        signal,
        () => {
          if (cluster.isOriginal) return unsupported()
          const stored = units.get(name)
          if (stored === undefined) throw refusal(404, 'unit does not exist')
          if (stored.running.size === 0) throw refusal(409, `no machine has ${name}`)
          const id = String(requests.length).padStart(13, '0')
          stored.order = { ...order, id }
          return id
        },
      ),
    uncordon: (machineId, signal) =>
      request(`UNCORDON ${machineId}`, signal, () => {
        if (cluster.isOriginal) return unsupported()
        cluster.cordons.delete(machineId)
        return 'done'
      }),
    engine: (signal) =>
      request('GET engine', signal, () => (cluster.isOriginal ? unsupported() : { machineId: cluster.engine })),
    accessRules: (signal) => request('GET access', signal, () => (cluster.isOriginal ? unsupported() : cluster.access)),
    switchAccess: (isOn, signal) =>
      request(`PUT access ${isOn ? 'on' : 'off'}`, signal, () => {
        cluster.access = { ...cluster.access, isOn }
        return 'done'
      }),
    setRoles: (name, roles, signal) =>
      request(`PUT access ${name} ${roles.join(' ')}`, signal, () => {
        const others = cluster.access.users.filter((user) => user.name !== name)
        const users = roles.length === 0 ? others : [...others, { name, roles, hasToken: false, hasPassword: false }]
        cluster.access = { ...cluster.access, users }
        return 'done'
      }),
    setPassword: (name, _password, signal) =>
      request(`PUT access ${name} password`, signal, () => {
        const users = cluster.access.users.map((user) => (user.name === name ? { ...user, hasPassword: true } : user))
        cluster.access = { ...cluster.access, users }
        return 'done'
      }),
    newToken: (name, signal) =>
      request(`PUT access ${name} token`, signal, () => {
        const others = cluster.access.users.filter((user) => user.name !== name)
        const { roles = [] } = cluster.access.users.find((user) => user.name === name) ?? {}
        cluster.access = { ...cluster.access, users: [...others, { name, roles, hasToken: true, hasPassword: false }] }
        return { token: `${name}-0123456789` }
      }),
    brake: (signal) => request('GET brake', signal, () => (cluster.isOriginal ? unsupported() : cluster.brake)),
    releaseBrake: (signal) =>
      request('DELETE brake', signal, () => {
        if (cluster.isOriginal) return unsupported()
        if (cluster.brake.kind === 'idle') return 'not-held'
        cluster.brake = { kind: 'idle', released: cluster.brake.lostMachines }
        return 'done'
      }),
    certificates: (signal) =>
      request('GET certificates', signal, () => (cluster.isOriginal ? unsupported() : cluster.certificates)),
    store: (signal) => request('GET store', signal, () => (cluster.isOriginal ? unsupported() : cluster.store)),
    addStoreMember: (url, signal) => request(`ADD ${url}`, signal, () => 'done'),
    removeStoreMember: (id, query, signal) =>
      request(`REMOVE ${id}${query?.isForced ? ' by force' : ''}`, signal, () => 'done'),
    changeMetadata: async () => 'done',
    why: (name, signal) =>
      request(`WHY ${name}`, signal, () => {
        if (cluster.isOriginal) return unsupported()
        if (!units.has(name)) return 'no-such-unit' as const
        const stored = [...units].map(([each, unit]) => plannerUnit(each, unit))
        const told = explain({ machines, units: stored }, name)
        return toApiUnitExplanation(told)
      }),
    readLog: (name, { machineId = '' } = {}, signal) =>
      request(`LOG ${name} ${machineId}`.trim(), signal, () =>
        cluster.log === undefined ? unsupported() : { machineId, lines: cluster.log },
      ),
    [Symbol.asyncDispose]: async () => undefined,
  }
}

const isGlobal = (name: string, { options }: Stored): boolean => readRequirements(name, options).global
const exists = ({ targetState }: Stored): boolean => targetState !== 'destroyed'

function shown({ units }: Pick<FakeCluster, 'units'>, name: string, inList: boolean): FleetUnit {
  const stored = units.get(name)
  if (stored === undefined) throw new Error(`${name} is stored`)
  const { options, targetState, machineId, running } = stored
  const here = machineId === undefined ? undefined : running.get(machineId)
  const currentState = here === undefined ? 'inactive' : here.launched ? 'launched' : 'loaded'
  if (isGlobal(name, stored)) return { name, options, targetState, ...(inList ? { currentState: 'inactive' } : {}) }
  const moved = stored.cameFrom === undefined || stored.cameFrom === machineId ? {} : { cameFrom: stored.cameFrom }
  return { name, options, targetState, currentState, ...(machineId === undefined ? {} : { machineId, ...moved }) }
}

/** The checks of PUT units/N in their order. */
function put(units: Map<string, Stored>, name: string, { options = [], targetState }: UnitChange) {
  const named = checkFleetUnitName(name)
  if (!named.ok) throw refusal(400, named.error.message)
  const stored = units.get(name)
  const isNew = stored === undefined || !exists(stored)
  if (isNew && options.length === 0) throw refusal(409, 'unit does not exist and options field empty')
  if (isNew || (options.length > 0 && hashOptions(options) !== hashOptions(stored.options))) {
    const wrong = checkRequirements(name, options).find(({ severity }) => severity === 'error')
    if (wrong !== undefined) throw refusal(400, wrong.message)
    units.set(name, {
      options,
      targetState: targetState ?? 'inactive',
      machineId: stored?.machineId,
      running: stored?.running ?? new Map(),
    })
    return { kind: 'created' as const, warnings: [] }
  }
  if (targetState === undefined) throw refusal(409, 'must provide DesiredState to update existing unit')
  if (parseFleetName(name)?.isTemplate === true && targetState !== 'inactive') {
    throw refusal(400, `cannot activate template "${name}"`)
  }
  stored.targetState = targetState
  return { kind: 'updated' as const, warnings: [] }
}

function tick(cluster: Omit<FakeCluster, 'client'>): void {
  const { units, machines } = cluster
  const all = [...units].filter(([, stored]) => exists(stored))
  const planned = machines.map((machine) => ({
    ...machine,
    isCordoned: cluster.cordons.has(machine.id),
    isDrained: cluster.cordons.get(machine.id) === true,
  }))
  const state = { machines: planned, units: all.map(([name, stored]) => plannerUnit(name, stored)) }
  for (const task of planCluster(withoutDrainedMachines(state)).tasks) {
    const stored = units.get(task.unit)
    if (stored === undefined) continue
    if (task.kind === 'unschedule') stored.cameFrom = task.machine
    stored.machineId = task.kind === 'schedule' ? task.machine : undefined
  }
  for (const [name, stored] of units) {
    for (const { id, metadata } of machines) {
      const wanted = wantedOn(name, stored, id, metadata)
      if (cluster.stuck.has(name) && wanted !== 'inactive') continue
      const after = act(stored, stored.running.get(id), wanted, id)
      if (after === undefined) stored.running.delete(id)
      else stored.running.set(id, after)
    }
    if (!exists(stored) && stored.running.size === 0) units.delete(name)
  }
}

/** One step of a machine with a unit: what is wanted of it, then orders, then time goes by. */
function act(
  { options, order }: Stored,
  before: OnMachine | undefined,
  wanted: string,
  machineId: string,
): OnMachine | undefined {
  const hash = hashOptions(options)
  const isNew = before === undefined || before.hash !== hash
  if (wanted === 'inactive')
    return before === undefined || !refusesStop(options, before) ? undefined : stopped(options, before)
  const loaded: OnMachine = isNew ? { hash, launched: false, state: systemd(options, false), report: {} } : before
  const isOrdered =
    order !== undefined && loaded.report.order !== order.id && (order.machineId ?? machineId) === machineId
  const ordered = isOrdered ? { ...loaded, report: { ...loaded.report, order: order.id } } : loaded
  if (wanted === 'launched' && (!loaded.launched || (isOrdered && order.kind !== 'stop'))) {
    return started(options, ordered, isOrdered && order.kind === 'restart' ? 'restart' : 'start')
  }
  if ((wanted === 'loaded' && loaded.launched) || (isOrdered && order.kind === 'stop')) return stopped(options, ordered)
  return later(options, ordered)
}

const invocationAfter = ({ invocation = '0' }: AgentUnitReport): string => String(Number(invocation) + 1)

function started(options: readonly UnitOption[], unit: OnMachine, kind: 'start' | 'restart'): OnMachine {
  const { loadState, activeState, subState } = systemd(options, true)
  const { reason: _, ...rest } = unit.report
  const state = { loadState, activeState, subState }
  const condition = optionOf(options, 'ConditionPathExists')
  if (condition !== undefined) {
    const reason = { kind: 'condition', text: `it was skipped: ConditionPathExists=${condition} is not met` }
    const skipped = { loadState, activeState: 'inactive', subState: 'dead' }
    return { ...unit, launched: true, state: skipped, report: { ...rest, job: { kind, result: 'skipped' }, reason } }
  }
  const result = activeState === 'activating' && subState !== 'auto-restart' ? 'running' : 'done'
  const reason = troubleOf(options, state)
  const report = { ...rest, invocation: invocationAfter(rest), job: { kind, result } }
  return { ...unit, launched: true, state, report: { ...report, ...(reason === undefined ? {} : { reason }) } }
}

/** The agent's verdict on the start of a launched unit. `/bin/dies` exits within its first second. */
function verdictOf(
  options: readonly UnitOption[],
  state: OnMachine['state'],
  { job, reason }: AgentUnitReport,
): UnitStartResult {
  const isActive = state.activeState === 'active'
  if (job?.result === 'running' || (isActive && optionOf(options, 'ExecStart') === '/bin/dies'))
    return { status: 'pending' }
  if (job?.result === 'skipped') return { status: 'succeeded', outcome: 'skipped' }
  if (reason !== undefined) return { status: 'failed' }
  return { status: 'succeeded', outcome: isActive ? 'up' : 'ended' }
}

const refusesStop = (options: readonly UnitOption[], { state }: OnMachine): boolean =>
  optionOf(options, 'RefuseManualStop') === 'yes' && state.activeState === 'active'

function stopped(options: readonly UnitOption[], unit: OnMachine): OnMachine {
  const { reason: _, ...rest } = unit.report
  if (refusesStop(options, unit)) {
    const reason = { kind: 'stop-refused', text: 'RefuseManualStop= is set', line: 'line 2: RefuseManualStop=yes' }
    return { ...unit, launched: false, report: { ...rest, job: { kind: 'stop', result: 'failed' }, reason } }
  }
  const report: AgentUnitReport = { ...rest, job: { kind: 'stop', result: 'done' } }
  return { ...unit, launched: false, state: systemd(options, false), report }
}

/** What ends by itself a moment after it has begun. */
function later(options: readonly UnitOption[], unit: OnMachine): OnMachine {
  const { state, report } = unit
  const program = optionOf(options, 'ExecStart')
  if (state.activeState !== 'active' && state.activeState !== 'activating') return unit
  if (program === '/bin/dies') return failed(options, unit, report.job?.result ?? 'done')
  if (program === '/bin/migrate') return failed(options, unit, 'failed')
  return unit
}

function failed(options: readonly UnitOption[], unit: OnMachine, result: string): OnMachine {
  const state = { loadState: 'loaded', activeState: 'failed', subState: 'failed' }
  const reason = troubleOf(options, state)
  const job = { kind: unit.report.job?.kind ?? 'start', result } as const
  return { ...unit, state, report: { ...unit.report, job, ...(reason === undefined ? {} : { reason }) } }
}

function troubleOf(
  options: readonly UnitOption[],
  { loadState, activeState, subState }: OnMachine['state'],
): UnitFailureReason | undefined {
  const program = optionOf(options, 'ExecStart')
  if (loadState !== 'loaded') return { kind: 'bad-setting', text: 'the unit has no ExecStart=', hint: 'add one' }
  if (activeState !== 'failed' && subState !== 'auto-restart') return undefined
  const line = renderOptions(options).split('\n').indexOf(`ExecStart=${program}`) + 1
  return {
    kind: 'exit-code',
    text: `${program} ended with exit code 7`,
    line: `line ${line}: ExecStart=${program}`,
    log: ['no configuration'],
  }
}

const plannerUnit = (name: string, { options, targetState, machineId }: Stored): Unit => ({
  name,
  hash: hashOptions(options),
  requirements: readRequirements(name, options),
  ...(targetState === 'loaded' || targetState === 'launched' ? { targetState } : { targetState: 'inactive' }),
  ...(machineId === undefined ? {} : { machine: machineId }),
})

function wantedOn(name: string, stored: Stored, machineId: string, metadata: Readonly<Record<string, string>>): string {
  if (!exists(stored)) return 'inactive'
  if (!isGlobal(name, stored)) return stored.machineId === machineId ? stored.targetState : 'inactive'
  const required = readRequirements(name, stored.options).metadata
  const fits = [...required].every(([key, values]) => values.includes(metadata[key] ?? ''))
  return fits ? stored.targetState : 'inactive'
}

const optionOf = (options: readonly UnitOption[], key: string): string | undefined =>
  options.findLast(({ name }) => name === key)?.value

/** What systemd would make of the unit. */
function systemd(options: readonly UnitOption[], launched: boolean): OnMachine['state'] {
  const value = (key: string): string | undefined => optionOf(options, key)
  const state = (activeState: string, subState: string, loadState = 'loaded') => ({ loadState, activeState, subState })
  const program = value('ExecStart')
  if (program === undefined) return state('inactive', 'dead', 'bad-setting')
  if (!launched) return state('inactive', 'dead')
  if (program === '/bin/false' || program === '/no/such/binary') return state('failed', 'failed')
  if (program === '/bin/loops') return state('activating', 'auto-restart')
  if (program === '/bin/slow' || program === '/bin/migrate') return state('activating', 'start-pre')
  if (value('Type') !== 'oneshot') return state('active', 'running')
  return value('RemainAfterExit') === 'yes' ? state('active', 'exited') : state('inactive', 'dead')
}

function unsupported(): never {
  throw new FleetApiError('fleet-api/unsupported', 'this daemon does not have the route')
}
