/**
 * Compares a member's history with those of the other members and of the former ones. A member that is proved to be from
 * the past fences itself; two clusters that have both moved on are reported on both sides. A healthy cluster asks nobody,
 * except once in five minutes. See docs/decisions/045-state-from-the-past.md.
 */
import { type Handler, readText, textResponse } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { computeKeyIdentifier, isIssuedBy } from '@cluster/pki/internal'
import type { Clock, Logger } from '@cluster/prelude'
import { msUntilWholeSecond } from '@cluster/prelude'
import type { TrustError } from './errors.ts'
import { createFailureLog } from './failure-log.ts'
import {
  distinctConflicts,
  fencedError,
  findConflict,
  type HistoryConflict,
  readConflicts,
  supersededError,
} from './history-conflicts.ts'
import { createHistoryExchange, exchangeBytesMax, type HistoryTransport, type Received } from './history-exchange.ts'
import type { Fence, MemberHistoryFiles, SavedHistory } from './history-files.ts'
import {
  createHistoryRecorder,
  type HistoryRecorder,
  type HistoryRecorderOptions,
  isSoleVoter,
  type LocalStore,
} from './history-record.ts'
import { siblingUrl } from './member-ports.ts'
import { createTrustTables, parseRecord } from './records.ts'
import { predecessorsIn, statementSchema } from './signed-statement.ts'
import { createSplitOffCheck } from './split-off.ts'
import type { MachineCredentialStorage } from './storage.ts'
import type { StoreGuardOptions } from './store-guard.ts'
import {
  findForkCause,
  generationOf,
  judgeMember,
  judgeStore,
  type MemberState,
  type StorePosition,
} from './store-history.ts'

/** How often a machine is asked: a member that is not reached, one while anything is wrong, and a healthy one. */
const askEveryMs = { suspect: 2000, troubled: 10_000, healthy: 300_000 }
/** Former members are asked as often as troubled ones for an hour after a start or a change, and then once a minute. */
const formerMembers = { eagerMs: 3_600_000, everyMs: 60_000 }
/** A conflict ends this long after it was last confirmed. */
const conflictTtlSeconds = 30
const saveCheckEveryMs = 30_000

/** A member's way to its store, which may be its own copy or the other members. */
export type FencedStore = {
  readonly kv: Kv
  readonly local: () => LocalStore | undefined
  /** Whether its own copy is down because the other members have seen more of its log than it has. */
  readonly hasLostLog: () => boolean
}

export type MemberFenceOptions = Pick<HistoryRecorderOptions, 'prefix' | 'peerUrl'> & {
  readonly machine: string
  readonly storage: MachineCredentialStorage
  readonly files: MemberHistoryFiles
  readonly send: HistoryTransport
  /** Receives why this member cannot serve, and `undefined` when that ends. */
  readonly onObstacle: (reason: TrustError | undefined) => void
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>
  readonly log: Logger
}

export type MemberFence = {
  /** Fires when the member must stop serving, with `trust/fenced` as its reason. It may have fired at an earlier start. */
  readonly signal: AbortSignal
  /** Answers `POST /join/history`. */
  readonly handler: Handler
  /** Call it when the store is open, before anything else uses it. The signal may have fired when it resolves. */
  readonly attach: (store: FencedStore, signal: AbortSignal) => Promise<void>
  /** The latest position that this member has saved. */
  readonly position: () => StorePosition | undefined
  /** Whether this member may work through the store at this position, while its own copy is unhealthy. */
  readonly judge: StoreGuardOptions['judge']
  /** What this member and the others have found. It needs no quorum. */
  readonly conflicts: (signal?: AbortSignal) => Promise<readonly HistoryConflict[]>
  /** Records the history and asks the other machines, until either signal fires. Start it before the store opens. */
  readonly run: (signal: AbortSignal) => Promise<void>
}

