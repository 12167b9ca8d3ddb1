/**
 * Compares the store writes of one fleetd with those recorded from fleet, action by action. Reads and repeated writes
 * are not compared.
 */

import type { Precondition } from '@cluster/kv'
import { createHandle } from '@cluster/prelude'
import { createManualClock, createModelKv, type ModelKv } from '@cluster/testing'
import {
  createApiRequest,
  createMachine,
  machineIdAt,
  parseUnitOptions,
  readApiResponse,
  sleepServiceText,
} from '@cluster/testing/support/api-cluster'
import { objectIn, objectsIn, type RecordedCase, textIn } from '../recorded-cases.ts'
import { ttlDeviations } from '../sets/fleet-deviations.ts'
import type { Difference } from '../vector-set.ts'
import { addedKeysPattern, fleetKeyPrefix, withoutAddedFields } from './fleet-script.ts'

type Write = {
  readonly method: string
  /** The key, relative to fleet's prefix. */
  readonly key: string
  /** The write's precondition, such as `prevExist=true`; empty if it has none. */
  readonly condition: string
  readonly value: string
  readonly ttlSeconds?: number | undefined
}

/** The writes of each phase, in order. */
export type WritesByPhase = ReadonlyMap<string, readonly Write[]>

/** The successful writes among a phase's recorded requests. */
function recordedWrites(phase: RecordedCase): readonly Write[] {
  return objectsIn(phase, 'requests').flatMap(({ method, path, status, form }) => {
    if (method === 'GET' || Number(status) >= 400) return []
    const [, key = '', query = ''] = /^\/v2\/keys([^?]*)\??(.*)$/.exec(String(path)) ?? []
    const condition = query.startsWith('prevIndex') ? 'revision' : query
    const { value = '', ttl } = objectIn({ form }, 'form')
    const found = { method: String(method), key: key.slice(fleetKeyPrefix.length), condition, value: String(value) }
    return [{ ...found, ttlSeconds: ttl === undefined ? undefined : Number(ttl) }]
  })
}

/** Replaces the first machine's ID and address with the recording's placeholders. */
const named = (text: string): string => text.replaceAll(machineIdAt(0), '{{m1}}').replaceAll('10.0.0.1', '{{m1.ip}}')

/** Reports missing writes, extra writes, and a different order. */
export function compareWrites(phase: RecordedCase, phases: WritesByPhase): readonly Difference[] {
  const name = textIn(phase, 'phase')
  const ours = phases.get(name)
  if (ours === undefined) return [{ at: 'phase', expected: name, actual: 'nobody knows how to get there' }]
  // The engine's lease and the machine's key are renewed in every phase, so only idle phases compare these writes.
  const isBeat = ({ key, condition }: Write): boolean =>
    (key.startsWith('/lease/') && condition === 'revision') ||
    (key.endsWith('/object') && condition === 'prevExist=true')
  const isAbout = (write: Write): boolean => name.startsWith('idle') || !isBeat(write)
  const recorded = recordedWrites(phase).filter(isAbout)
  const wanted = new Set(recorded.map(line))
  const done = new Set(
    ours
      .filter((write) => isAbout(write) && !addedKeysPattern.test(write.key))
      .map((write) => line(loosened(write, recorded))),
  )
  const missing = [...wanted].filter((one) => !done.has(one))
  const more = [...done].filter((one) => !wanted.has(one))
  const keyOf = (one: string): string => one.split(' ', 2).join(' ')
  const order = [...done].filter((one) => wanted.has(one)).map(keyOf)
  const wantedOrder = [...wanted].filter((one) => done.has(one)).map(keyOf)
  return [
    ...(missing.length === 0 ? [] : [{ at: 'left out', expected: [], actual: missing }]),
    ...(more.length === 0 ? [] : [{ at: 'besides', expected: [], actual: more }]),
    ...otherLifetimes(recorded, ours),
    // Renewals run on independent timers, so their order is not compared.
    ...(/^(idle|steady)/.test(name) || order.join() === wantedOrder.join()
      ? []
      : [{ at: 'order', expected: wantedOrder, actual: order }]),
  ]
}

/** Keys whose TTL matches neither the recording nor the list of deviations. */
const otherLifetimes = (recorded: readonly Write[], ours: readonly Write[]): readonly Difference[] =>
  recorded.flatMap(({ key, ttlSeconds }) => {
    if (ttlSeconds === undefined) return []
    const expected = ttlDeviations.find(({ keys }) => keys.test(key))?.ttlSeconds ?? ttlSeconds
    const other = ours.find(
      (write) => write.method === 'PUT' && named(write.key) === key && write.ttlSeconds !== expected,
    )
    return other === undefined ? [] : [{ at: `time to live of ${key}`, expected, actual: other.ttlSeconds }]
  })

/** Drops our write's precondition if fleet's same write has none, because an extra precondition is harmless. */
const loosened = (write: Write, recorded: readonly Write[]): Write =>
  recorded.some(({ method, key, condition }) => method === write.method && key === named(write.key) && condition === '')
    ? { ...write, condition: '' }
    : write

const line = ({ method, key, condition, value, ttlSeconds }: Write): string =>
  named(
    [
      method,
      key,
      ...(condition === '' ? [] : [`if ${condition}`]),
      ...(ttlSeconds === undefined ? [] : ['expires']),
      value,
    ].join(' '),
  ).trim()

