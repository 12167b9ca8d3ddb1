/** The events of `GET watch`, by name. An event carries the current value; quick changes may arrive as one event. */

import * as v from 'valibot'
import { instance, status } from './application-schema.ts'
import * as schema from './schema.ts'
import { schedulingEntries } from './what-if-routes.ts'
import { type DecodedValue, type Schema, wireObject, withWireConversion, withWireName } from './wire.ts'

const wrapped = <const Key extends string, Value>(key: Key, inner: Schema<Value>) =>
  withWireConversion(
    inner,
    (value) => ({ [key]: value }) as Record<Key, DecodedValue<Schema<Value>>>,
    (event) => event[key],
  )

const clusterSummary = wireObject({
  name: v.string(),
  /** The ID of the machine whose fleetd answers. */
  servedBy: v.string(),
  ...schedulingEntries,
  anomalies: schema.anomalies,
  /** What fleetd has failed to read; the last value that it sent of it may be old. */
  unanswered: v.array(v.object({ subject: v.string(), error: v.string() })),
})

const instanceKey = { application: v.string(), group: v.string() }

export const watchEventSchemas = {
  /** Discard all earlier events: a full snapshot follows. */
  reset: wireObject({}),
  unit: wrapped('unit', schema.unit),
  'unit-gone': wireObject({ name: v.string() }),
  state: wrapped('state', schema.unitState),
  'state-gone': wireObject({ machineId: withWireName('machineID', v.string()), name: v.string() }),
  machine: wrapped('machine', schema.machine),
  /** The machine is down; with details: it is forgotten. */
  'machine-gone': wireObject({ machineId: withWireName('id', v.string()) }),
  /** The client now has the complete state of the cluster as of one revision. With details, `nowMs` is fleetd's time. */
  synced: wireObject({ nowMs: v.optional(v.number()) }),
  /** fleetd cannot read its store, so what the client has may be old. `synced` follows when it can again. */
  'store-away': wireObject({ reasons: schema.stringArray }),

  // The other events are sent only with details.
  /** The content of units. It comes before the first unit that has it. */
  text: wireObject({ hash: v.string(), options: v.array(schema.unitOption) }),
  'text-gone': wireObject({ hash: v.string() }),
  /** Instead of `unit`, without its options. */
  'unit-by-hash': wireObject({ hash: v.string(), unit: schema.unit }),
  /** Instead of `machine`, also for a machine that is down. */
  'known-machine': wrapped('machine', schema.knownMachine),
  /** Without its instances, which have events of their own. */
  application: wrapped('application', status),
  'application-gone': wireObject({ name: v.string() }),
  /** An instance is identified by its unit and its machine. */
  instance: wireObject({ ...instanceKey, instance }),
  'instance-gone': wireObject({ ...instanceKey, unit: v.string(), machine: v.optional(v.string()) }),
  cluster: wrapped('cluster', clusterSummary),
  homes: wrapped('homes', schema.homes),
  steps: wrapped('steps', schema.steps),
  store: wireObject({ store: v.optional(schema.storeMembership) }),
  certificates: wireObject({ certificates: v.array(schema.machineCertificate) }),
}

/** An event that the daemon sends. */
export type ServerEvent = {
  [Kind in keyof typeof watchEventSchemas]: { readonly kind: Kind } & DecodedValue<(typeof watchEventSchemas)[Kind]>
}[keyof typeof watchEventSchemas]
