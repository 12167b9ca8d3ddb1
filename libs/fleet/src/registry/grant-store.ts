/** Reads and writes of grants. All methods throw the KvErrors of the store. */
import type { Kv, Revision } from '@cluster/kv'
import { atRevision } from './engine-writes.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { type Grant, grant as grantCodec } from './secret-codecs.ts'

/** A grant in the store, without its values. A damaged one has no recipient. */
export type StoredGrant = Partial<Pick<Grant, 'recipient' | 'refusal'>> & {
  readonly machine: string
  readonly sha256: string
  readonly revision: Revision
}

export function createGrantStore(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'engine')
  return {
    /** `undefined` if it is absent or damaged. */
    read: (machine: string, sha256: string, signal?: AbortSignal) => keys.grant(machine, sha256).get(signal),
    async list(signal?: AbortSignal): Promise<readonly StoredGrant[]> {
      const { entries } = await kv.range(keyspace.allGrants, signal)
      return entries.flatMap(({ key, value, revision }) => {
        const [machine, sha256, ...more] = key.slice(keyspace.allGrants.length + 1).split('/')
        if (machine === undefined || sha256 === undefined || more.length > 0) return []
        const decoded = grantCodec.decode(value)
        const { recipient, refusal } = decoded.ok ? decoded.value : { recipient: undefined, refusal: undefined }
        return [{ machine, sha256, revision, ...(recipient && { recipient, refusal }) }]
      })
    },
    /** Writes a grant, or deletes it for `undefined`, if its key still has the revision `before`. */
    swap: (
      machine: string,
      sha256: string,
      before: Revision | undefined,
      after: Grant | undefined,
      signal?: AbortSignal,
    ) => keys.grant(machine, sha256).set(after, { onlyIf: atRevision(before), signal }),
  }
}