function conditionOf(onlyIf: Precondition | undefined): string {
  switch (onlyIf?.kind) {
    case undefined:
      return ''
    case 'absent':
      return 'prevExist=false'
    case 'present':
      return 'prevExist=true'
    case 'value':
      return `prevValue=${onlyIf.value}`
    default:
      return 'revision'
  }
}

/** Wraps the store, and reports each successful write to `tell`. */
const told = (kv: ModelKv, tell: (write: Write) => void): ModelKv => ({
  connect: () => told(kv.connect(), tell),
  range: (...given) => kv.range(...given),
  get: (...given) => kv.get(...given),
  watch: (...given) => kv.watch(...given),
  async put(key, value, options = {}) {
    const written = await kv.put(key, value, options)
    const { onlyIf, ttlSeconds, isRefresh } = options
    // A refresh needs the key to be there, as fleet's renewals do.
    const condition = isRefresh === true && onlyIf?.kind === 'value' ? 'prevExist=true' : conditionOf(onlyIf)
    const seen = withoutAddedFields(value)
    if (written.ok) tell({ method: 'PUT', key: key.slice(fleetKeyPrefix.length), condition, value: seen, ttlSeconds })
    return written
  },
  async delete(key, options) {
    const deleted = await kv.delete(key, options)
    const condition = conditionOf(options?.onlyIf)
    if (deleted.ok) tell({ method: 'DELETE', key: key.slice(fleetKeyPrefix.length), condition, value: '' })
    return deleted
  },
  deletePrefix(key, signal) {
    tell({ method: 'DELETE', key: key.slice(fleetKeyPrefix.length), condition: 'recursive=true', value: '' })
    return kv.deletePrefix(key, signal)
  },
  setUnavailable: (isUnavailable) => kv.setUnavailable(isUnavailable),
  setSlow: (delayMs) => kv.setSlow(delayMs),
  freeze: () => kv.freeze(),
  thaw: () => kv.thaw(),
  compact: () => kv.compact(),
  revision: () => kv.revision(),
  ...createHandle(() => kv.close()),
})

const text = sleepServiceText('MachineMetadata=az=us-west-1a')

/** Runs one daemon through all recorded phases in order. */
export async function captureWritesByPhase(): Promise<WritesByPhase> {
  const clock = createManualClock()
  await using store = createModelKv({ clock })
  let writes: Write[] = []
  const shared = { clock, config: { agentTtlSeconds: 30, drainOnStop: true } }
  const kv = told(store, (write) => writes.push(write))
  const machine = createMachine({ ...shared, kv, index: 0, metadata: { az: 'us-west-1a', disk: 'ssd' } })
  const other = createMachine({ ...shared, kv: store.connect(), index: 1, metadata: {} })
  const phases = new Map<string, readonly Write[]>()
  const phase = async (name: string, act: () => Promise<unknown> = async () => {}, forMs = 6000): Promise<void> => {
    writes = []
    await act()
    await clock.advance(forMs)
    phases.set(name, [...writes])
  }
  const ask = async (method: string, path: string, body?: unknown): Promise<void> => {
    await readApiResponse(await machine.fleet().api(createApiRequest(method, `/fleet/v1/${path}`, body)))
  }
  const put = (body: object) => () => ask('PUT', 'units/a.service', body)
  const metadataChange = { path: `/${machine.id}/metadata/k`, value: { value: 'v' } }

  await phase('start of the first daemon on an empty registry', () => machine.start())
  await phase('idle, holding the engine lease', undefined, 16_000)
  await phase('create unit (inactive)', put({ options: parseUnitOptions(text), desiredState: 'inactive' }))
  await phase('desiredState loaded', put({ desiredState: 'loaded' }))
  await phase('desiredState launched', put({ desiredState: 'launched' }))
  await phase('steady, launched', undefined, 100_000)
  for (const [name, path] of [
    ['GET units', 'units'],
    ['GET one unit', 'units/a.service'],
    ['GET state', 'state'],
    ['GET one state', 'state/a.service'],
    ['GET machines', 'machines'],
  ] as const) {
    await phase(name, () => ask('GET', path))
  }
  const longer = parseUnitOptions(`${text}\nMachineMetadata=disk=ssd`)
  await phase('replace content', put({ options: longer, desiredState: 'launched' }))
  await phase('desiredState loaded (stop)', put({ desiredState: 'loaded' }))
  await phase('desiredState inactive (unload)', put({ desiredState: 'inactive' }))
  await put({ desiredState: 'launched' })()
  await clock.advance(6000)
  await phase('delete launched unit', () => ask('DELETE', 'units/a.service'))
  await phase('metadata patch', async () => {
    await ask('PATCH', 'machines', [{ op: 'add', ...metadataChange }])
    await ask('PATCH', 'machines', [{ op: 'remove', ...metadataChange }])
  })
  await put({ options: parseUnitOptions(text), desiredState: 'launched' })()
  await clock.advance(6000)
  await other.start()
  await phase('SIGTERM (holding the lease, one launched unit)', () => machine.stop())
  await phase('start of the daemon, another engine leads', () => machine.start())
  await Promise.all([machine.kill(), other.kill()])
  return phases
}
