/** The usage stream: a machine sends its counters once. */
import { type Clock, describeError, err, getOrCreate, ok, type Result } from '@cluster/prelude'
import type { MachineUsage } from '@cluster/unit-manager'
import * as v from 'valibot'
import { createSemaphore, withPermit } from '../semaphore.ts'
import { withTimeLimit } from '../time-limit.ts'
import type { StreamHub } from './hub.ts'
import { receiveReply } from './protocol.ts'

/** As many as fit into one message, with the longest names. */
const unitsMax = 1000
const counter = v.pipe(v.number(), v.minValue(0), v.maxValue(Number.MAX_SAFE_INTEGER))
const counters = { cpuSeconds: v.optional(counter), memoryBytes: v.optional(counter) }

const usageSchema = v.object({
  atMs: counter,
  ...counters,
  units: v.pipe(
    v.custom<unknown>((units) => Array.isArray(units) && units.length <= unitsMax),
    v.array(v.object({ name: v.string(), ...counters, restarts: counter, wasOutOfMemory: v.boolean() })),
  ),
})

/** A machine's message. */
export const encodeUsage = (usage: MachineUsage, atMs: number): string =>
  JSON.stringify({ ...usage, atMs, units: usage.units.slice(0, unitsMax) })

type Reading = Result<v.InferOutput<typeof usageSchema>, string>

/** Reads the counters of one machine. The error says why there are none. */
export type ReadMachineUsage = (machine: string) => Promise<Reading>

/** Well below the timeout of a scrape by Prometheus. */
const timeoutMs = 3000
/** All callers share a reading, so that a viewer cannot keep the machines busy. */
const maxAgeMs = 500
const machinesAtOnceMax = 32

export function createUsageReader(streams: Pick<StreamHub, 'open'>, clock: Clock): ReadMachineUsage {
  const readings = new Map<string, Promise<Reading>>()
  const permits = createSemaphore(machinesAtOnceMax)
  const ask = (machine: string, signal: AbortSignal) =>
    withPermit(permits, signal, async () =>
      receiveReply(await streams.open(machine, { kind: 'usage' }, signal), usageSchema),
    )
  async function read(machine: string): Promise<Reading> {
    const attempt = (signal: AbortSignal) =>
      ask(machine, signal).then(ok, (error: unknown) => err(describeError(error).join(': ')))
    return (await withTimeLimit<Reading>(clock, timeoutMs, attempt)) ?? err('its fleetd has not answered in time')
  }
  return (machine) =>
    getOrCreate(readings, machine, () =>
      read(machine).finally(() => void clock.sleep(maxAgeMs).then(() => readings.delete(machine))),
    )
}