export async function openMemberFence(options: MemberFenceOptions): Promise<MemberFence> {
  const { machine, prefix, files, onObstacle, clock, log } = options
  const self = await openOwnState(options)
  const { exchange } = self
  const findings = createFindings(options)
  const hasSplitOff = createSplitOffCheck(exchange, clock)
  const fenced = new AbortController()
  const attempt = createFailureLog(log, 'the history of the store is not compared; trying again')
  let fence: Fence | undefined
  /** The latest proof from each machine. A member that is alone can judge it only once its store is open. */
  const witnesses = new Map<string, MemberState>()

  const stop = (found: Fence): void => {
    fence = found
    const error = fencedError(found, machine)
    log.error(error.message, { hint: error.hint })
    onObstacle(error)
    fenced.abort(error)
  }
  const judge = async (witness: MemberState): Promise<void> => {
    if (fence !== undefined) return
    witnesses.set(witness.machine, witness)
    const verdict = async () => {
      const own = await self.read()
      return own && judgeMember(own, witness)
    }
    if ((await verdict()) === undefined) return
    // A member that has just been added can apply an entry before its leader does.
    await self.store()?.local()?.commitNoOp(1000)
    const stale = await verdict()
    if (stale === undefined || fenced.signal.aborted) return
    // Without the file, the member is told again after its next start.
    await attempt(() => files.fence.write({ ...stale, witness }))
    if (!fenced.signal.aborted) stop({ ...stale, witness })
  }
  const judgeReceived = async (received: Received | undefined): Promise<void> => {
    if (received?.state !== undefined && received.signer.isTrusted) await judge(received.state)
  }
  const readOwn = async (): Promise<MemberState | undefined> => {
    const own = await self.read()
    if (own === undefined || fence === undefined) return own
    return { ...own, isAlone: false, isWritable: false, stale: { reason: fence.reason, remedy: fence.remedy } }
  }

  // A fenced member is no cluster. One that works through the others belongs to theirs, whatever its own copy says.
  const conflictWith = (own: MemberState, other: MemberState): HistoryConflict | undefined =>
    fence !== undefined || (own.hasServed && self.store()?.local() === undefined) ? undefined : findConflict(own, other)

  const ask = async (peerUrl: string, signal: AbortSignal): Promise<void> => {
    const state = await readOwn()
    const answer = state && (await exchange.ask(siblingUrl(peerUrl, 'peer', 'join'), { state }, signal))
    await judgeReceived(answer)
    const conflict = state && answer && conflictWith(state, answer.state)
    findings.set(`asked ${peerUrl}`, conflict && { ...conflict, peerUrl })
  }

  const schedule = createSchedule(clock)
  const noteCaller = (own: MemberState, other: MemberState, isTrusted: boolean): void => {
    // A conflict makes the member at its URL count as lost, and a thief could name any. Members are asked instead.
    if (!isTrusted && own.position.members.some(({ peerUrl }) => peerUrl === other.peerUrl)) return
    const conflict = conflictWith(own, other)
    if (generationOf(other.position) >= generationOf(own.position)) findings.set(`called ${other.machine}`, conflict)
    // A call from an earlier generation may be a replay, so only an answer counts.
    else if (conflict !== undefined && isTrusted) schedule.callBack(other.peerUrl)
  }

  const agents = new Set<string>()
  const handler: Handler = async ({ method, body }) => {
    const text = method === 'POST' ? await readText(body, { sizeBytesMax: exchangeBytesMax }) : undefined
    const request = await exchange.open(parseRecord(statementSchema, text))
    if (request === undefined) return textResponse(403, 'expected a statement of a machine of this cluster')
    await judgeReceived(request)
    if (request.signer.isTrusted) await judgeReceived(await exchange.open(request.evidence))
    const [state, other] = [await readOwn(), request.state]
    if (state === undefined) return textResponse(503, 'this member has no history yet')
    // A caller from the past stops when it has read the answer.
    const isRival = other !== undefined && judgeMember(other, state) === undefined && other.stale === undefined
    if (isRival) noteCaller(state, other, request.signer.isTrusted)
    if (request.signer.isTrusted && !request.signer.isMember) agents.add(request.signer.machine)
    const answer = await exchange.seal({ nonce: request.nonce, state, agents: agents.size })
    return { status: 200, headers: [['Content-Type', 'application/json']], body: answer }
  }

  const tick = (signal: AbortSignal): void => {
    const [store, position] = [self.store(), self.position()]
    const due = position === undefined ? [] : schedule.due(position, store?.local()?.status(), findings.all())
    for (const peerUrl of due.filter((one) => one !== options.peerUrl))
      void attempt(() => ask(peerUrl, signal)).then(() => schedule.finish(peerUrl))
    // A restored cluster's revocations can reach the former members, which then refuse each other and even themselves.
    const hasLeader = store?.local()?.status().leaderId !== undefined
    const rival = hasLeader ? undefined : findings.all().find(({ kind }) => kind === 'second-cluster')
    if (fence === undefined) onObstacle(rival && supersededError(rival, machine))
    // Writes wait while there is no quorum, which is when the questions matter most.
    if (store !== undefined) void writeOnce(store, signal)
  }
  let writing: Promise<unknown> | undefined
  const writeOnce = (store: FencedStore, signal: AbortSignal): Promise<unknown> => {
    writing ??= attempt(async () => {
      await self.record(signal)
      const local = store.local()
      if (local?.status().leaderId !== undefined) await findings.publish(local, signal)
    }).finally(() => {
      writing = undefined
    })
    return writing
  }

  const earlier = await files.fence.read()
  if (earlier !== undefined) stop(earlier)
  return {
    signal: fenced.signal,
    handler,
    position: self.position,
    async judge(_, position) {
      const own = self.position()
      if (own === undefined) return 'follow'
      // A restored cluster has revoked this member and its peers, which would then refuse each other.
      const isRefused = findForkCause(own, position) === 'restore' || judgeStore(own, position) === 'gone-back'
      return isRefused || (await hasSplitOff(own, position)) ? 'gone-back' : 'follow'
    },
    async attach(store, signal) {
      self.attach(store)
      findings.clear()
      if (fence === undefined) onObstacle(undefined)
      const local = store.local()
      if (local === undefined || !isSoleVoter(local)) return
      await writeOnce(store, signal)
      for (const witness of witnesses.values()) await judge(witness)
    },
    async conflicts(signal) {
      const store = self.store()
      const kv = store?.local() ?? store?.kv
      const published = kv === undefined ? [] : await readConflicts({ kv, prefix }, signal).catch(() => [])
      return distinctConflicts([...published, ...findings.all()])
    },
    async run(signal) {
      while (!signal.aborted && fence === undefined) {
        tick(signal)
        await clock.sleep(msUntilWholeSecond(clock.monotonicMs()), signal)
      }
    },
  }
}

