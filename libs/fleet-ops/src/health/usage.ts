/** What machines and units use, as rates and as Prometheus metrics. Pure. */
import type { FleetUsage } from '@cluster/fleet-api'
import type { Meter } from '@cluster/prelude'

type WithCpu<Usage> = Usage & {
  /** In hundredths of a core, as `CPU=` has it. Absent unless both readings have a counter of the same run. */
  readonly cpuPercent: number | undefined
}

/** The second of two readings of a machine, with the use of the processor between them. */
export type UsageRates = WithCpu<Omit<FleetUsage, 'units'>> & {
  readonly units: readonly WithCpu<FleetUsage['units'][number]>[]
}

/** Adds the use of the processor since the earlier readings. */
export function withCpuRates(earlier: readonly FleetUsage[], later: readonly FleetUsage[]): readonly UsageRates[] {
  const byId = new Map(earlier.map((machine) => [machine.machineId, machine]))
  return later.map((machine) => {
    const before = byId.get(machine.machineId)
    const elapsedMs = (machine.atMs ?? Number.NaN) - (before?.atMs ?? Number.NaN)
    const percent = (from = Number.NaN, to = Number.NaN): number | undefined =>
      elapsedMs > 0 && to >= from ? Math.round((100_000 * (to - from)) / elapsedMs) : undefined
    const seconds = new Map(before?.units.map(({ name, cpuSeconds }) => [name, cpuSeconds]))
    const units = machine.units.map((unit) => ({
      ...unit,
      cpuPercent: percent(seconds.get(unit.name), unit.cpuSeconds),
    }))
    return { ...machine, cpuPercent: percent(before?.cpuSeconds, machine.cpuSeconds), units }
  })
}

/** Orders machines or units by the memory that they use, most first. */
export const byMemoryInUse = (one: Pick<FleetUsage, 'memoryBytes'>, other: Pick<FleetUsage, 'memoryBytes'>): number =>
  (other.memoryBytes ?? 0) - (one.memoryBytes ?? 0)

/** The services of these machines, each with its machine, most memory first. Without `names`, all of them. */
export const listUnitUsage = (machines: readonly UsageRates[], names: ReadonlySet<string> | undefined) =>
  machines
    .flatMap((machine) =>
      machine.units.flatMap((unit) => (names?.has(unit.name) === false ? [] : { ...unit, machine })),
    )
    .sort(byMemoryInUse)

/** Sets the metrics on a meter that has none of them yet. A value that is unknown is left out. */
export function recordUsageMetrics(meter: Meter, machines: readonly FleetUsage[]): void {
  const answered = machines.filter(({ problem }) => problem === undefined)
  const ofMachines = answered.map((usage) => ({ usage, labels: { machine: usage.machineId } }))
  const ofUnits = answered.flatMap(({ machineId: machine, units }) =>
    units.map((usage) => ({ usage, labels: { unit: usage.name, machine } })),
  )
  function record<Usage>(
    rows: readonly { readonly usage: Usage; readonly labels: Readonly<Record<string, string>> }[],
    name: string,
    help: string,
    read: (usage: Usage) => number | undefined,
  ): void {
    const known = rows.flatMap(({ usage, labels }) => {
      const value = read(usage)
      return value === undefined ? [] : [{ value, labels }]
    })
    if (known[0] === undefined) return
    const labelNames = Object.keys(known[0].labels)
    if (name.endsWith('_total')) {
      const counter = meter.counter(name, help, labelNames)
      for (const { value, labels } of known) counter.add(labels, value)
    } else {
      const gauge = meter.gauge(name, help, labelNames)
      for (const { value, labels } of known) gauge.set(value, labels)
    }
  }
  const cores = (hundredths: number | undefined) => hundredths && hundredths / 100
  record(ofUnits, 'fleet_unit_cpu_seconds_total', 'Processor time of a unit since its start', (unit) => unit.cpuSeconds)
  record(ofUnits, 'fleet_unit_memory_bytes', 'Memory that a unit uses', (unit) => unit.memoryBytes)
  record(ofUnits, 'fleet_unit_reserved_cpu_cores', 'CPU= of a unit', (unit) => cores(unit.reserved['cpu']))
  record(ofUnits, 'fleet_unit_reserved_memory_bytes', 'Memory= of a unit', (unit) => unit.reserved['memory'])
  record(ofUnits, 'fleet_unit_automatic_restarts_total', 'Restarts of a unit by Restart=', (unit) => unit.restarts)
  record(ofUnits, 'fleet_unit_out_of_memory', '1 if the last run was killed for lack of memory', (unit) =>
    Number(unit.wasOutOfMemory),
  )
  record(ofMachines, 'fleet_machine_cpu_seconds_total', 'Processor time of a machine', (one) => one.cpuSeconds)
  record(ofMachines, 'fleet_machine_memory_bytes', 'Memory that a machine uses', (one) => one.memoryBytes)
  record(ofMachines, 'fleet_machine_reserved_cpu_cores', 'CPU= of its units', (one) => cores(one.reserved['cpu'] ?? 0))
  record(
    ofMachines,
    'fleet_machine_reserved_memory_bytes',
    'Memory= of its units',
    (one) => one.reserved['memory'] ?? 0,
  )
  record(ofMachines, 'fleet_machine_capacity_cpu_cores', 'Cores that it offers', (one) => cores(one.capacity['cpu']))
  record(ofMachines, 'fleet_machine_capacity_memory_bytes', 'Memory that it offers', (one) => one.capacity['memory'])
}
