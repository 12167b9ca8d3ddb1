/**
 * 1,000 machines and 10,000 units. One machine has a real fleetd, with the engine and the API. The others are stubs
 * that only write their keys: they run the units that are placed on them, and know no global units, orders or logs.
 */
import { createKeyspace, createRegistry, defaultPrefix, engineVersion } from '@cluster/fleet'
import type { AgentUnitReport } from '@cluster/fleet-api'
import { hashOptions, readOptionsOrEmpty, type UnitFailureKind } from '@cluster/unit-file/internal'
import { service } from './shop.ts'
import { capacityOf, type Host, type HostSpec, machineIdOf, type World } from './world.ts'

const [machineCount, templateCount, instanceCount] = [1000, 200, 50]
const zones = ['ams', 'fra', 'lon', 'par']
const programs = 'api auth billing cache feed images ingest queue search transcode'.split(' ')
const tenants =
  'acme atlas birch cedar delta ember fjord grove helio indigo jade kite lumen maple nova onyx pine quartz reef sol'
const lostAfterSeconds = 5

/** The instances of a template begin on one block of machines, and all of a block have the same kind of disk. */
const diskOf = (index: number): string => (Math.floor((index % machineCount) / instanceCount) % 5 === 4 ? 'hdd' : 'ssd')

function specOf(index: number): HostSpec {
  const [zone = '', number] = [zones[index % zones.length], Math.floor(index / zones.length)]
  const metadata = { zone, rack: `${zone[0]}${Math.floor(number / 25) + 1}`, disk: diskOf(index) }
  const capacity = index % 3 === 0 ? capacityOf(32, 16) : capacityOf(16, 8)
  return { name: `${zone}-${String(number + 1).padStart(3, '0')}`, metadata, capacity, isMember: index === 0 }
}

/** Sets how many states of units change in each second. */
export type SetChurn = (perSecond: number) => void

/** Starts the cluster. Six instances of one template have failed. */
export async function buildLarge(world: World): Promise<SetChurn> {
  const stubs = createStubs(world)
  const specs = Array.from({ length: machineCount }, (_, index) => specOf(index))
  const ids = specs.map(({ name }) => machineIdOf(name))
  for (const [index, spec] of specs.entries()) if (index > 0) await stubs.add(spec, index)
  const { api, engine } = stubs.registry
  for (let template = 0; template < templateCount; template++) {
    const [program, tenant] = [programs[template % 10], tenants.split(' ')[Math.floor(template / 10)]]
    const group = `${tenant}-${program}@`
    const text = service(
      `${program} of ${tenant}, instance %i`,
      [`ExecStart=/opt/${tenant}/bin/${program}`],
      [
        `Conflicts=${group}*.service`,
        `MachineMetadata=disk=${diskOf(template * instanceCount)}`,
        `Memory=${256 * (1 + (template % 7))}M`,
        `CPU=${25 * (1 + (template % 3))}%`,
        ...(program === 'auth' ? [`Port=http:${8000 + template}`] : []),
      ],
    )
    const hash = hashOptions(readOptionsOrEmpty(text))
    await api.createUnit({ name: `${group}.service`, hash, text }, 'inactive')
    for (let instance = 0; instance < instanceCount; instance++) {
      const name = `${group}${instance + 1}.service`
      await api.keys.targetState(name).put('launched')
      await api.keys.jobObject(name).put({ name, hash })
      await engine.schedule(name, ids[(template * instanceCount + instance) % machineCount] ?? '')
      await stubs.reconcile(name)
    }
  }
  for (const instance of [3, 11, 18, 26, 39, 44])
    await stubs.fail(`acme-transcode@${instance}.service`, 'out-of-memory', 'it used more memory than it may')
  void stubs.follow()
  await world.add(specOf(0))
  const fleet = world.clientOf('ann')
  while ((await world.wait(fleet.listStates({ unit: 'acme-api@1.service' }).catch(() => []))).length === 0)
    await world.pass(1000)

  let perSecond = 0
  void stubs.churn(() => perSecond)
  return (wanted) => {
    perSecond = wanted
  }
}

type Run = { readonly machine: string; readonly hash: string; readonly isLaunched: boolean; activeState: string }

const subStates: Readonly<Record<string, string>> = { active: 'running', activating: 'start', inactive: 'dead' }

/** A write to a stopped store times out in virtual time, and is applied when the store is back. */
const inBackground = (write: Promise<void>): void => void write.catch(() => undefined)

