/** Serves the streams that members open to this machine, within its limits. */

import type { MessageSocket } from '@cluster/http'
import type { Clock } from '@cluster/prelude'
import { yieldToEventLoop } from '@cluster/prelude'
import type { CopyResult } from '@cluster/rollout'
import type { MachineUsage, OpenUnitSession, PathState } from '@cluster/unit-manager'
import { match } from 'ts-pattern'
import { FleetError } from '../errors.ts'
import { parseStoredJson } from '../registry/stored-value.ts'
import { createSemaphore } from '../semaphore.ts'
import { encodeProblem, type RequestOf, streamRequestSchema } from './protocol.ts'
import { createTagResolver, type LoginKeeper, type ResolveTag } from './resolve-tag.ts'
import { type Masking, type ScanLog, sendNewLines, sendPastLines } from './send-log.ts'
import { serveSession } from './serve-session.ts'
import { encodeUsage } from './usage.ts'

/** What a machine with systemd offers on streams. */
export type StreamPorts = {
  readonly scanLog: ScanLog
  readonly openSession: OpenUnitSession
  /** For each path: 0 if it is missing, 1 if it is empty, and otherwise 2. */
  readonly probePaths?: ((paths: readonly string[], signal: AbortSignal) => Promise<readonly PathState[]>) | undefined
  readonly readUsage: () => Promise<MachineUsage>
  readonly resolveTag?: ResolveTag | undefined
}

/** Measures and deletes the copies of data on this machine. */
type CopyKeeper = {
  readonly listCopies: (query: RequestOf<'list-copies'>, signal: AbortSignal) => Promise<CopyResult>
  readonly removeCopies: (query: RequestOf<'remove-copies'>, signal: AbortSignal) => Promise<CopyResult>
}

/** Each journalctl that follows takes one of root's 128 inotify instances, which systemd needs too. */
const logStreamsMax = 48
const probesMax = 8
/** Each reads whole directory trees. */
const measurementsMax = 3
const sessionsMax = 32
const pullsMax = 16

/** Returns the function that serves one stream, until the member closes it. */
export function createStreamServer(
  ports: StreamPorts & { readonly inventory: CopyKeeper },
  secrets: Masking & LoginKeeper,
  clock: Clock,
) {
  const { masker, unmaskedUntilMs } = secrets
  const turns = createSemaphore(1)
  /** All streams together handle one batch in each turn of the event loop, so that heartbeats are not delayed. */
  const nextTurn = async (signal: AbortSignal): Promise<void> => {
    await turns.acquire(signal)
    await yieldToEventLoop().then(turns.release)
  }
  const logs = { scanLog: ports.scanLog, masker, unmaskedUntilMs, clock, nextTurn }
  const asLogStream = createLimit(logStreamsMax, 'readers of logs')
  const asProbe = createLimit(probesMax, 'checks of paths')
  const asMeasurement = createLimit(measurementsMax, 'measurements of data')
  const asSession = createLimit(sessionsMax, 'sessions')
  const asPull = createLimit(pullsMax, 'pulls of images')
  const resolveTag = createTagResolver(ports.resolveTag, secrets)

  async function serve(socket: MessageSocket): Promise<void> {
    const request = parseStoredJson(streamRequestSchema, String(await socket.receive()), Number.POSITIVE_INFINITY)
    if (!request.ok)
      throw new FleetError('fleet/stream', 'its fleetd does not know this request', { hint: 'upgrade it' })
    await match(request.value)
      .with({ kind: 'read-log' }, (query) => asLogStream(() => sendPastLines(logs, query, socket)))
      .with({ kind: 'follow-log' }, (query) => asLogStream(() => sendNewLines(logs, query, socket)))
      .with({ kind: 'probe-paths' }, ({ paths }) =>
        asProbe(async () => socket.send(JSON.stringify({ states: await ports.probePaths?.(paths, socket.closed) }))),
      )
      .with({ kind: 'list-copies' }, (query) =>
        asMeasurement(async () => socket.send(JSON.stringify(await ports.inventory.listCopies(query, socket.closed)))),
      )
      .with({ kind: 'remove-copies' }, async (query) =>
        // A deletion that has begun goes on without its caller, so that no half of a copy is left.
        socket.send(JSON.stringify(await ports.inventory.removeCopies(query, new AbortController().signal))),
      )
      .with({ kind: 'session' }, (session) => asSession(() => serveSession(ports.openSession, session, socket)))
      .with({ kind: 'usage' }, async () => socket.send(encodeUsage(await ports.readUsage(), clock.monotonicMs())))
      .with({ kind: 'resolve-tag' }, (tag) => asPull(async () => socket.send(JSON.stringify(await resolveTag(tag)))))
      .exhaustive()
  }

  return (socket: MessageSocket): void =>
    void serve(socket).catch((error: unknown) => socket.send(encodeProblem(error)))
}

/** Returns a function that runs work, or throws if `countMax` run already. */
function createLimit(countMax: number, what: string) {
  let count = 0
  return async (work: () => Promise<void>): Promise<void> => {
    if (count >= countMax) throw new FleetError('fleet/stream', `it has ${count} ${what}`, { hint: 'end some of them' })
    count++
    await work().finally(() => count--)
  }
}
