/** Calls of the Maintenance and Cluster services: snapshots, hashes, alarms and the member list. */
import { keyValue } from '@cluster/etcd-api'
import { readSnapshot, type StoresAtEntry } from '@cluster/kv-server/internal'
import { violated } from '@cluster/testing/internal/sim'
import { stateOf } from '../store-checker.ts'
import type { V3Endpoint } from './endpoint.ts'
import { textOf } from './model.ts'

/** A file that `Maintenance.Snapshot` has sent, with the v2 index and the v3 revision of its content. */
export type SavedSnapshot = {
  readonly storeIndex: number
  readonly revision: number
  readonly load: () => StoresAtEntry
}

/** Everything that a restore must bring back, which alarms and the key for tokens are not. It is read without the code that writes snapshots. */
function describe({ store, mvcc, index, term }: StoresAtEntry): Readonly<Record<string, string>> {
  const leases = [...mvcc.leases.values()].map(({ id, ttlSeconds, keys }) => `${id} ${ttlSeconds} ${[...keys].sort()}`)
  return {
    entry: `${index} of term ${term}`,
    tree: `${stateOf(store)} ${store.valueOf('/3/auth')?.replace(/"tokenKey":"[^"]*"/, '"tokenKey"').length}`,
    revisions: `${mvcc.compactRevision} to ${mvcc.revision}`,
    versions: Array.from(mvcc.versions(), (encoded) => textOf(keyValue.decode(encoded)))
      .sort()
      .join(),
    leases: leases.sort().join(),
  }
}

/**
 * Saves a snapshot, slowly, while other clients write and compact. It must have the state of the moment when the member
 * began it. Resolves with undefined if the stream fails.
 */
export async function saveSnapshot(endpoint: V3Endpoint): Promise<SavedSnapshot | undefined> {
  const { name, world, history, replica } = endpoint
  if (endpoint.isPaused) return undefined
  const { v3 } = replica
  const readState = () => {
    const { store, appliedIndex: index, appliedTerm: term } = replica
    history.mvcc.observe(v3.store)
    return {
      expected: describe({ store, mvcc: v3.store, index, term }),
      revision: v3.store.revision,
      storeIndex: store.index,
    }
  }
  let begun: ReturnType<typeof readState> | undefined
  const onOutput = (): void => {
    begun ??= readState()
  }
  const blobs: Uint8Array[] = []
  const how = await new Promise((onEnd) => {
    endpoint.open(
      'snapshot',
      { onResponse: ({ blob }) => blobs.push(Buffer.from(blob)), onEnd },
      { stallMsMax: 400, onOutput },
    )
  })
  if (how !== 'completed' || begun === undefined) return undefined
  const { expected, revision, storeIndex } = begun
  if (v3.store.compactRevision > revision) world.reach('a compaction passes a snapshot that is being saved')
  const file = Buffer.concat(blobs)
  const read = (position: number, length: number): Buffer => Buffer.from(file.subarray(position, position + length))
  const open = () => readSnapshot({ path: 'saved', sizeBytes: file.length, read, [Symbol.dispose]: () => undefined })
  const saved = open()
  const invariant = 'a snapshot has the state of its revision'
  if (saved.revision !== revision || saved.keys !== history.mvcc.keysAt(revision).size)
    violated(invariant, `${name} saves revision ${revision} as ${saved.revision}, with ${saved.keys} keys`)
  for (const [part, text] of Object.entries(describe(saved.load())))
    if (text !== expected[part]) violated(invariant, `${name} saves the ${part} ${text}, not ${expected[part]}`)
  return { storeIndex, revision, load: () => open().load() }
}

/** Hashes a recent revision at several members. */
export async function compareHashes(endpoints: readonly V3Endpoint[]): Promise<void> {
  const hash = async (endpoint: V3Endpoint, revision: number): Promise<void> => {
    const answer = await endpoint.call('hashKv', { revision }, { refusals: ['compacted', 'futureRevision'] })
    if (typeof answer === 'string') return
    const { compactRevision, header } = answer
    endpoint.history.mvcc.hashed(endpoint.name, compactRevision, revision || (header?.revision ?? 0), answer.hash)
  }
  await Promise.all(
    endpoints.flatMap((endpoint) =>
      [0, endpoint.history.mvcc.revision - 1].map((revision) => hash(endpoint, revision)),
    ),
  )
}

export async function listAlarms(endpoint: V3Endpoint): Promise<void> {
  await endpoint.read('alarm', { action: 'GET' })
}

export async function listMembers(endpoint: V3Endpoint): Promise<void> {
  await endpoint.read('memberList', { linearizable: true })
}

/** NOSPACE refuses puts and grants. CORRUPT refuses all writes, and holds back the expiry of leases. */
export async function raiseAlarm(endpoint: V3Endpoint): Promise<void> {
  const { world } = endpoint
  const alarm = world.pick(['NOSPACE', 'CORRUPT'] as const)
  await endpoint.call('alarm', { action: 'ACTIVATE', memberId: 1n, alarm })
  world.reach(`the alarm ${alarm} is raised`)
  await new Promise<void>((resolve) => world.timeline.after(2_000 * world.random.next(), resolve))
  await disarm(endpoint)
}

/** Clears the alarms that a member knows. */
export async function disarm(endpoint: V3Endpoint): Promise<void> {
  for (const { memberId, type } of endpoint.replica.v3.store.alarms) {
    const alarm = type === 'corrupt' ? 'CORRUPT' : 'NOSPACE'
    await endpoint.call('alarm', { action: 'DEACTIVATE', memberId: BigInt(`0x${memberId}`), alarm })
  }
}
