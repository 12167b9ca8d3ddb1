/**
 * Converts between the buckets of etcd's backend (3.4 and 3.5) and our v3 state: history, leases, users and roles.
 *
 * @see docs/formats/etcd-files.md
 */
import { keyValue } from '@cluster/etcd-api'
import { field, message } from '@cluster/grpc'
import {
  createMvccStore,
  decodeKeyValue,
  type KeyValue,
  type Lease,
  type MvccStore,
  type PinnedHistory,
} from '@cluster/kv-store'
import { excerpt, isClusterError } from '@cluster/prelude'
import { noTokenKey, type V3AuthState, type V3Permission, type V3User } from '../auth/v3-state.ts'
import { bufferLatin1Codec } from '../buffer-latin1.ts'
import { KvServerError } from '../errors.ts'
import { damagedBackup, type InputFile } from '../input-file.ts'
import { commandBytesMax } from '../replica/mvcc-replica.ts'
import { requireKnown } from '../v3/errors.ts'
import { toByteString } from '../v3/kv-codec.ts'
import { bigEndian, leaseKey } from './bolt-keys.ts'
import { type BoltBuckets, type BoltEntry, openBoltBuckets } from './bolt-reader.ts'
import type { BucketEntries } from './bolt-writer.ts'

/** The v3 state as of one entry of the log. etcd 3.4 does not record the term, which is then 0. */
export type EtcdBackend = {
  readonly mvcc: MvccStore
  readonly auth: V3AuthState
  readonly index: number
  readonly term: number
}

const lease = message('Lease', { id: field.id(1), ttlSeconds: field.int64(2) })
const alarm = message('AlarmMember', {
  memberId: field.unsignedId(1),
  type: field.enum(2, ['NONE', 'NOSPACE', 'CORRUPT']),
})
const userOptions = message('UserAddOptions', { noPassword: field.bool(1) })
const user = message('User', {
  name: field.text(1),
  hash: field.text(2),
  roles: field.repeated(field.text(3)),
  options: field.message(4, () => userOptions),
})
const permission = message('Permission', {
  permType: field.enum(1, ['READ', 'WRITE', 'READWRITE']),
  key: field.bytes(2),
  rangeEnd: field.bytes(3),
})
const role = message('Role', { name: field.text(1), permissions: field.repeated(field.message(2, () => permission)) })

/** A key of the bucket `key`: the revision, `_`, the number of the change within it, and `t` for a deletion. */
const revisionKeyBytes = 17
const tombstoneMark = 0x74

export const createEmptyBackend = (): EtcdBackend => ({
  mvcc: createMvccStore(),
  auth: readAuth(() => []),
  index: 0,
  term: 0,
})

/** The result has etcd's NOSPACE alarms. @throws KvServerError `kv-server/damaged-backup` */
export function readEtcdBackend(file: InputFile): EtcdBackend {
  try {
    const buckets = openBoltBuckets(file)
    const meta = readNumbers(buckets('meta'))
    const mvcc = createMvccStore({ codec: bufferLatin1Codec })
    mvcc.load({
      // etcd finishes a scheduled compaction when it starts.
      compactRevision: Math.max(meta('finishedCompactRev') ?? -1, meta('scheduledCompactRev') ?? -1),
      leases: Array.from(buckets('lease'), ({ value }) => lease.decode(value)),
      versions: readVersions(file.path, buckets('key')),
    })
    for (const { key } of buckets('alarm')) {
      const { memberId, type } = alarm.decode(key)
      if (type !== 'NOSPACE') throw damagedBackup(file.path, 'etcd has raised its CORRUPT alarm')
      const active = { memberId: memberId.toString(16), type: 'no-space' } as const
      mvcc.apply({ kind: 'alarm', action: 'activate', alarm: active }, { timeMs: 0 })
    }
    return { mvcc, auth: readAuth(buckets), index: meta('consistent_index') ?? 0, term: meta('term') ?? 0 }
  } catch (error) {
    // The decoders of messages and the store do not know the file's name.
    if (!isClusterError(error) || error instanceof KvServerError) throw error
    throw damagedBackup(file.path, error.message)
  }
}

/** Reads a bucket of settings. Each value is a big-endian number, or begins with one of eight bytes. */
function readNumbers(entries: Iterable<BoltEntry>): (name: string) => number | undefined {
  const values = new Map(Array.from(entries, ({ key, value }) => [key.toString(), value]))
  return (name) =>
    values
      .get(name)
      ?.subarray(0, 8)
      .reduce((number, byte) => number * 256 + byte, 0)
}