function createStubs({ store, clock, hosts, signal }: World) {
  const keyspace = createKeyspace(defaultPrefix)
  const registry = createRegistry(store, keyspace, { isAgent: true })
  const { keys } = registry.agent
  const byId = new Map<string, Host>()
  const runs = new Map<string, Run>()
  /** The units that are placed on each stub, and the stub of each such unit. */
  const [unitsOn, placements] = [new Map<string, Set<string>>(), new Map<string, string>()]

  async function publish(unit: string, run: Run, activeState: string, report?: AgentUnitReport): Promise<void> {
    const { machine, hash } = run
    const since = activeState === 'active' ? { startedAtMs: clock.nowMs() } : {}
    const state = { loadState: 'loaded', activeState, subState: subStates[activeState] ?? activeState, machine, hash }
    run.activeState = activeState
    await keys.unitState(unit, machine).put({ ...state, report: { ...since, ...report } })
  }

  async function reconcile(unit: string): Promise<void> {
    const machine = (await registry.engine.keys.target(unit).get()) ?? ''
    const hash = (await registry.api.keys.jobObject(unit).get())?.hash
    const isLaunched = (await registry.api.keys.targetState(unit).get()) === 'launched'
    const [host, before] = [byId.get(machine), runs.get(unit)]
    unitsOn.get(placements.get(unit) ?? '')?.delete(unit)
    unitsOn.get(machine)?.add(unit)
    placements.set(unit, machine)
    if (before?.machine === machine && before.hash === hash && before.isLaunched === isLaunched) return
    if (before !== undefined) {
      runs.delete(unit)
      await keys.unitState(unit, before.machine).delete()
      await registry.agent.stopHeartbeat(unit, before.machine)
    }
    if (host === undefined || host.isOff || host.isCut || hash === undefined) return
    const run = { machine, hash, isLaunched, activeState: '' }
    runs.set(unit, run)
    if (isLaunched) await keys.heartbeat(unit).put(machine)
    await publish(unit, run, isLaunched ? 'active' : 'inactive')
  }

  async function fail(unit: string, kind: UnitFailureKind, text: string, log?: readonly string[]): Promise<void> {
    const run = runs.get(unit)
    if (run !== undefined) await publish(unit, run, 'failed', { reason: { kind, text, log } })
  }

  /** Repeats `work` until the playground ends. It fails only while the store is away. */
  async function repeat(intervalMs: number, work: () => Promise<void>): Promise<void> {
    while (!signal.aborted) {
      await work().catch(() => undefined)
      await clock.sleep(intervalMs, signal)
    }
  }

  return {
    registry,
    reconcile,
    fail,
    async add(spec: HostSpec, index: number): Promise<void> {
      const id = machineIdOf(spec.name)
      const publicIp = `10.1.${index >> 8}.${index & 255}`
      const own = { id, publicIp, hostName: spec.name, metadata: spec.metadata, capacity: spec.capacity }
      const boot = { bootId: 'boot-1', rebootRefusal: 'in this scene it is only a stub' }
      const machine = {
        ...own,
        ...boot,
        version: '1.0.0',
        clusterVersion: engineVersion,
        engineDisabled: true,
      }
      const placed = (): string[] => [...(unitsOn.get(id) ?? [])]
      const host: Host = {
        ...spec,
        isOff: false,
        isCut: false,
        running: () => (host.isOff ? [] : placed().filter((unit) => runs.get(unit)?.activeState === 'active')),
        crash: (unit, message) => inBackground(fail(unit, 'killed', 'killed by signal SEGV', [message])),
        update: async () => inBackground(register()),
      }
      async function register(): Promise<void> {
        // A stub sends no heartbeats. Its key has a TTL only while it is away.
        if (host.isOff || host.isCut) return void (await keys.machine(id).refresh(machine, lostAfterSeconds))
        await keys.machine(id).put(machine)
        for (const unit of placed()) await reconcile(unit)
      }
      byId.set(id, host)
      unitsOn.set(id, new Set())
      hosts.push(host)
      await register()
    },
    follow() {
      const jobs = keyspace.job('-').slice(0, -2)
      let seen = store.revision()
      return repeat(1000, async () => {
        for await (const events of store.watch(jobs, seen, signal)) {
          for (const unit of new Set(events.map(({ key }) => key.slice(jobs.length).split('/')[1] ?? '')))
            await reconcile(unit)
          seen = events.at(-1)?.revision ?? seen
        }
      })
    },
    /** Restarts units in a fixed order. A restart is two changes: `activating`, and `active` a tick later. */
    churn(perSecond: () => number) {
      const [tickMs, units, starting] = [100, [...runs.keys()], [] as string[]]
      let [due, turn] = [0, 0]
      const move = async (unit: string, from: string, to: string): Promise<void> => {
        const run = runs.get(unit)
        if (run?.activeState === from) await publish(unit, run, to)
      }
      return repeat(tickMs, async () => {
        for (const unit of starting.splice(0)) await move(unit, 'activating', 'active')
        for (due += (perSecond() * tickMs) / 1000; due >= 2; due -= 2) {
          // A prime stride visits all units, and scatters the changes over every list.
          const unit = units[(++turn * 7919) % units.length] ?? ''
          starting.push(unit)
          await move(unit, 'active', 'activating')
        }
      })
    },
  }
}
