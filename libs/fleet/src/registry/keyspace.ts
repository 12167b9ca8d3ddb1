/**
 * Which key holds what: fleet's layout (docs/rules/fleet.md §4) and our additions. Cordons and the brake have trees of
 * their own, which the original does not read. Orders and ends are beside the keys of a unit. Only code in `registry/`
 * knows keys.
 */
import type { Key } from '@cluster/kv'
import { isPlainName } from './stored-value.ts'

/** Where fleet keeps everything unless told otherwise. */
export const defaultPrefix = '/_coreos.com/fleet'

/** What a key under the prefix stands for. */
export type ParsedKey =
  | { readonly kind: 'unit-text'; readonly hash: string }
  | { readonly kind: 'job-object'; readonly unit: string }
  | { readonly kind: 'target-state'; readonly unit: string }
  | { readonly kind: 'target'; readonly unit: string }
  | { readonly kind: 'heartbeat'; readonly unit: string }
  /** Something to be done once, on one machine or on all that have the unit. */
  | { readonly kind: 'order'; readonly unit: string; readonly machine?: string }
  /** That the unit has ended by itself. */
  | { readonly kind: 'ended'; readonly unit: string }
  /** The machine that the unit was on before. */
  | { readonly kind: 'came-from'; readonly unit: string }
  | { readonly kind: 'unit-state'; readonly unit: string; readonly machine: string }
  /** The machine may be running a unit with `AtMostOne=true`. Not beside the unit: it outlives a destroy. */
  | { readonly kind: 'claim'; readonly unit: string; readonly machine: string }
  /** One state for the unit, whoever wrote last; kept up for old readers, never read. */
  | { readonly kind: 'legacy-unit-state'; readonly unit: string }
  | { readonly kind: 'machine'; readonly machine: string }
  | { readonly kind: 'machine-metadata'; readonly machine: string; readonly name: string }
  | { readonly kind: 'engine-lease' }
  | { readonly kind: 'engine-version' }
  /** Stays when its machine goes: one that returns is still cordoned. */
  | { readonly kind: 'cordon'; readonly machine: string }
  /** What the brake holds back, written by the engine that leads. */
  | { readonly kind: 'brake' }
  | { readonly kind: 'brake-release' }
  /** Who may do what. */
  | { readonly kind: 'access' }
  /** Somebody wants to read the log of a unit of this machine. */
  | { readonly kind: 'log-question'; readonly machine: string; readonly id: string }
  /** Foreign, or of a fleet older than 0.6. Left alone. */
  | { readonly kind: 'unknown' }

export type Keyspace = {
  /** Without a trailing slash. */
  readonly prefix: Key
  readonly unitText: (hash: string) => Key
  /** Everything of a unit except its text and its states. */
  readonly job: (unit: string) => Key
  readonly jobObject: (unit: string) => Key
  readonly targetState: (unit: string) => Key
  readonly target: (unit: string) => Key
  readonly heartbeat: (unit: string) => Key
  /** Without a machine: for all that have the unit. */
  readonly order: (unit: string, machine?: string) => Key
  readonly ended: (unit: string) => Key
  readonly cameFrom: (unit: string) => Key
  /** The states of a unit on all machines. */
  readonly unitStates: (unit: string) => Key
  readonly unitState: (unit: string, machine: string) => Key
  readonly claims: (unit: string) => Key
  readonly claim: (unit: string, machine: string) => Key
  readonly legacyUnitState: (unit: string) => Key
  readonly machine: (machine: string) => Key
  readonly machineMetadata: (machine: string, name: string) => Key
  readonly engineLease: Key
  readonly engineVersion: Key
  readonly cordon: (machine: string) => Key
  readonly brake: Key
  readonly brakeRelease: Key
  readonly access: Key
  readonly logQuestion: (machine: string, id: string) => Key
  /** Not under the prefix: nobody is to be told of it. */
  readonly logAnswer: (id: string) => Key
  /** Not under the prefix either: what machines need to know of certificates. */
  readonly trust: Key
  /** Everything of one machine: its key and metadata, and the questions for its logs. */
  readonly ofMachine: (machine: string) => readonly Key[]
  /** Not under the prefix: what the leader tells machines that see only their slice. */
  readonly slices: Key
  readonly slice: (machine: string) => Key
  readonly assignment: (machine: string) => Key
  /** Not under the prefix, which agents read: hashes of passwords. */
  readonly passwords: Key
  readonly password: (id: string) => Key
  readonly parse: (key: Key) => ParsedKey
}

