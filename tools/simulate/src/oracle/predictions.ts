/** Asks for a prediction in a cluster at rest, makes the change, and compares the machines with the prediction. */
import { match, P } from 'ts-pattern'
import { stemOf } from '../operator/unit-files.ts'
import { findMachine, type Operator } from './observation.ts'
import { type Move, queryApplication, queryJson } from './outputs.ts'
import { waitForRest } from './settling.ts'

/** The change is made even if the cluster is not at rest; it is then only one more step of the script. */
export async function verifyPrediction(operator: Operator, argv: readonly string[]): Promise<void> {
  const type = (...words: readonly string[]) => operator.type(words, 'prediction').then(({ exit }) => exit !== 130)
  const whatIf = async () => (await queryJson(operator, 'what-if', ...argv.slice(1)))?.consequences
  const rest = P.array(P.string)
  await match(argv.flatMap((word) => word.split(' ')))
    .with(['diff', P.string], ([, folder]) => verifyPlan(operator, folder))
    .with(['what-if', 'lose', ...rest], ([, kind, ...machines]) =>
      verifyMoves(operator, kind, whatIf, async () => {
        await operator.inject('power-off', machines)
        await operator.sleep(2 * operator.detectionMs)
        return true
      }),
    )
    .with(['what-if', 'drain', ...rest], ([, kind, ...machines]) =>
      verifyMoves(operator, kind, whatIf, () => type('drain', '--yes', ...machines)),
    )
    .with(['what-if', 'remove', ...rest], ([, kind, ...units]) =>
      verifyMoves(operator, kind, whatIf, () => type('destroy', ...units)),
    )
    .with(['what-if', 'all', 'relabel', ...rest], ([, , kind, ...words]) =>
      verifyMoves(operator, kind, whatIf, async () => {
        const hasEnded = await type('machine', 'label', '--yes', ...words)
        // The command does not wait for the moves, and the first spare has yet to start.
        await operator.sleep(2000)
        return hasEnded
      }),
    )
    .with(['rebalance', '--dry-run'], ([kind, flag]) =>
      verifyMoves(
        operator,
        kind,
        () => queryJson(operator, kind, flag),
        () => type(kind, '--yes'),
      ),
    )
    .otherwise(() => type(...argv))
}

/** Whether nothing but the predicted change will move or restart a unit. */
async function isPredictable(operator: Operator): Promise<boolean> {
  if (operator.machines.some(({ disconnectedMs }) => disconnectedMs === operator.nowMs())) return false
  if (
    !(await waitForRest(operator, 20_000)) ||
    operator.processes.some(({ isFaulty, endMs }) => isFaulty && endMs === undefined)
  )
    return false
  const status = await operator.wait(queryJson(operator, 'status'))
  return status?.troubles.length === 0
}

