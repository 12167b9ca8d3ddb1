/** Runs the schedule on the deployed stack, under load, and records what happens. A failure does not end the run. */
import { loadavg } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { messageOf } from '@cluster/prelude'
import type { GuideLab } from '../../e2e-install/guide.ts'
import { node } from '../../e2e-install/web-load.ts'
import type { History, Request, Sample, Step } from './history.ts'
import { findMachine, perform } from './operations.ts'
import { sampleMachine } from './samples.ts'
import { type Machine, machines, type Operation, scheduleOperations } from './schedule.ts'
import { addressOf, clientMachine, edgeMachines, operate, sql, untilHealthy } from './stack.ts'

export type RunOptions = {
  readonly seed: number
  /** No operation begins after the signal has fired. */
  readonly signal: AbortSignal
  readonly onStep: (step: Step, requests: readonly Request[]) => void
}

const sampleEveryMs = 10_000

/** @throws LabError if the client fails, or the rows cannot be read at the end */
export async function runWeek(cluster: GuideLab, { seed, signal, onStep }: RunOptions): Promise<History> {
  const startMs = Date.now()
  const steps: Step[] = []
  const powerCutsAtMs: number[] = []
  const requests: Request[] = []
  const samples: Sample[] = []

  const command = [node, '/home/client.mjs', ...edgeMachines.map((machine) => addressOf(cluster, machine))]
  const onLine = (line: string) => void (line.startsWith('{') && requests.push(JSON.parse(line)))
  const client = cluster.lab.run(clientMachine, command, { timeoutMs: undefined, onLine })
  const sampler = setInterval(() => {
    for (const machine of machines) void sampleMachine(cluster, machine).then((taken) => samples.push(...taken))
  }, sampleEveryMs)

  async function runSchedule(): Promise<void> {
    for (const operation of scheduleOperations(seed)) {
      const step = await runStep(cluster, operation, () => powerCutsAtMs.push(Date.now()))
      steps.push(step)
      onStep(step, requests)
      if (signal.aborted) break
    }
    await cluster.sh(clientMachine, 'touch /run/enough')
  }

  await Promise.all([client, runSchedule()]).finally(() => clearInterval(sampler))
  const endMs = Date.now()
  const rows = (await operate(cluster, sql('select id from rows'))).match(/\d+/g)?.map(Number) ?? []
  return { startMs, endMs, steps, powerCutsAtMs, requests, samples, rows }
}

async function runStep(cluster: GuideLab, operation: Operation, onPowerCut: () => void): Promise<Step> {
  const startMs = Date.now()
  const errors: string[] = []
  const record = (error: unknown) => void errors.push(messageOf(error))
  let machine: Machine | undefined
  try {
    machine = await findMachine(cluster, 'target' in operation ? operation.target : 'database')
    await perform(cluster, operation, machine, onPowerCut)
  } catch (error) {
    record(error)
  }
  await delay(2000)
  await untilHealthy(cluster).catch(record)
  const [load = 0] = loadavg()
  return { operation, machine, startMs, endMs: Date.now(), error: errors.join('\n') || undefined, load }
}