function* readVersions(path: string, entries: Iterable<BoltEntry>): Generator<KeyValue> {
  for (const { key, value } of entries) {
    const isDeletion = key.length === revisionKeyBytes + 1 && key[revisionKeyBytes] === tombstoneMark
    if (!isDeletion && key.length !== revisionKeyBytes) throw damagedBackup(path, 'a revision is invalid')
    // `etcdutl snapshot restore --bump-revision` leaves an empty entry at the revision that it marks as compacted.
    if (value.length === 0) continue
    const [modRevision, stored] = [Number(key.readBigUInt64BE()), keyValue.decode(value)]
    if (isDeletion ? stored.version !== 0 : stored.version === 0 || stored.modRevision !== modRevision)
      throw damagedBackup(path, `revision ${modRevision} does not match its content`)
    if (value.length > commandBytesMax) {
      const name = JSON.stringify(excerpt(Buffer.from(stored.key).toString()))
      const message = `${path} has ${value.length} bytes in the key ${name} at revision ${modRevision}, and kvd holds at most ${commandBytesMax}`
      throw new KvServerError('kv-server/data-directory', message, {
        hint: 'in etcd, delete or shrink that key, compact the history, and save another snapshot',
      })
    }
    yield { ...stored, key: toByteString(stored.key), modRevision }
  }
}

function readAuth(buckets: BoltBuckets): V3AuthState {
  const setting = readNumbers(buckets('auth'))
  const users = Array.from(buckets('authUsers'), ({ value }): [string, V3User] => {
    const { name, hash, roles, options } = user.decode(value)
    return [name, { hash: options?.noPassword || hash === '' ? undefined : hash, roles }]
  })
  const roles = Array.from(buckets('authRoles'), ({ value }): [string, V3Permission[]] => {
    const { name, permissions } = role.decode(value)
    const granted = permissions.map(({ permType, key, rangeEnd }) => ({
      permType: requireKnown(permType, 'permission type'),
      key: toByteString(key),
      rangeEnd: toByteString(rangeEnd),
    }))
    return [name, granted]
  })
  return {
    tokenKey: setting('authEnabled') === 1 ? noTokenKey : undefined,
    revision: setting('authRevision') ?? 1,
    users: new Map(users),
    roles: new Map(roles),
  }
}

/** What a backend is written from. It must not change while the store goes on. */
export type BackendContent = Omit<EtcdBackend, 'mvcc'> & { readonly history: PinnedHistory }

/** The buckets of a backend without members, which `etcdutl snapshot restore` adds. Alarms are left out. */
export function toEtcdBuckets({ history, auth, index, term }: BackendContent): BucketEntries {
  const compacted = revisionKey(Math.max(0, history.compactRevision), 0)
  const users = Array.from(auth.users, ([name, { hash, roles }]) => ({
    key: Buffer.from(name),
    value: user.encode({ name, hash, roles, options: { noPassword: hash === undefined } }),
  }))
  const roles = Array.from(auth.roles, ([name, granted]) => {
    const permissions = granted.map(({ permType, key, rangeEnd }) => ({
      permType,
      key: Buffer.from(key, 'latin1'),
      rangeEnd: Buffer.from(rangeEnd, 'latin1'),
    }))
    return { key: Buffer.from(name), value: role.encode({ name, permissions }) }
  })
  return {
    alarm: [],
    auth: named({
      authEnabled: Buffer.of(Number(auth.tokenKey !== undefined)),
      authRevision: bigEndian(auth.revision),
    }),
    authRoles: sorted(roles),
    authUsers: sorted(users),
    cluster: [],
    key: toRevisionEntries(history),
    lease: toLeaseEntries(history.leases()),
    members: [],
    members_removed: [],
    meta: named({
      consistent_index: bigEndian(index),
      term: bigEndian(term),
      ...(history.compactRevision >= 0 && { finishedCompactRev: compacted, scheduledCompactRev: compacted }),
    }),
  }
}

function* toLeaseEntries(leases: readonly Lease[]) {
  for (const { id, ttlSeconds } of leases) yield { key: leaseKey(id), value: lease.encode({ id, ttlSeconds }) }
}

function* toRevisionEntries(history: PinnedHistory) {
  let [revision, change] = [0, 0]
  for (const encoded of history.versions()) {
    const { key, modRevision, version } = decodeKeyValue(encoded, bufferLatin1Codec)
    ;[revision, change] = [modRevision, modRevision === revision ? change + 1 : 0]
    const position = revisionKey(revision, change)
    if (version > 0) yield { key: position, value: encoded }
    else {
      const value = keyValue.encode({ key: Buffer.from(key, 'latin1') })
      yield { key: Buffer.concat([position, Buffer.of(tombstoneMark)]), value }
    }
  }
}

const revisionKey = (revision: number, change: number): Buffer =>
  Buffer.concat([bigEndian(revision), Buffer.from('_'), bigEndian(change)])

const sorted = <Entry extends { readonly key: Buffer }>(entries: Entry[]): Entry[] =>
  entries.sort((one, other) => one.key.compare(other.key))

const named = (values: Readonly<Record<string, Buffer>>) =>
  sorted(Object.entries(values).map(([name, value]) => ({ key: Buffer.from(name), value })))
