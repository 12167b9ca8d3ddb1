/** The readings of usage that a session has made in the last minutes. The cluster keeps no history. Pure. */

import type { FleetUsage } from '@cluster/fleet-api'
import { type UsageRates, withCpuRates } from '@cluster/fleet-ops/internal'
import type { Metric, Sample } from './usage-chart.ts'

/** A machine, or with `unit` a service on it. */
export type UsageSubject = { readonly machineId: string; readonly unit?: string | undefined }

type Values = Readonly<Partial<Record<Metric, number | undefined>>>

type Reading = {
  readonly atMs: number
  /** A later reading that comes after this time does not continue this one. */
  readonly validUntilMs: number
  /** The values of each machine that has answered: its own under `''`, and those of its services by name. */
  readonly machines: ReadonlyMap<string, ReadonlyMap<string, Values>>
  readonly size: number
}

/** The time axis grows from `spanMsMin` by whole minutes. `size` is the number of values that are kept. */
const historyLimits = { spanMsMin: 60_000, spanMs: 300_000, size: 200_000 } as const

export function createUsageHistory() {
  const readings: Reading[] = []
  let counters: readonly FleetUsage[] = []
  return {
    /** Adds a reading, and returns it with the use of the processor since the one before. */
    add(machines: readonly FleetUsage[], atMs: number, intervalMs: number): readonly UsageRates[] {
      const continues = atMs <= (readings.at(-1)?.validUntilMs ?? 0)
      const rates = withCpuRates(continues ? counters : [], machines)
      counters = machines
      const answered = rates.filter(({ problem }) => problem === undefined)
      readings.push({
        atMs,
        // fleetd waits three seconds for a machine.
        validUntilMs: atMs + 2 * intervalMs + 4000,
        machines: new Map(answered.map((machine) => [machine.machineId, valuesOf(machine)])),
        size: answered.reduce((sum, { units }) => sum + units.length + 1, 0),
      })
      const isOver = (): boolean =>
        atMs - (readings[0]?.atMs ?? atMs) > historyLimits.spanMs ||
        readings.reduce((sum, { size }) => sum + size, 0) > historyLimits.size
      while (readings.length > 1 && isOver()) readings.shift()
      return rates
    },
    /** The history of these machines, on a time axis that ends with the last reading. */
    select(machineIds: readonly string[]) {
      const first = readings.findIndex(({ machines }) => machineIds.some((id) => machines.has(id)))
      const own = first < 0 ? [] : readings.slice(first)
      const endMs = own.at(-1)?.atMs ?? 0
      const minutes = Math.max(1, Math.ceil((endMs - (own[0]?.atMs ?? endMs)) / historyLimits.spanMsMin))
      /** The sum over the subjects. It is unknown in a reading that lacks one of their machines. */
      const samples = (metric: Metric, subjects: readonly UsageSubject[]): readonly Sample[] =>
        own.flatMap(({ atMs, machines }, at) => {
          const position = 1 - (endMs - atMs) / (minutes * historyLimits.spanMsMin)
          const values = subjects.flatMap(
            ({ machineId, unit = '' }) => machines.get(machineId)?.get(unit)?.[metric] ?? [],
          )
          const isKnown = values.length > 0 && subjects.every(({ machineId }) => machines.has(machineId))
          const sample = { position, value: isKnown ? values.reduce((sum, value) => sum + value) : undefined }
          return atMs > (own[at - 1]?.validUntilMs ?? atMs) ? [{ position, value: undefined }, sample] : sample
        })
      return { minutes, samples }
    },
  }
}

const valuesOf = (machine: UsageRates): ReadonlyMap<string, Values> =>
  new Map<string, Values>([
    ...machine.units.map(
      ({ name, cpuPercent: cpu, memoryBytes: memory, restarts }) => [name, { cpu, memory, restarts }] as const,
    ),
    [
      '',
      {
        cpu: machine.cpuPercent,
        memory: machine.memoryBytes,
        restarts: machine.units.reduce((sum, { restarts }) => sum + restarts, 0),
      },
    ],
  ])