/** This member's own state: from its store while that is open, and otherwise as it was last saved. */
async function openOwnState(options: MemberFenceOptions) {
  const { machine, peerUrl, storage, files, send, clock } = options
  let saved = await files.saved.read()
  let [latest, checkedMs] = [saved, Number.NEGATIVE_INFINITY]
  let store: FencedStore | undefined
  const exchange = createHistoryExchange(storage, send, () => latest?.links ?? [])
  const recorders = new WeakMap<LocalStore, HistoryRecorder>()
  const recorderOf = (local: LocalStore): HistoryRecorder => {
    const recorder = recorders.get(local) ?? createHistoryRecorder(local, options)
    recorders.set(local, recorder)
    return recorder
  }
  const withoutIndex = (history: SavedHistory | undefined): string =>
    JSON.stringify([history?.member, history?.position.timelines, history?.keys, history?.links])

  return {
    exchange,
    store: () => store,
    position: () => latest?.position,
    attach(opened: FencedStore): void {
      store = opened
    },
    async record(signal: AbortSignal): Promise<void> {
      const local = store?.local()
      if (local === undefined) return
      const isChanged = await recorderOf(local).record(signal)
      if (!isChanged && clock.monotonicMs() - checkedMs < saveCheckEveryMs) return
      latest = (await recorderOf(local).read()) ?? latest
      if (latest !== undefined && withoutIndex(latest) !== withoutIndex(saved)) await files.saved.write(latest)
      ;[saved, checkedMs] = [latest, clock.monotonicMs()]
    },
    async read(): Promise<MemberState | undefined> {
      const local = store?.local()
      // A store that has just been closed cannot be read.
      const live =
        local &&
        (await recorderOf(local)
          .read()
          .catch(() => null))
      if (local !== undefined && live === undefined) return undefined
      latest = live ?? latest
      if (latest === undefined) return undefined
      const { member, position, keys } = latest
      const { certificate, authorities, links } = await exchange.credentials()
      const trusted = authorities.map(({ fingerprint }) => fingerprint)
      const open = live ? local : undefined
      return {
        machine,
        member,
        peerUrl,
        keyId: computeKeyIdentifier(certificate.publicKey),
        issuer: authorities.find((one) => isIssuedBy(certificate, one))?.fingerprint ?? '',
        authorities: trusted,
        retired: predecessorsIn(links).flatMap(({ fingerprint }) => (trusted.includes(fingerprint) ? [] : fingerprint)),
        position,
        keys,
        isAlone: open !== undefined && isSoleVoter(open),
        isWritable: open?.status().leaderId !== undefined,
        hasServed: store !== undefined,
        stale: store?.hasLostLog() ? { reason: 'older-log', remedy: 'rejoin' } : undefined,
      }
    },
  }
}