async function verifyMoves(
  operator: Operator,
  kind: string,
  predict: () => Promise<{ readonly moves: readonly Move[]; readonly held?: readonly Move[] } | undefined>,
  change: () => Promise<boolean>,
): Promise<void> {
  const { machines, wait, report, nowMs } = operator
  const prediction = (await isPredictable(operator)) ? await wait(predict()) : undefined
  const placesOf = (unit: string): readonly string[] =>
    machines.flatMap(({ name, systemd }) => (systemd.textOf(unit) === undefined ? [] : name))
  const files = (prediction && (await wait(queryJson(operator, 'list-unit-files')))) ?? []
  const before = new Map(files.filter(({ global }) => !global).map(({ unit }) => [unit, placesOf(unit)]))
  const beganMs = nowMs()
  if (!(await change()) || prediction === undefined) return
  // A new label does not wait for running jobs, as the other commands do, but their moves wait.
  const jobs = operator.processes.filter(({ isJob, endMs }) => kind === 'relabel' && isJob && endMs === undefined)
  while (jobs.some(({ endMs = Infinity }) => endMs > nowMs() - 2000)) await operator.sleep(2000)
  if (kind !== 'lose' && !(await waitForRest(operator, 60_000))) return
  if (
    machines.some(({ disconnectedMs, outage }) => disconnectedMs >= beganMs && outage !== 'power-off') &&
    operator.hasQuorum()
  )
    return
  for (const [unit, from] of before) {
    const move = prediction.moves.findLast((each) => each.unit === unit)
    const expected = findMachine(operator, move?.to)?.name
    const actual = placesOf(unit).find((place) => !from.includes(place))
    // A unit whose destination is declared an estimate must move all the same.
    if (expected === actual || (move?.dependsOn !== undefined && actual !== undefined)) continue
    // A rebalance leaves a job alone that its timer has started since the preview, and says so.
    const hasBegunRun = operator.processes.some(
      (each) =>
        each.isJob && each.startMs >= beganMs && stemOf(each.unit) === stemOf(unit) && from.includes(each.machine),
    )
    if (kind === 'rebalance' && actual === undefined && hasBegunRun) continue
    // The brake lets the units of the first lost machine go, if the engine notices that loss by itself.
    const mayGoFirst = prediction.held?.some((each) => each.unit === unit && each.dependsOn === 'order-of-losses')
    // It then holds the units of the other machines. If those have none, the events must show that order.
    const isRestEmpty = new Set(prediction.held?.map((each) => each.from)).size === 1
    const isExplained = async () =>
      (await queryJson(operator, 'brake'))?.held || (isRestEmpty && (await wasLostFirst(operator, from, beganMs)))
    if (mayGoFirst && (await wait(isExplained()))) continue
    const cause =
      actual === undefined
        ? `${kind}-moves-less`
        : expected === undefined
          ? `${kind}-moves-more`
          : `${kind}-destination`
    report(
      'predictions',
      cause,
      `${unit} was to move to ${expected ?? 'no machine'}, and has moved to ${actual ?? 'none'}`,
    )
  }
}

/** Whether the leader has noticed the loss of one of these machines strictly before that of any other. */
async function wasLostFirst(operator: Operator, names: readonly string[], sinceMs: number): Promise<boolean> {
  const [first, second] = ((await queryJson(operator, 'events')) ?? []).filter(
    ({ fact, time }) => fact.kind === 'lost' && Date.parse(time) >= sinceMs,
  )
  return names.includes(findMachine(operator, first?.machine)?.name ?? '') && first?.time !== second?.time
}

/** A successful `apply` stops exactly the servers that `diff` has said it would restart or remove. */
async function verifyPlan(operator: Operator, folder: string): Promise<void> {
  const plan = (await isPredictable(operator)) ? await operator.wait(queryJson(operator, 'diff', folder)) : undefined
  const servers = operator.processes.filter(({ endMs, isJob }) => endMs === undefined && !isJob)
  const { exit, startMs } = await operator.type(['apply', '--yes', '--prune', folder], 'prediction')
  if (plan?.groups === undefined || exit !== 0 || plan.groups.some(({ canary }) => canary)) return
  if (operator.machines.some(({ disconnectedMs }) => disconnectedMs >= startMs)) return
  // The canary of an earlier revision may still wait for `promote`. Announced stops may then be outstanding.
  const isPaused = (await operator.wait(queryApplication(operator, folder)))?.state === 'paused'
  const changes = new Map(plan.groups.flatMap(({ instances }) => instances.map(({ unit, change }) => [unit, change])))
  for (const unit of plan.groups.flatMap(({ interrupts = [] }) => interrupts)) changes.set(unit, 'restart')
  for (const server of servers) {
    const change = changes.get(server.unit) ?? 'none'
    const wasStopped = server.stopMs !== undefined
    if (server.isPaused || wasStopped === (change === 'restart' || change === 'remove')) continue
    if (isPaused && !wasStopped) continue
    const cause = !wasStopped ? 'plan-not-carried-out' : `plan-says-${change}`
    operator.report(
      'predictions',
      cause,
      `the plan for ${server.unit} is "${change}", but it was ${wasStopped ? '' : 'not '}stopped`,
    )
  }
}
