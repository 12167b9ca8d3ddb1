/** Reads the history from a member's open store, and begins its timelines. */
import { randomBytes } from 'node:crypto'
import type { Key, Kv, KvEntry } from '@cluster/kv'
import { joinHostPort } from '@cluster/prelude'
import type { MemberHistoryFiles, SavedHistory } from './history-files.ts'
import { createTrustTables, linksRecordName, parseRecord, type TrustTables } from './records.ts'
import type { MachineCredentialStorage } from './storage.ts'
import {
  advanceHistory,
  generationOf,
  historySchema,
  positionAt,
  type StoreHistory,
  type StorePosition,
} from './store-history.ts'

/** The part of a member's open store that its history depends on. Reads must be local, and need no quorum. */
export type LocalStore = Kv & {
  readonly revision: () => number
  readonly branch: () => string
  readonly commitNoOp: (timeoutMs: number) => Promise<boolean>
  readonly members: {
    readonly list: () => Promise<readonly { id: string; name: string; peerUrls: readonly string[] }[]>
  }
  readonly status: () => {
    readonly memberId: string
    readonly leaderId: string | undefined
    readonly voters: readonly string[]
    readonly problems: readonly string[]
    readonly peerProblems: readonly { readonly about: string }[]
  }
}

/** The position of a store at `index`, whose key for the history has this entry. */
export function positionOf(index: number, entry: Pick<KvEntry, 'value'> & { revision: number }): StorePosition {
  const history = parseRecord(historySchema, entry.value)
  return positionAt(index, history && { history, revision: entry.revision })
}

export function isSoleVoter(store: LocalStore): boolean {
  const { memberId, voters } = store.status()
  return voters.length === 1 && voters[0] === memberId
}

export type HistoryRecorderOptions = {
  readonly prefix: Key
  readonly peerUrl: string
  readonly storage: Pick<MachineCredentialStorage, 'readAuthority'>
  readonly files: Pick<MemberHistoryFiles, 'generation'>
}

export type HistoryRecorder = ReturnType<typeof createHistoryRecorder>

/** The history of one opening of the store. */
export function createHistoryRecorder(store: LocalStore, options: HistoryRecorderOptions) {
  const { prefix, storage, files } = options
  const tables = createTrustTables({ kv: store, prefix })
  let mustBegin = isSoleVoter(store)
  let settled: string | undefined

  const readPosition = async () => {
    // Both are read in one turn, so the index belongs to the entry's last timeline.
    const [index, entry] = await Promise.all([store.revision(), store.get(tables.keys.history)])
    return { entry, position: positionOf(index, entry ?? { value: '', revision: 0 }) }
  }

  return {
    /** Begins a timeline if one is due. Returns whether anything has changed since the last call. @throws KvError */
    async record(signal: AbortSignal): Promise<boolean> {
      const members = (await store.members.list()).flatMap(({ id, name, peerUrls: [peerUrl = ''] }) =>
        /^[\w-]{1,64}$/.test(name) && peerUrl.startsWith('https://') ? { id, machine: name, peerUrl } : [],
      )
      const owner = store.status().voters.length === 1 ? store.status().voters[0] : undefined
      const facts = { branch: store.branch(), members, owner }
      const summary = JSON.stringify([facts, (await store.get(tables.keys.history))?.revision])
      if (summary === settled) return false
      const { entry, position } = await readPosition()
      const isRestored = (await storage.readAuthority())?.isRestored === true
      const old =
        isRestored && entry === undefined
          ? { ...position, former: await listCertifiedMembers(tables, options.peerUrl) }
          : position
      const generationSeen = (await files.generation.read()) ?? 0
      const id = randomBytes(8).toString('hex')
      const next = advanceHistory(old, { ...facts, hasJustOpenedAlone: mustBegin, isRestored, generationSeen }, id)
      if (next === undefined) {
        if (generationOf(old) > generationSeen) await files.generation.write(generationOf(old))
        settled = summary
        return true
      }
      const onlyIf = entry ? ({ kind: 'revision', revision: entry.revision } as const) : ({ kind: 'absent' } as const)
      if ((await store.put(tables.keys.history, JSON.stringify(next), { onlyIf, signal })).ok) mustBegin = false
      return true
    },
    /** Undefined until this opening is recorded: a store that was just restored would pass for an old copy. */
    async read(): Promise<SavedHistory | undefined> {
      const { position } = await readPosition()
      if (mustBegin || position.branch !== store.branch()) return undefined
      const machines = new Set([...position.members, ...position.former].map(({ machine }) => machine))
      const records = await Promise.all([...machines].map((machine) => tables.machines.get(machine)))
      return {
        member: store.status().memberId,
        position,
        keys: records.flatMap((record) => record?.current?.keyId ?? []),
        links: (await tables.links.get(linksRecordName)) ?? [],
      }
    },
  }
}

/** The members of a backup that was made before the history was first recorded. They are taken to have this member's ports. */
async function listCertifiedMembers(tables: TrustTables, ownPeerUrl: string): Promise<StoreHistory['former']> {
  return [...(await tables.machines.list())].flatMap(([machine, { current }]) => {
    if (current?.role !== 'member') return []
    return { machine, peerUrl: `https://${joinHostPort(current.address, new URL(ownPeerUrl).port)}` }
  })
}
