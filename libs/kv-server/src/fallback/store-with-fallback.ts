/**
 * Keeps a program in its cluster while its own member of the store is unhealthy. Requests go to the local replica. If its
 * disk is full, its writes stall, or it has failed or cannot start, they go to the other members, as a client's would.
 * A failed replica is opened again in the background, and is used again once it has proved healthy.
 */
import type { Kv } from '@cluster/kv'
import {
  backoffMs,
  type Clock,
  createTrigger,
  describeError,
  isClusterError,
  type Logger,
  msUntilWholeSecond,
} from '@cluster/prelude'
import type { MemberStore } from '../member-store.ts'
import { createRoutedKv, type KvRoute } from './routed-kv.ts'

/** The part of an embedded store that the fallback needs. */
export type LocalReplica = Kv & Pick<MemberStore, 'revision' | 'hasRoom' | 'commitNoOp' | 'close'>

/** The callbacks of one attempt to open the local replica. */
export type OpenReplicaEvents = {
  /** The replica cannot start until an operator acts, for example by adding it to the cluster. */
  readonly onWait: (reason: Error) => void
  /** The replica has failed after its start. */
  readonly onFatal: (error: Error) => void
}

/** The other members of the store. */
export type OtherMembers<Local> = {
  /** A client of theirs, with linearizable reads. */
  readonly kv: Kv
  /** Looks for their client URLs, in the local replica if one is given, and tells whether any is known. Never rejects. */
  readonly find: (local: Local | undefined) => Promise<boolean>
}

export type StoreWithFallbackOptions<Local extends LocalReplica> = {
  readonly open: (events: OpenReplicaEvents) => Promise<Local>
  /** Undefined for a store that cannot have other members. */
  readonly others: OtherMembers<Local> | undefined
  /** How long a start that reports nothing may take before the other members are used. */
  readonly startTimeoutMs: number
  /** Receives each error for which the local replica waits or has failed. */
  readonly onProblem?: ((error: unknown) => void) | undefined
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>
  readonly log: Logger
  /** Ends the supervision. It must also abort `open`. */
  readonly signal: AbortSignal
}

export type StoreWithFallback<Local> = {
  readonly kv: Kv
  /** The local replica, if it is open. */
  readonly local: () => Local | undefined
  /** Whether requests go to the other members now. */
  readonly usesOthers: () => boolean
  /** Why the local replica is not open, with the remedy; undefined if it is open. */
  readonly problem: () => string | undefined
  /** Rejects if the local replica has failed and there are no other members. The program should then end. */
  readonly failed: Promise<never>
  readonly close: (graceMs: number) => Promise<void>
}

const tickMs = 200
/** A heartbeat or a claim of fleetd has about four seconds, which must also cover one retry through the others. */
const stallMs = 800
/** The replica is used again after this many probes in a row, one a second, that each commit within `probeMs`. */
const probesToReturn = 3
const probeMs = 500
const reopenBackoff = { initialMs: 1000, maxMs: 10_000 }

/** Errors that say that this process is misconfigured, or is the second one on its data directory. */
const isConfigurationError = (error: unknown): boolean =>
  isClusterError(error) && /^(http\/|wal\/in-use|kv-server\/(no-worker|wrong-identity|other-member))/.test(error.code)

/**
 * Resolves when the local replica is open, or when it is in trouble and another member answers.
 *
 * @throws the error of `open` if it is one of configuration, or if no other member is known
 */
