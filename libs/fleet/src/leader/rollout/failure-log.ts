/**
 * Adds a unit's last log lines to the failure of an update. An agent publishes them only for a process that has ended, and
 * a spare that never gets ready is gone by the time an operator looks.
 */
import type { UpdateFailure, Write } from '@cluster/rollout'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { sanitizeLine } from '../../registry/stored-value.ts'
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
    return {
      ...write,
      after: { ...after, rollbackFailure: await complete(context, view, after.rollbackFailure) },
    }
  }
  if (last?.failure === undefined || before.revisions.at(-1)?.failure !== undefined) return write
  const failure = await complete(context, view, last.failure)
  return { ...write, after: { ...after, revisions: [...earlier, { ...last, failure }] } }
}

async function complete(
  { logs, clock, signal }: LeaderContext,
  { states }: ClusterView,
  failure: UpdateFailure,
): Promise<UpdateFailure> {
  const { unit, machine } = failure
  const report = states.get(unit)?.get(machine ?? '')?.report
  // Without a run, the log has only the lines of earlier texts.
  if (
    logs === undefined ||
    machine === undefined ||
    failure.log !== undefined ||
    report?.invocation === undefined ||
    report.fetch
  )
    return failure
  const done = new AbortController()
  const stop = (): void => done.abort()
  signal.addEventListener('abort', stop)
  const reading = logs.read(machine, { unit, lines }, 'the leader', done.signal).catch(() => undefined)
  const found = await Promise.race([reading, clock.sleep(timeoutMs, done.signal)])
  signal.removeEventListener('abort', stop)
  stop()
  return found?.length ? { ...failure, log: found.map(({ message }) => sanitizeLine(message.slice(0, 300))) } : failure
}
