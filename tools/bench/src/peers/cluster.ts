/** A running system, with the steps that the measurements are made of. */
import type { CommandResult } from '@cluster/lab'
import { BenchError } from '../errors.ts'
import type { Client } from './client.ts'
import type { Command, Machine, Machines } from './machines.ts'
import type { ByRole, Wait } from './metrics.ts'
import { type Service, type Timer, timeUntil, timeUntilServing } from './serving.ts'
import type { Application, System } from './system.ts'

export type Cluster = {
  readonly system: System
  readonly machines: Machines
  readonly timer: Timer
  /** Starts the client at the first call, so that an idle cluster is measured without it. */
  readonly openClient: () => Promise<Client>
  /** The names of the applications that may exist. */
  readonly applications: Set<string>
}

/** `follower` is a server without any leading role. */
export type Roles = { readonly leader: Machine; readonly follower: Machine }

/** Only a guard against a hang: these waits are not figures. */
const guardSeconds = 120

export function requireDone({ kind, seconds }: Wait, what: string): void {
  if (kind === 'over') throw new BenchError('bench/not-ready', `${what}: not within ${seconds} s`)
}

function requireSuccess({ words }: Command, { code, stdout, stderr }: CommandResult): void {
  if (code === 0) return
  const said = `${stdout}${stderr}`.trim().split('\n').slice(-6).join('\n')
  throw new BenchError('bench/program-failed', `${words.slice(0, 3).join(' ')} ended with code ${code}: ${said}`)
}

export async function untilHealthy({ system, machines, timer }: Cluster): Promise<void> {
  const sinceMs = timer.nowMs()
  let cause: unknown
  while (timer.nowMs() - sinceMs < guardSeconds * 1000) {
    try {
      if (await system.isHealthy(machines)) return
    } catch (error) {
      cause = error
    }
    await timer.sleep(1000)
  }
  throw new BenchError('bench/not-ready', `the cluster is not healthy after ${guardSeconds} s`, { cause })
}

export async function findRoles({ system, machines }: Cluster): Promise<Roles> {
  const leaders = await system.findLeaders(machines)
  const [leader] = leaders
  const follower = machines.servers.findLast((server) => !leaders.includes(server))
  if (leader === undefined || follower === undefined) throw new BenchError('bench/not-ready', 'no server leads')
  return { leader, follower }
}

/** Groups the figures of the machines by role. */
export function byRole<Value extends Readonly<Record<string, number>>>(
  { servers, worker }: Machines,
  { leader, follower }: Roles,
  valueOn: (machine: Machine) => Value,
): ByRole<Value> {
  const third = servers.find((server) => server !== leader && server !== follower) ?? follower
  const server = combine(valueOn(follower), valueOn(third), (one, other) => (one + other) / 2)
  return { leader: valueOn(leader), server, worker: valueOn(worker) }
}

/** Combines two records field by field. */
export const combine = <Value extends Readonly<Record<string, number>>>(
  first: Value,
  second: Value,
  how: (first: number, second: number) => number,
): Value => ({
  ...first,
  ...Object.fromEntries(Object.entries(first).map(([key, value]) => [key, how(value, second[key] ?? Number.NaN)])),
})

export async function openService({ system, openClient }: Cluster, { name }: Application): Promise<Service> {
  const client = await openClient()
  return {
    findInstances: () => system.findInstances(client, name),
    async ask(endpoint) {
      const { status, body } = await client.get(endpoint, '/')
      if (status !== 200) throw new Error(`the status is ${status}`)
      return body.trim()
    },
  }
}

/** Types a command that creates the application, and returns the time from then until all instances serve. */
export async function create(
  cluster: Cluster,
  server: Machine,
  application: Application,
  command: Command,
): Promise<Wait> {
  const { machines, timer, applications } = cluster
  const service = await openService(cluster, application)
  const run = machines.prepare(server, command, guardSeconds)
  applications.add(application.name)
  const span = { sinceMs: timer.nowMs(), limitSeconds: guardSeconds }
  const [serving] = await Promise.all([
    timeUntilServing(timer, span, service, application),
    run().then((result) => requireSuccess(command, result)),
  ])
  return serving
}

/** Removes all applications, and returns the time until the commands have ended and no instance's process is left. */
export async function removeAll({ system, machines, timer, applications }: Cluster, server: Machine): Promise<Wait> {
  const commands = [...applications].map(system.remove)
  applications.clear()
  const span = { sinceMs: timer.nowMs(), limitSeconds: guardSeconds }
  const remove = async (command: Command) =>
    requireSuccess(command, await machines.prepare(server, command, guardSeconds)())
  await Promise.all(commands.map(remove))
  return timeUntil(timer, span, async () => machines.all.flatMap(machines.findServerPids).length === 0)
}