export async function openStoreWithFallback<Local extends LocalReplica>(
  options: StoreWithFallbackOptions<Local>,
): Promise<StoreWithFallback<Local>> {
  if (options.others === undefined) return await openAlone(options.open)
  const { startTimeoutMs, clock, log, signal } = options
  const { kv: others, find: findOthers } = options.others
  const remote: KvRoute = { kv: others }
  const failedWrite = createTrigger(clock)
  const routed = createRoutedKv(remote, others, clock, failedWrite.notify)
  const ready = createDeferred<void>()
  let local: (KvRoute & { readonly kv: Local }) | undefined
  let problem: string | undefined
  let isReady = false

  const report = (error: unknown): void => {
    const text = describeError(error).join('; ')
    if (text !== problem) log.error("this machine's store is down", { problem: text })
    problem = text
    options.onProblem?.(error)
  }
  const use = (route: KvRoute, reason?: string): void => {
    if (route === remote) log.warn('using the other members of the store', { reason })
    else if (isReady) log.info("using this machine's store again")
    routed.use(route)
    isReady = true
    ready.resolve()
  }
  const othersAnswer = async (): Promise<boolean> =>
    (await findOthers(local?.kv)) &&
    others.get('/any', signal).then(
      () => true,
      () => false,
    )

  /** Opens the replica, and rejects when it fails. */
  async function runReplica(): Promise<void> {
    const ended = createDeferred<Error | undefined>()
    const kv = await options.open({ onWait: report, onFatal: ended.resolve })
    local = { kv, revision: kv.revision }
    problem = undefined
    if (!isReady) use(local)
    const stop = (): void => ended.resolve(undefined)
    signal.addEventListener('abort', stop, { once: true })
    const error = signal.aborted ? undefined : await ended.promise
    signal.removeEventListener('abort', stop)
    if (error === undefined) return
    const hasOthers = await findOthers(kv)
    report(error)
    local = undefined
    if (hasOthers && routed.route() !== remote) use(remote, problem)
    // A thread that is blocked in disk I/O delays this, so it comes after the switch.
    await kv.close(0).catch(() => undefined)
    throw error
  }

  async function supervise(): Promise<void> {
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        await runReplica()
      } catch (error) {
        if (signal.aborted) break
        if ((!isReady && isConfigurationError(error)) || !(await findOthers(undefined))) throw error
        report(error)
        await clock.sleep(backoffMs(reopenBackoff, failures), signal)
      }
    }
    if (!isReady) signal.throwIfAborted()
  }

  /** Why the open replica should not be used now. */
  const symptomOf = ({ hasRoom }: Local, stalledBeforeMs: number): string | undefined => {
    if (!hasRoom()) return 'the disk is full'
    return (routed.waitingSinceMs() ?? Number.POSITIVE_INFINITY) <= stalledBeforeMs ? 'writes stall' : undefined
  }

  async function leaveIfUnhealthy(route: NonNullable<typeof local>): Promise<void> {
    const stalledBeforeMs = clock.monotonicMs() - stallMs
    if (!(await findOthers(route.kv)) || symptomOf(route.kv, stalledBeforeMs) === undefined) return
    if (!(await othersAnswer())) return
    // During an election all members stall, and all go on at about the same time.
    await clock.sleep(tickMs, signal)
    const symptom = symptomOf(route.kv, stalledBeforeMs)
    if (symptom !== undefined && routed.route() === route) use(remote, symptom)
  }

  async function returnIfHealthy(route: NonNullable<typeof local>): Promise<void> {
    for (let probes = 0; probes < probesToReturn && (await findOthers(route.kv)); probes++) {
      await clock.sleep(1000, signal)
      if (signal.aborted || !route.kv.hasRoom() || !(await route.kv.commitNoOp(probeMs))) return
    }
    if (local === route) use(route)
  }

  /** A replica without symptoms is looked at once a second, and as soon as a write has stalled or failed. */
  function untilNextLook(): Promise<void> {
    const nowMs = clock.monotonicMs()
    if (local === undefined || routed.route() !== local || symptomOf(local.kv, nowMs - stallMs) !== undefined)
      return clock.sleep(tickMs, signal)
    const untilStallMs = (routed.waitingSinceMs() ?? Number.POSITIVE_INFINITY) + stallMs - nowMs
    return failedWrite.wait(Math.ceil(Math.min(untilStallMs, msUntilWholeSecond(nowMs))), signal)
  }

  async function monitor(): Promise<void> {
    const startMs = clock.monotonicMs()
    for (; !signal.aborted; await untilNextLook()) {
      if (local !== undefined) await (routed.route() === local ? leaveIfUnhealthy(local) : returnIfHealthy(local))
      else if (!isReady) {
        const isLate = problem !== undefined || clock.monotonicMs() - startMs >= startTimeoutMs
        if (!isLate || !(await othersAnswer()) || isReady) continue
        problem ??= 'its start has not finished; check that its disk responds'
        use(remote, problem)
      } else {
        // Without a replica, only the others can tell of changes to the membership.
        await findOthers(undefined)
        await clock.sleep(1000, signal)
      }
    }
  }

  const supervised = supervise()
  const failed = Promise.all([supervised, monitor()]).then(() => new Promise<never>(() => undefined))
  await Promise.race([ready.promise, failed])
  return {
    kv: routed.kv,
    local: () => local?.kv,
    usesOthers: () => routed.route() === remote,
    problem: () => problem,
    failed,
    close: async (graceMs) => {
      // An attempt to open the replica may be under way.
      await supervised.catch(() => undefined)
      await local?.kv.close(graceMs)
    },
  }
}

async function openAlone<Local extends LocalReplica>(
  open: StoreWithFallbackOptions<Local>['open'],
): Promise<StoreWithFallback<Local>> {
  const fatal = createDeferred<Error>()
  const kv = await open({ onWait: () => undefined, onFatal: fatal.resolve })
  const failed = fatal.promise.then((error) => Promise.reject(error))
  // Avoid an unhandled rejection before the caller awaits `failed`.
  failed.catch(() => undefined)
  return { kv, local: () => kv, usesOthers: () => false, problem: () => undefined, failed, close: kv.close }
}

function createDeferred<T>() {
  let resolve: (value: T) => void = () => undefined
  const promise = new Promise<T>((settle) => {
    resolve = settle
  })
  return { promise, resolve }
}
