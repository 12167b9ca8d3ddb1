/** Validates the arguments of `openReplica` and of a replica's methods. */
import { createArgumentChecker, argumentRules as is } from '@cluster/prelude'
import { ReplicaError } from './errors.ts'

export const validate = createArgumentChecker((message) => new ReplicaError('replica/invalid-argument', message))

const flag = is.optional({ expected: 'true or false', test: (value) => typeof value === 'boolean' })
const callback = is.optional(is.function)
const settings = is.optional(is.object)

export const openRules = {
  id: is.string,
  members: { ...is.object, expected: "the URL of each member by its ID: { a: 'http://127.0.0.1:7380' }" },
  directory: is.string,
  machine: is.object,
  joins: is.optional(is.string),
  listen: is.optional(is.having("{ kind: 'tcp', host, port }", 'kind')),
  tls: settings,
  trustsNetwork: flag,
  codec: is.optional(is.having('{ encode, decode }', 'encode', 'decode')),
  isForcedNewCluster: flag,
  signal: is.optional(is.signal),
  timing: settings,
  proposalTimeoutMs: is.optional(is.positive),
  snapshots: settings,
  segmentSizeBytes: is.optional(is.integer(1)),
  workerFile: is.optional(is.either(is.string, is.having('a URL', 'href'))),
  log: is.optional(is.having('{ debug, info, warn, error }', 'debug', 'info', 'warn', 'error')),
  meter: settings,
  onApplied: callback,
  onLeaderChange: callback,
  onFatal: callback,
}

const synchronous = {
  expected: 'a function that is not async',
  test: (value: unknown) => Object.prototype.toString.call(value) === '[object Function]',
}

export const machineRules = { apply: synchronous, snapshot: is.function, restore: is.function }

const limit = is.optional({
  expected: 'a number of 0 or more',
  test: (value) => typeof value === 'number' && value >= 0,
})

export const snapshotRules = { entryCount: limit, logBytes: limit, restMs: limit, entriesKept: limit }
