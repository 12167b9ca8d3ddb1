/** A member's side of the stream on which a machine says which paths it has. */

import type { Clock } from '@cluster/prelude'
import { type PathState, pathStates } from '@cluster/unit-manager'
import * as v from 'valibot'
import { forEachLimited } from '../for-each-limited.ts'
import { withTimeLimit } from '../time-limit.ts'
import type { StreamHub } from './hub.ts'
import { receiveReply } from './protocol.ts'

export type PathQuestion = { readonly machines: readonly string[]; readonly paths: readonly string[] }

/** By machine, the state of each path. A silent machine has no entry. */
export type ProbeMachines = (question: PathQuestion) => Promise<ReadonlyMap<string, readonly PathState[]>>

/** For all machines together, because an operator waits for the plan. */
const timeoutMs = 5000
const machinesAtOnceMax = 32

export const createPathProber =
  (streams: Pick<StreamHub, 'reaches' | 'open'>, clock: Clock): ProbeMachines =>
  async ({ machines, paths }) => {
    const schema = v.object({ states: v.pipe(v.array(v.picklist(pathStates)), v.length(paths.length)) })
    const answers = new Map<string, readonly PathState[]>()
    const ask = async (machine: string, signal: AbortSignal): Promise<void> => {
      const stream = await streams.open(machine, { kind: 'probe-paths', paths: [...paths] }, signal)
      answers.set(machine, (await receiveReply(stream, schema).finally(stream.close)).states)
    }
    await withTimeLimit(clock, timeoutMs, (signal) =>
      forEachLimited(machines.filter(streams.reaches), machinesAtOnceMax, (id) =>
        ask(id, signal).catch(() => undefined),
      ),
    )
    return new Map(answers)
  }
