/**
 * Adds a unit's last log lines to the failure of an update. An agent publishes them only for a process that has ended, and
 * a spare that never gets ready is gone by the time an operator looks.
 */
import { yieldToEventLoop } from '@cluster/prelude/system'
import type { UpdateFailure, Write } from '@cluster/rollout'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { sanitizeLine } from '../../registry/stored-value.ts'
import { readRecentLines } from '../../streams/recent-lines.ts'
import { withTimeLimit } from '../../time-limit.ts'
import type { LeaderContext } from '../context.ts'

const lines = 5
/** The rollback waits for the log, so a machine that does not answer must not take long. */
const timeoutMs = 1500

/** The write with the log in its new failure. Any other write, and one whose log cannot be read, is returned as it is. */
export async function withLogTail(context: LeaderContext, view: ClusterView, write: Write): Promise<Write> {
  if (write.kind !== 'application' || write.after === undefined) return write
  const { before, after } = write
  const [last, earlier] = [after.revisions.at(-1), after.revisions.slice(0, -1)]
  if (after.rollbackFailure !== undefined && before.rollbackFailure === undefined) {
    const rollbackFailure = await complete(context, view, after.rollbackFailure)
    return { ...write, after: { ...after, rollbackFailure } }
  }
  if (last?.failure === undefined || before.revisions.at(-1)?.failure !== undefined) return write
  const failure = await complete(context, view, last.failure)
  return { ...write, after: { ...after, revisions: [...earlier, { ...last, failure }] } }
}

async function complete(
  { logs, streams, registry, clock, signal }: LeaderContext,
  { states }: ClusterView,
  failure: UpdateFailure,
): Promise<UpdateFailure> {
  const { unit, machine } = failure
  const report = states.get(unit)?.get(machine ?? '')?.report
  if (logs === undefined || streams === undefined || machine === undefined || failure.log !== undefined) return failure
  // Without a run, the log has only the lines of earlier texts.
  if (report?.invocation === undefined || report.fetch) return failure
  const reader = { logs, streams, registry, clock, nowMs: clock.nowMs, user: 'the leader', nextTurn: yieldToEventLoop }
  const read = (limit: AbortSignal) =>
    readRecentLines(reader, machine, { unit, lines, follow: false }, AbortSignal.any([limit, signal]))
  const found = await withTimeLimit(clock, timeoutMs, read).catch(() => undefined)
  return found?.length ? { ...failure, log: found.map(({ message }) => sanitizeLine(message.slice(0, 300))) } : failure
}
