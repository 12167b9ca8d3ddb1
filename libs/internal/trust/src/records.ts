/** The CA's state in the store: its keys, their JSON values, and how a value is changed. See docs/formats/authority.md. */
import { trustStoreKeyPaths } from '@cluster/auth/internal'
import type { Key, Kv, KvEntry } from '@cluster/kv'
import * as v from 'valibot'

/** The store that holds the CA, and through which certificates and CRLs are distributed. */
export type TrustStore = {
  readonly kv: Kv
  /** The key prefix of the public part, which all machines read. */
  readonly prefix: Key
}

const roleSchema = v.picklist(['member', 'agent'])

/** A certificate as a CRL needs it. `ca` is the fingerprint of its issuer. */
const issuedSchema = v.object({ serial: v.string(), ca: v.string(), notAfterMs: v.number() })

/** The CA. Its private keys appear only in `sealed`: one JWE for each member, by the ID of that member's key. */
export const caRecordSchema = v.object({
  /** In PEM: one, or during a rotation the old one and then the new one. */
  certificates: v.tupleWithRest([v.string()], v.string()),
  /** The index of the certificate whose key issues certificates. */
  signer: v.picklist([0, 1]),
  /** The signed list of CAs for `applyTrustUpdate`. Absent before the first rotation. */
  trustBundle: v.optional(v.string()),
  sealed: v.record(v.string(), v.string()),
})

/** The key that a machine has now, and what was issued for it. */
const credentialSchema = v.object({
  role: roleSchema,
  address: v.string(),
  hostName: v.optional(v.string()),
  joinedAtMs: v.number(),
  /** The ID of the token with which the machine joined. */
  token: v.optional(v.string()),
  keyId: v.string(),
  /** The latest certificate, in PEM. */
  certificate: v.string(),
  /** The certificates that may still be in use. The last is `certificate`. */
  issued: v.array(issuedSchema),
  /** When the certificate is due for renewal; 0 if a renewal was requested. */
  renewAtMs: v.number(),
  /** The lifetime that was asked for. The end of the CA may have cut it short. */
  lifetimeMs: v.number(),
})

/** Everything that the CA knows about one machine ID. The record outlives a revocation, so that the ID stays taken. */
export const machineRecordSchema = v.object({
  /** Absent if the machine is revoked. */
  current: v.optional(credentialSchema),
  /** What a revoked machine was, for its successor. */
  former: v.optional(v.object({ role: roleSchema, hostName: v.optional(v.string()) })),
  /** The fingerprint of the new CA, if a member with this ID was revoked during a rotation. A successor keeps it. */
  exposedCa: v.optional(v.string()),
  revokedKeyIds: v.array(v.string()),
  revoked: v.array(issuedSchema),
  /** Present from a revocation until the machine's other keys in the store are removed. */
  cleanup: v.optional(
    v.object({ keep: v.picklist(['nothing', 'identity']), address: v.string(), role: v.optional(roleSchema) }),
  ),
})

export const tokenRecordSchema = v.object({
  /** The SHA-256 of the secret, in hex. */
  hash: v.string(),
  role: roleSchema,
  expiresAtMs: v.number(),
  usesMax: v.number(),
  /** One entry for each key that was admitted. */
  uses: v.array(v.object({ machine: v.string(), keyId: v.string() })),
  /** The IDs that joining machines take over, with the former host names. Empty for an ordinary token. */
  replaces: v.array(v.object({ machine: v.string(), hostName: v.optional(v.string()) })),
})

export const memberRecordSchema = v.object({
  /** Whether the member can decrypt the CA's keys. */
  hasKey: v.optional(v.boolean()),
  /** Where the member listens, if the store is in an etcd, which does not list it. */
  peerUrl: v.optional(v.string()),
  /** The last scheduled backup, and why a later one failed. Absent until the member has tried one. */
  backup: v.optional(
    v.union([
      v.literal('off'),
      v.object({ intervalMs: v.number(), atMs: v.optional(v.number()), error: v.optional(v.string()) }),
    ]),
  ),
})

/** The links of the latest rotations, oldest first: the trust bundles in which an old CA has signed its successor. */
export const linksMax = 16
export const linksSchema = v.pipe(v.array(v.pipe(v.string(), v.maxLength(4096))), v.maxLength(linksMax))

