/** The route that tells what machines and units use, an extension of fleet's API. */
import * as v from 'valibot'
import { limitedString } from './request-limits.ts'
import { route } from './route.ts'
import { amounts, optionalString } from './schema.ts'
import {
  type DecodedValue,
  singleFieldObject,
  wireObject,
  withOpenApiDescription,
  withWireConversion,
  withWireName,
} from './wire.ts'

const counters = {
  cpuSeconds: withOpenApiDescription('Processor time since the start, of all cores together', v.optional(v.number())),
  memoryBytes: v.optional(v.number()),
  reserved: withOpenApiDescription('memory in bytes, cpu in hundredths of a core', amounts),
}

const unitUsage = wireObject({
  name: v.string(),
  ...counters,
  restarts: v.number(),
  wasOutOfMemory: withWireName('outOfMemory', v.boolean(), 'Its last run was killed for lack of memory'),
})

const machineUsage = wireObject({
  machineId: withWireName('machineID', v.string()),
  hostName: optionalString,
  problem: withOpenApiDescription('Why it has no counters', optionalString),
  atMs: withOpenApiDescription(
    'When the counters were read, by a monotonic clock of that machine',
    v.optional(v.number()),
  ),
  ...counters,
  capacity: amounts,
  units: v.array(unitUsage),
})

/** Extension: the counters of a machine that is up, and of its services. A rate needs two readings. */
export type FleetUsage = DecodedValue<typeof machineUsage>

/** The most machines that one request can name. */
export const usageMachinesMax = 64

const machineIds = withWireConversion(
  limitedString(usageMachinesMax * 257),
  (list) => list.split(','),
  (ids) => ids.join(),
)

export const usageRoutes = {
  /** The counters may be half a second old. A machine that has not answered within three seconds has a `problem`. */
  listUsage: route('GET', '/fleet/v1/usage', 'read', {
    summary: 'The processor time, memory and restarts of machines and units, and what is reserved',
    query: wireObject({
      machineIds: withWireName('machineIDs', v.optional(machineIds), 'Only these machines, separated by commas'),
    }),
    reply: singleFieldObject('machines', v.array(machineUsage)),
  }),
}
