/**
 * A model of a machine's agent and systemd. The version of a unit decides what its process does: `good-N` gets ready,
 * `never-N` does not, `crash-N` ends three seconds after each start, `fail-N` is given up at once, and `skip-N` has a
 * condition that no machine meets.
 */
import type { ClusterView, RegistryUnit } from '@cluster/fleet'
import { type AgentUnitReport, isUnitReady } from '@cluster/fleet-api'
import { appliesTo, groupOf } from '@cluster/rollout'
import { keyspace, type Process, type SimMachine, textOn, versionOf, type World } from './world.ts'

export type Agent = ReturnType<typeof createAgent>

const drainMs = 1000
const isUp = ({ phase }: Process): boolean => phase === 'starting' || phase === 'ready' || phase === 'draining'
const isJob = (unit: string): boolean => unit === 'migrate.service'

export function createAgent(world: World, machine: SimMachine) {
  const { timeline, registry, between } = world
  const { id, processes } = machine
  const published = new Map<string, string>()
  let [isScheduled, invocations] = [false, 0]

  function wake(): void {
    if (isScheduled) return
    isScheduled = true
    timeline.after(between(5, 200), () => {
      isScheduled = false
      if (!machine.isOn || !machine.isConnected) return
      const view = world.view()
      for (const name of new Set([...processes.keys(), ...view.units.keys()])) reconcile(view, name)
      publish(view)
    })
  }

  /** Changes a process later, unless something else has happened to it by then. */
  function later(ms: number, name: string, process: Process, change: () => void): void {
    const { phase, invocation } = process
    timeline.after(ms, () => {
      if (processes.get(name) !== process || process.phase !== phase || process.invocation !== invocation) return
      change()
      wake()
    })
  }

  function run(name: string, process: Process): void {
    const [behaviour] = process.version.split('-')
    if (behaviour === 'skip') return void Object.assign(process, { phase: 'skipped', invocation: 0 })
    Object.assign(process, { phase: 'starting', invocation: ++invocations })
    later(between(100, 1500), name, process, () => {
      if (behaviour === 'fail' || (isJob(name) && behaviour !== 'good')) process.phase = 'failed'
      else if (isJob(name)) process.phase = 'succeeded'
      else if (behaviour !== 'never' && !machine.isSick)
        Object.assign(process, { phase: 'ready', readySinceMs: timeline.nowMs })
      if (behaviour !== 'crash' || isJob(name)) return
      later(3000, name, process, () => {
        process.restarts += 1
        run(name, process)
      })
    })
  }

  function stop(name: string, process: Process): void {
    process.phase = isUp(process) ? 'draining' : 'loaded'
    if (process.phase === 'draining') later(drainMs, name, process, () => Object.assign(process, { phase: 'loaded' }))
  }

  function reconcile(view: ClusterView, name: string): void {
    const [unit, known] = [view.units.get(name), processes.get(name)]
    if (known?.phase === 'draining') return
    if (unit === undefined || unit.targetState === 'inactive' || !(unit.requirements.global || unit.machine === id)) {
      if (known !== undefined && isUp(known)) stop(name, known)
      else processes.delete(name)
      return
    }
    const { hash, text } = textOn(view, name, id)
    const version = versionOf(text)
    const process: Process = known ?? {
      hash,
      version,
      phase: endOf(unit),
      isOutdated: false,
      invocation: 0,
      restarts: 0,
      order: undefined,
      readySinceMs: 0,
    }
    processes.set(name, process)
    const order = view.orders.get(name)?.findLast((each) => each.machine === id)?.id ?? ''
    const isOrdered = order > (process.order ?? '')
    if (isOrdered) process.order = order
    process.hash = hash
    if (unit.skipsRun && process.version !== version && !isIdle(process))
      Object.assign(process, { version, phase: 'succeeded' })
    const isEndForgotten = process.phase === 'failed' && process.invocation === 0 && unit.ended === undefined
    if (
      !isIdle(process) &&
      (process.version !== version || isOrdered || isEndForgotten || unit.targetState !== 'launched')
    )
      stop(name, process)
    process.isOutdated = !isIdle(process) && (process.version !== version || isOrdered)
    if (!isIdle(process) || unit.targetState !== 'launched') return
    if (requestsFor(view, name).some(({ mayStart }) => !mayStart)) return
    const states = (group: string) =>
      [...view.states].flatMap(([other, all]) => (groupOf(other) === group ? [...all.values()] : []))
    if (
      /StartAfter=(\S+)/
        .exec(unit.text)
        ?.slice(1)
        .some((group) => !states(group).some(isUnitReady))
    )
      process.phase = 'held'
    else if (
      ![...(unit.requirements.global ? [] : (view.states.get(name)?.values() ?? []))].some(isUpElsewhere(view))
    ) {
      run(name, Object.assign(process, { version, restarts: 0 }))
    }
  }

  const requestsFor = (view: ClusterView, name: string) =>
    view.records.jobRuns.get(name)?.requests.filter((request) => appliesTo(request, id)) ?? []

  const isUpElsewhere =
    ({ machines }: ClusterView) =>
    (state: { machine: string; activeState: string }) =>
      state.machine !== id &&
      machines.has(state.machine) &&
      state.activeState.includes('activ') &&
      state.activeState !== 'inactive'

  function publish(view: ClusterView): void {
    for (const name of published.keys()) {
      if (processes.has(name)) continue
      world.write(keyspace.unitState(name, id), undefined)
      published.delete(name)
    }
    for (const [name, process] of processes) {
      const { hash, phase, isOutdated, invocation, restarts, order } = process
      const quiesced = phase === 'starting' ? [] : requestsFor(view, name).map((request) => request.id)
      const summary = `${quiesced} ${hash} ${phase} ${isOutdated} ${invocation} ${restarts} ${order}`
      if (published.get(name) === summary) continue
      published.set(name, summary)
      const state = stateOf(name, process)
      void registry.agent.keys
        .unitState(name, id)
        .put({ ...state, report: { ...state.report, quiesced }, loadState: 'loaded', machine: id, hash })
      const unit = view.units.get(name)
      if (unit?.machine !== id) continue
      if (state.report.hasEnded && invocation > 0)
        void registry.agent.keys.ended(name).put({ machine: id, bootId: '', hash, reason: state.report.reason })
      else if (isUp(process) && unit.ended !== undefined) world.write(keyspace.ended(name), undefined)
    }
  }

  return {
    machine,
    wake,
    /** Writes the machine's key. Its states follow a moment later. */
    register(): void {
      if (!machine.isOn || !world.store.isUp || machine.isConnected) return
      const object = { publicIp: '', metadata: {}, version: '', hostName: id }
      void registry.agent.keys.machine(id).put({ ...object, id, engineDisabled: false })
      void registry.engine.keys.machineRecord(id).put(object)
      for (const name of world.view().states.keys())
        if (!processes.has(name)) world.write(keyspace.unitState(name, id), undefined)
      published.clear()
      machine.isConnected = true
      wake()
    },
    /** The machine's key and its states expire. */
    expire(): void {
      world.write(keyspace.machine(id), undefined)
      for (const name of world.view().states.keys()) world.write(keyspace.unitState(name, id), undefined)
    },
  }
}