/** The conflicts that this member has found. While there are any, it publishes them, so that every machine reports them. */
function createFindings({ machine, prefix, clock, log }: MemberFenceOptions) {
  const found = new Map<string, { readonly conflict: HistoryConflict; readonly atMs: number }>()
  let [published, publishedMs] = ['[]', 0]
  const all = (): readonly HistoryConflict[] => {
    for (const [source, { atMs }] of found)
      if (clock.monotonicMs() - atMs > conflictTtlSeconds * 1000) found.delete(source)
    return distinctConflicts([...found.values()].map(({ conflict }) => conflict))
  }
  return {
    all,
    clear: (): void => found.clear(),
    set(source: string, conflict: HistoryConflict | undefined): void {
      if (conflict === undefined) found.delete(source)
      else if (found.has(source) || found.size < 32) {
        if (!found.has(source)) log.error('the history of another machine conflicts with this one', conflict)
        found.set(source, { conflict, atMs: clock.monotonicMs() })
      }
    },
    async publish(kv: Kv, signal: AbortSignal): Promise<void> {
      const text = JSON.stringify(all())
      const isFresh = clock.monotonicMs() - publishedMs < (conflictTtlSeconds * 1000) / 3
      if (text === published && (text === '[]' || isFresh)) return
      const key = `${createTrustTables({ kv, prefix }).keys.conflicts}/${machine}`
      if (text === '[]') await kv.delete(key, { signal })
      else await kv.put(key, text, { ttlSeconds: conflictTtlSeconds, signal })
      ;[published, publishedMs] = [text, clock.monotonicMs()]
    },
  }
}

/** Decides which machines to ask now, by their peer URLs. A machine is not asked again until `finish`. */
function createSchedule(clock: Pick<Clock, 'monotonicMs'>) {
  const askedMs = new Map<string, number>()
  const callers = new Set<string>()
  let change = { former: '', atMs: 0 }
  return {
    finish: (peerUrl: string): void => void askedMs.set(peerUrl, clock.monotonicMs()),
    /** Adds a machine to the next round. It may have joined after the backup that this store was restored from. */
    callBack: (peerUrl: string): void => void callers.add(peerUrl),
    /** @param status undefined while the store is not open */
    due(
      { members, former }: StorePosition,
      status: ReturnType<LocalStore['status']> | undefined,
      conflicts: readonly HistoryConflict[],
    ): readonly string[] {
      const nowMs = clock.monotonicMs()
      if (change.former !== JSON.stringify(former)) change = { former: JSON.stringify(former), atMs: nowMs }
      const isInConflict = (url: string): boolean => conflicts.some(({ peerUrl }) => peerUrl === url)
      const ofMembers = members.map(({ id, peerUrl }) => {
        const isSuspect = isInConflict(peerUrl) || (status?.peerProblems.some(({ about }) => about === id) ?? true)
        return [peerUrl, askEveryMs[isSuspect ? 'suspect' : status?.problems.length ? 'troubled' : 'healthy']] as const
      })
      const ofFormer = former.map(({ peerUrl }) => {
        const isEager = isInConflict(peerUrl) || nowMs - change.atMs < formerMembers.eagerMs
        return [peerUrl, isEager ? askEveryMs.troubled : formerMembers.everyMs] as const
      })
      const ofCallers = [...callers].map((peerUrl) => [peerUrl, askEveryMs.troubled] as const)
      callers.clear()
      const due = [...new Map([...ofCallers, ...ofMembers, ...ofFormer])].flatMap(([url, everyMs]) =>
        nowMs - (askedMs.get(url) ?? Number.NEGATIVE_INFINITY) >= everyMs ? url : [],
      )
      for (const url of due) askedMs.set(url, Number.POSITIVE_INFINITY)
      return due
    },
  }
}
