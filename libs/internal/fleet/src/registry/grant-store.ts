/** Reads and writes of grants. All methods throw the KvErrors of the store. */
import type { Kv, KvEntry, Revision } from '@cluster/kv'
import { entryWeight, forEachYielding, runYielding } from '../yielding.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { type Grant, grant as grantCodec } from './secret-codecs.ts'

/** A grant in the store, without its values. A damaged one has no recipient. */
export type StoredGrant = Partial<Pick<Grant, 'recipient' | 'refusal' | 'application'>> & {
  readonly machine: string
  readonly sha256: string
  readonly revision: Revision
  /** The names of its secrets. */
  readonly names: readonly string[]
}

/** What a `StoredGrant` keeps of a grant. */
export const summarizeGrant = ({ values, ...rest }: Grant) => ({ ...rest, names: values.map(({ name }) => name) })

export function createGrantStore(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'engine')
  return {
    /** `undefined` if it is absent or damaged. */
    read: (machine: string, sha256: string, signal?: AbortSignal) => keys.grant(machine, sha256).get(signal),
    async list(signal?: AbortSignal): Promise<readonly StoredGrant[]> {
      const { entries } = await kv.range(keyspace.allGrants, signal)
      const grants: StoredGrant[] = []
      const add = ({ key, value, revision }: KvEntry): void => {
        const [machine, sha256, ...more] = key.slice(keyspace.allGrants.length + 1).split('/')
        if (machine === undefined || sha256 === undefined || more.length > 0) return
        const decoded = grantCodec.decode(value)
        grants.push({ machine, sha256, revision, ...(decoded.ok ? summarizeGrant(decoded.value) : { names: [] }) })
      }
      await runYielding(forEachYielding(entries, 128, add, entryWeight), signal)
      return grants
    },
    /** Each secret that each machine has ever been granted. */
    async history(signal?: AbortSignal) {
      return (await kv.range(keyspace.grantHistory, signal)).entries.flatMap(({ key }) => {
        const [machine, application, name] = key.slice(keyspace.grantHistory.length + 1).split('/')
        return machine && application && name ? [{ machine, application, name }] : []
      })
    },
  }
}