const isIdle = ({ phase }: Process): boolean => phase === 'loaded' || phase === 'held'

/** A unit that has ended on another machine is loaded, and does not run again. */
const endOf = ({ ended }: RegistryUnit): Process['phase'] =>
  ended === undefined ? 'loaded' : ended.reason ? 'failed' : 'succeeded'

function stateOf(name: string, { phase, isOutdated, invocation, restarts, order }: Process) {
  const common = {
    invocation: invocation === 0 ? undefined : `${invocation}`,
    restarts: restarts || undefined,
    order,
    isOutdated: isOutdated || undefined,
  }
  const state = (activeState: string, subState: string, more: AgentUnitReport = {}) => ({
    activeState,
    subState,
    report: { ...common, ...more },
  })
  switch (phase) {
    case 'loaded':
      return state('inactive', 'dead')
    case 'held':
      return state('inactive', 'dead', { reason: { kind: 'start-after', text: 'waits' } })
    case 'starting':
      return isJob(name)
        ? state('activating', 'start')
        : state('active', 'running', { health: { status: 'starting', text: 'refused' } })
    case 'ready':
      return state('active', 'running', { health: { status: 'passing' } })
    case 'draining':
      return state('deactivating', 'stop', { job: { kind: 'stop', result: 'running' } })
    case 'skipped':
      return state('inactive', 'dead', {
        reason: { kind: 'condition', text: 'it was skipped' },
        start: { status: 'succeeded', outcome: 'skipped' },
      })
    case 'failed':
      return state('failed', 'failed', {
        hasEnded: true,
        reason: { kind: 'exited', text: 'exited with status 1' },
        start: { status: 'failed' },
      })
    case 'succeeded':
      return state('inactive', 'dead', { hasEnded: true, start: { status: 'succeeded', outcome: 'ended' } })
    default:
      return phase satisfies never
  }
}