/** The keys under a prefix. Leading, doubled and trailing slashes of the prefix do not matter. */
export function createKeyspace(prefixText: string = defaultPrefix): Keyspace {
  const prefix = `/${prefixText
    .split('/')
    .filter((part) => part !== '')
    .join('/')}`
  const base = prefix === '/' ? '' : prefix
  const job = (unit: string): Key => `${base}/job/${unit}`
  return {
    prefix,
    unitText: (hash) => `${base}/unit/${hash}`,
    job,
    jobObject: (unit) => `${job(unit)}/object`,
    targetState: (unit) => `${job(unit)}/target-state`,
    target: (unit) => `${job(unit)}/target`,
    heartbeat: (unit) => `${job(unit)}/job-state`,
    order: (unit, machine) => `${job(unit)}/order${machine === undefined ? '' : `-${machine}`}`,
    ended: (unit) => `${job(unit)}/ended`,
    cameFrom: (unit) => `${job(unit)}/came-from`,
    unitStates: (unit) => `${base}/states/${unit}`,
    unitState: (unit, machine) => `${base}/states/${unit}/${machine}`,
    claims: (unit) => `${base}/claims/${unit}`,
    claim: (unit, machine) => `${base}/claims/${unit}/${machine}`,
    legacyUnitState: (unit) => `${base}/state/${unit}`,
    machine: (machine) => `${base}/machines/${machine}/object`,
    machineMetadata: (machine, name) => `${base}/machines/${machine}/metadata/${name}`,
    engineLease: `${base}/lease/engine-leader`,
    engineVersion: `${base}/engine/version`,
    cordon: (machine) => `${base}/cordon/${machine}`,
    brake: `${base}/brake/held`,
    brakeRelease: `${base}/brake/release`,
    access: `${base}/access/rules`,
    logQuestion: (machine, id) => `${base}/log/${machine}/${id}`,
    logAnswer: (id) => `${base}-answers/${id}`,
    trust: `${prefix}-trust`,
    ofMachine: (machine) => [`${base}/machines/${machine}`, `${base}/log/${machine}`],
    slices: `${prefix}-slices`,
    slice: (machine) => `${prefix}-slices/${machine}`,
    assignment: (machine) => `${prefix}-slices/${machine}/notice`,
    passwords: `${prefix}-passwords`,
    password: (id) => `${prefix}-passwords/${id}`,
    parse: (key) => (key.startsWith(`${base}/`) ? meaningOf(key.slice(base.length + 1).split('/')) : unknown),
  }
}

const unknown: ParsedKey = { kind: 'unknown' }

function meaningOf(parts: readonly string[]): ParsedKey {
  const [top, first = '', second, third, ...rest] = parts
  if (rest.length > 0 || !parts.every(isPlainName)) return unknown
  switch (top) {
    case 'job':
      return third === undefined ? jobMeaning(first, second) : unknown
    case 'unit':
      return second === undefined ? { kind: 'unit-text', hash: first } : unknown
    case 'states':
      return second !== undefined && third === undefined
        ? { kind: 'unit-state', unit: first, machine: second }
        : unknown
    case 'claims':
      return second !== undefined && third === undefined ? { kind: 'claim', unit: first, machine: second } : unknown
    case 'state':
      return second === undefined ? { kind: 'legacy-unit-state', unit: first } : unknown
    case 'machines':
      if (second === 'object' && third === undefined) return { kind: 'machine', machine: first }
      if (second === 'metadata' && third !== undefined) return { kind: 'machine-metadata', machine: first, name: third }
      return unknown
    case 'lease':
      return first === 'engine-leader' && second === undefined ? { kind: 'engine-lease' } : unknown
    case 'engine':
      return first === 'version' && second === undefined ? { kind: 'engine-version' } : unknown
    case 'cordon':
      return second === undefined ? { kind: 'cordon', machine: first } : unknown
    case 'access':
      return first === 'rules' && second === undefined ? { kind: 'access' } : unknown
    case 'log':
      return second !== undefined && third === undefined
        ? { kind: 'log-question', machine: first, id: second }
        : unknown
    case 'brake':
      if (second !== undefined) return unknown
      if (first === 'held') return { kind: 'brake' }
      return first === 'release' ? { kind: 'brake-release' } : unknown
    default:
      return unknown
  }
}

function jobMeaning(unit: string, part: string | undefined): ParsedKey {
  switch (part) {
    case 'object':
      return { kind: 'job-object', unit }
    case 'target-state':
      return { kind: 'target-state', unit }
    case 'target':
      return { kind: 'target', unit }
    case 'job-state':
      return { kind: 'heartbeat', unit }
    case 'order':
      return { kind: 'order', unit }
    case 'ended':
      return { kind: 'ended', unit }
    case 'came-from':
      return { kind: 'came-from', unit }
    default:
      return part?.startsWith('order-') === true
        ? { kind: 'order', unit, machine: part.slice('order-'.length) }
        : unknown
  }
}
