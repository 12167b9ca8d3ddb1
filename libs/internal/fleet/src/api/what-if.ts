/** `what-if`, an extension of fleet's API: the prediction of `@cluster/fleet-ops`, on a mirror of the registry. */
import type { WhatIfQuestion } from '@cluster/fleet-api'
import {
  type ClusterMirror,
  describeReasonGroup,
  newMachineChange,
  parseQuestions,
  planQuestions,
  predict,
  toClusterMirror,
  toFleetSnapshot,
  type WhatIfScenario,
} from '@cluster/fleet-ops/internal'
import { err, ok, type Result } from '@cluster/prelude'
import { describeApplications } from './application-status.ts'
import type { RouteHandler } from './context.ts'
import { knownMachines } from './inventory.ts'
import { errorReply } from './reply.ts'
import { readDaemonFacts, toScheduling } from './scheduling.ts'
import { allStates } from './states.ts'
import { toHomes, toSteps } from './steps.ts'
import { toFleetUnit } from './units.ts'

/** Bounds the reply: in the worst case, each machine has a reason of its own. */
const reasonsMax = 8

export const whatIf: RouteHandler<'whatIf'> = async (context, call) => {
  const view = await context.readView(1, call.signal)
  const nowMs = context.nowMs()
  const steps = toSteps(view, nowMs)
  const units = Array.from(view.units.values(), (unit) => toFleetUnit(view, unit, 'list'))
  const snapshot = toFleetSnapshot(units, knownMachines(view), allStates(view), toHomes(view), steps)
  const cluster = toClusterMirror(snapshot, {
    ...toScheduling(context, view),
    ...(context.daemonFacts ?? (await readDaemonFacts(context))),
    applications: await describeApplications(context, view, call),
    nowMs,
  })
  const scenario = scenarioOf(call.input, cluster)
  if (!scenario.ok) return errorReply(409, scenario.error)
  const prediction = predict(cluster, scenario.value)
  const unplaced = prediction.unplaced.map(({ lines, reasons: groups, ...unit }) => {
    const reasons = groups.map(describeReasonGroup)
    return { ...unit, summary: [...lines, ...reasons.slice(0, reasonsMax)] }
  })
  return { ...prediction, unplaced }
}

function scenarioOf(question: WhatIfQuestion, cluster: ClusterMirror): Result<WhatIfScenario, string> {
  if ('add' in question) {
    const machines = question.add.map(({ metadata = {}, ...machine }) => ({ ...machine, metadata }))
    return ok({ changes: machines.map((machine) => newMachineChange(cluster, machine)) })
  }
  if ('all' in question) {
    const questions = parseQuestions(question.all)
    return questions.ok ? planQuestions(questions.value, cluster) : questions
  }
  if ('remove' in question) return planQuestions([{ kind: 'remove', args: question.remove }], cluster)
  const ids = [...new Set('drain' in question ? question.drain : question.lose)]
  const missing = ids.find((id) => !cluster.machines.has(id))
  if (missing !== undefined) return err(`there is no ${missing}`)
  return ok('drain' in question ? { drained: ids } : { lost: ids })
}
