/**
 * Adds the failed run and its last log lines to the failure of an update. An agent publishes them only for a process that
 * has ended, and a spare that never gets ready is gone by the time an operator looks.
 */
import { invocationPattern } from '@cluster/fleet-api'
import { yieldToEventLoop } from '@cluster/prelude'
import type { UpdateFailure, Write } from '@cluster/rollout'
import { isQuotable, lastLogLines, selectPublishedLines, toPublishedLine } from '@cluster/unit-manager'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { sanitizeLine } from '../../registry/stored-value.ts'
import { readRecentLines } from '../../streams/recent-lines.ts'
import { withTimeLimit } from '../../time-limit.ts'
import type { LeaderContext } from '../context.ts'

const lines = 1000
/** The rollback waits for the log, so a machine that does not answer must not take long. A busy one needs seconds. */
const timeoutMs = 5000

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
  { streams, observed, clock, signal }: LeaderContext,
  { states }: ClusterView,
  failure: UpdateFailure,
): Promise<UpdateFailure> {
  const { unit, machine } = failure
  const report = states.get(unit)?.get(machine ?? '')?.report
  if (streams === undefined || machine === undefined || failure.log !== undefined) return failure
  // Without a run, the log has only the lines of earlier texts.
  const run = failure.invocation ?? (report?.fetch ? undefined : report?.invocation)
  if (run === undefined) return failure
  const invocation = invocationPattern.test(run) ? run : undefined
  const reader = { streams, clock, nowMs: clock.nowMs, user: 'the leader', nextTurn: yieldToEventLoop }
  const read = (limit: AbortSignal) =>
    readRecentLines(reader, machine, { unit, invocation, lines, follow: false }, AbortSignal.any([limit, signal]))
  const found = (await withTimeLimit(clock, timeoutMs, read).catch(() => undefined)) ?? []
  // A slow journal makes the agent publish a failure before its lines. They are the better ones, because it searches more.
  const late = observed.view()?.states.get(unit)?.get(machine)?.report?.reason
  if (late?.log !== undefined && late.invocation === run) return { ...failure, log: late.log, invocation }
  // The machine has masked the lines.
  const output = lastLogLines(found.filter(isQuotable)).map((line) => toPublishedLine(line, String))
  const log = selectPublishedLines(output).map(sanitizeLine)
  return { ...failure, log: log.length === 0 ? undefined : log, invocation }
}
