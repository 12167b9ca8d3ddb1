/** `what-if`, an extension of fleet's API: the prediction of `@cluster/fleet-ops`, on a mirror of the registry. */
import type { WhatIfQuestion } from '@cluster/fleet-api'
import { type ClusterMirror, predict, toClusterMirror, toFleetSnapshot, type WhatIfScenario } from '@cluster/fleet-ops'
import { parseQuestions, planQuestions, pluralize } from '@cluster/fleet-ops/internal'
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
  const snapshot = toFleetSnapshot(units, knownMachines(view), allStates(view), toHomes(view.records), steps)
  const cluster = toClusterMirror(snapshot, {
    ...toScheduling(context, view),
    ...(context.daemonFacts ?? (await readDaemonFacts(context))),
    applications: await describeApplications(context, view, call),
    steps,
    nowMs,
  })
  const scenario = scenarioOf(call.input, cluster)
  if (!scenario.ok) return errorReply(409, scenario.error)
  const prediction = predict(cluster, scenario.value)
  const unplaced = prediction.unplaced.map(({ lines, reasons: groups, ...unit }) => {
    const reasons = groups.map(({ reasons }) => `${pluralize(reasons.length, 'machine')}: ${reasons[0].text}`)
    return { ...unit, summary: [...lines, ...reasons.slice(0, reasonsMax)] }
  })
  return { ...prediction, unplaced }
}

function scenarioOf(question: WhatIfQuestion, cluster: ClusterMirror): Result<WhatIfScenario, string> {
  if ('add' in question) {
    const machines = question.add.map(({ metadata = {}, ...machine }) => ({ ...machine, metadata }))
    return ok({ changes: machines.map((machine) => ({ kind: 'put-machine', machine })) })
  }
  if ('all' in question) {
    const questions = parseQuestions(question.all)
    return questions.ok ? planQuestions(questions.value, cluster) : questions
  }
  const plan = (kind: 'remove' | 'drain' | 'lose', names: readonly string[]) => {
    const missing = names.find((name) => !(kind === 'remove' ? cluster.units : cluster.machines).has(name))
    if (missing !== undefined) return err(`there is no ${missing}`)
    return planQuestions([{ kind, args: [...new Set(names)] }], cluster)
  }
  if ('remove' in question) return plan('remove', question.remove)
  return 'drain' in question ? plan('drain', question.drain) : plan('lose', question.lose)
}