export type CaRecord = v.InferOutput<typeof caRecordSchema>
export type IssuedCertificate = v.InferOutput<typeof issuedSchema>
export type Credential = v.InferOutput<typeof credentialSchema>
export type MachineRecord = v.InferOutput<typeof machineRecordSchema>
export type TokenRecord = v.InferOutput<typeof tokenRecordSchema>
export type MemberRecord = v.InferOutput<typeof memberRecordSchema>

type Schema<Value> = v.GenericSchema<unknown, Value>

/** Parses a JSON value. A malformed one counts as absent. */
export function parseRecord<Value>(schema: Schema<Value>, text: string | undefined): Value | undefined {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), text)
  return parsed.success ? parsed.output : undefined
}

/** The last segment of a key. */
export const nameInKey = (key: Key): string => key.slice(key.lastIndexOf('/') + 1)

/** The records in one directory of the store, by name. */
function createTable<Value>(kv: Kv, directory: Key, schema: Schema<Value>) {
  const keyOf = (name: string): Key => `${directory}/${name}`
  /** The last listing. Each join lists all machines, and only one record has changed since the previous join. */
  let parsed = new Map<Key, { readonly text: string; readonly record: Value | undefined }>()
  const parseAll = (entries: Iterable<KvEntry>): ReadonlyMap<string, Value> => {
    const [records, before] = [new Map<string, Value>(), parsed]
    parsed = new Map()
    for (const { key, value: text } of entries) {
      if (key !== keyOf(nameInKey(key))) continue
      const known = before.get(key)
      const current = known?.text === text ? known : { text, record: parseRecord(schema, text) }
      parsed.set(key, current)
      if (current.record !== undefined) records.set(nameInKey(key), current.record)
    }
    return records
  }
  return {
    /** The records among entries that were read or watched. */
    parseAll,
    list: async (signal?: AbortSignal) => parseAll((await kv.range(directory, signal)).entries),
    get: async (name: string, signal?: AbortSignal) => parseRecord(schema, (await kv.get(keyOf(name), signal))?.value),
    delete: async (name: string, signal?: AbortSignal) => (await kv.delete(keyOf(name), { signal })).ok,
    /**
     * Changes a record by compare-and-swap, and starts again if another member was faster.
     *
     * @param change returns undefined to leave the record as it is
     * @returns the record that was written
     */
    async update(
      name: string,
      change: (record: Value | undefined) => Value | undefined | Promise<Value | undefined>,
      { signal, ttlSeconds }: { readonly signal?: AbortSignal | undefined; readonly ttlSeconds?: number } = {},
    ): Promise<Value | undefined> {
      for (;;) {
        const entry = await kv.get(keyOf(name), signal)
        const record = parseRecord(schema, entry?.value)
        // Parsing sorts the fields, so the stored text may differ from that of an unchanged record.
        const unchanged = [entry?.value, JSON.stringify(record)]
        const next = await change(record)
        if (next === undefined) return undefined
        const text = JSON.stringify(next)
        if (unchanged.includes(text)) return next
        const onlyIf = entry ? ({ kind: 'revision', revision: entry.revision } as const) : ({ kind: 'absent' } as const)
        const written = await kv.put(keyOf(name), text, { onlyIf, ttlSeconds: ttlSeconds ?? entry?.ttlSeconds, signal })
        if (written.ok) return next
      }
    },
  }
}

/** The name of the one record in the table `ca`. */
export const caRecordName = 'ca'

/** The name of the one record in the table `links`. */
export const linksRecordName = 'links'

export type TrustTables = ReturnType<typeof createTrustTables>

export function createTrustTables({ kv, prefix }: TrustStore) {
  const keys = trustStoreKeyPaths(prefix)
  return {
    keys,
    ca: createTable<CaRecord>(kv, keys.authority, caRecordSchema),
    links: createTable<string[]>(kv, keys.authority, linksSchema),
    tokens: createTable<TokenRecord>(kv, `${keys.authority}/tokens`, tokenRecordSchema),
    machines: createTable<MachineRecord>(kv, keys.ledger, machineRecordSchema),
    members: createTable<MemberRecord>(kv, keys.members, memberRecordSchema),
  }
}
