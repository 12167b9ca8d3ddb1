/** Carries out a script on a simulated cluster, with the real fleetctl, while the oracle watches. */
import { openSession } from '@cluster/cluster-view'
import { createComputer, runFleetctl } from '@cluster/fleetctl/in-process'
import type { Clock } from '@cluster/prelude'
import { getOrCreate } from '@cluster/prelude'
import { match } from 'ts-pattern'
import { checkAgreement } from '../oracle/agreement.ts'
import { checkAdvice, checkSavedTogether, watchOtherApplications } from '../oracle/applications.ts'
import { checkBackupCommand, checkSaved } from '../oracle/backups.ts'
import { checkBudget } from '../oracle/budget.ts'
import { createDataCheck } from '../oracle/data.ts'
import type { Command, Observation, Operator, Process, ProcessEvent } from '../oracle/observation.ts'
import { checkOutcome } from '../oracle/outcomes.ts'
import { queryJson } from '../oracle/outputs.ts'
import { verifyPrediction } from '../oracle/predictions.ts'
import { type Failure, failureKey } from '../oracle/promises.ts'
import { checkSettles, typeRemedies } from '../oracle/settling.ts'
import { checkOldInstance } from '../oracle/silent-homes.ts'
import { checkStart } from '../oracle/starts.ts'
import { checkVersions } from '../oracle/versions.ts'
import { checkDependentJobs, checkServerStop, checkWork } from '../oracle/work.ts'
import { type Cluster, createCluster } from './cluster.ts'
import { renderComposeProject } from './compose-project.ts'
import { type CommandStep, parseScript, type Settings, type Step } from './script.ts'
import { renderLargeFile, renderUnitFile, stemOf } from './unit-files.ts'

export type ScriptOutcome = {
  /** The first failure of each promise and cause, with the index of the line during which it was found. */
  readonly failures: readonly (Failure & { readonly line: number })[]
  /** The steps, the output of commands, and what the processes did. */
  readonly transcript: readonly string[]
  /** The commands that have exited with 0, such as `machine label`. */
  readonly succeeded: readonly string[]
}

const tickMs = 500
/** Waiting commands poll no more often than this, as over a slow link. Their requests would take most of a run. */
const pollMsMin = 1500
/** The agent looks for the first file of a place at intervals of a twentieth of the run's age. */
const noticeMs = 8000
const awaitMsMax = 15_000
const waitMsMax = 3_600_000
/** The operator presses Ctrl-C after this time, unless the step has a `timeout`. */
const commandTimeoutSeconds = 75

/**
 * @param until the key of a failure after which the run may end
 * @throws Error if a line is not a step
 */
export async function runScript(lines: readonly string[], until?: string): Promise<ScriptOutcome> {
  const steps = parseScript(lines)
  if (!steps.ok) throw new Error(`this line is not a step: ${steps.error}`)
  const run = createRun(steps.value.find((step) => step.kind === 'cluster')?.settings ?? {})
  const failures: ScriptOutcome['failures'][number][] = []
  await run.cluster.start()
  void run.cluster
    .findLivelock()
    .then((keys) => run.operator.report('settling', 'livelock', `the daemons keep writing ${keys.join(' ')}`))
  for (const [line, step] of steps.value.entries()) {
    run.log(`$ ${lines[line]}`)
    await runStep(run, step)
    failures.push(...run.operator.failures.slice(failures.length).map((failure) => ({ ...failure, line })))
    if (failures.some((failure) => failureKey(failure) === until || failure.cause === 'livelock')) break
  }
  const succeeded = run.operator.commands.flatMap(({ name, exit }) => (exit === 0 ? name : []))
  const outcome = { failures, transcript: [...run.transcript], succeeded }
  await run.cluster[Symbol.asyncDispose]()
  return outcome
}

function createRun(settings: Settings) {
  const cluster = createCluster(
    settings,
    onProcessEvent,
    (machine, units) => {
      log(`    ${machine} saves the data of ${units.join(' ')}`)
      checkSaved(operator, machine, units)
      checkSavedTogether(operator, units)
    },
    (machine, directory) => {
      log(`    ${machine} deletes ${directory.place}`)
      checkData.onRemoved(operator, machine, directory)
    },
  )
  const { clock } = cluster
  const commandClock: Clock = { ...clock, sleep: (ms, signal) => clock.sleep(ms && Math.max(ms, pollMsMin), signal) }
  const beganMs = clock.nowMs()
  const computer = { ...createComputer(), machineId: undefined }
  for (const value of ['first', 'second', 'third', 'correct', 'wrong']) computer.files.set(`values/${value}`, value)
  const files = new Map<string, Settings>()
  const folders = new Map<string, Set<string>>()
  const [commands, failures, transcript]: [Command[], Failure[], string[]] = [[], [], []]
  const checkData = createDataCheck()
  const log = (line: string): void =>
    void transcript.push(`${((clock.nowMs() - beganMs) / 1000).toFixed(1).padStart(6)} ${line}`)

  function onProcessEvent(event: ProcessEvent, process: Process): void {
    const { machine, unit, flags, status } = process
    log(`    ${machine} ${unit} v${flags.version ?? 0} ${event}${event === 'end' ? ` (${status ?? 'killed'})` : ''}`)
    checkData.onEvent(operator, event, process)
    if (event === 'start') checkStart(operator, process)
    if (event === 'start') checkOldInstance(operator, process)
    if (event !== 'stop') return
    checkWork(operator, process)
    checkDependentJobs(operator, process)
    // `BackupMode=stop` asks for the pause, and no command does.
    if (!process.isPaused) checkServerStop(operator, process)
    void checkBudget(operator, process)
  }

  async function execute(
    client: Cluster['client'],
    { argv, stdin = '', timeoutSeconds = commandTimeoutSeconds }: Omit<CommandStep, 'kind'>,
  ) {
    const [interruption, ended] = [new AbortController(), new AbortController()]
    void clock.sleep(timeoutSeconds * 1000, ended.signal).then(() => ended.signal.aborted || interruption.abort())
    // A command in the background does not see later edits, which the oracle would not count as submitted.
    return await runFleetctl({ ...computer, files: new Map(computer.files), openFleet: async () => client }, argv, {
      stdin,
      answer: 'y',
      clock: commandClock,
      interruption,
    }).finally(() => ended.abort('ended'))
  }

  async function type(step: Omit<CommandStep, 'kind'>, origin: Command['origin']): Promise<Command> {
    const argv = step.argv.map(resolveMachine)
    const isApply = argv[0] === 'start' && argv.includes('--replace') && argv.at(-1)?.endsWith('/')
    const name = isApply ? 'apply' : argv.slice(0, /^(data|machine|secret)$/.test(argv[0] ?? '') ? 2 : 1).join(' ')
    const command: Command = { name, argv, origin, startMs: clock.nowMs(), files: new Map(files) }
    commands.push(command)
    if (origin !== 'script') log(`  $ fleetctl ${argv.join(' ')}`)
    const isWatched = origin === 'remedy' || name === 'move' || name.startsWith('data ')
    const checkOthers = isWatched ? await watchOtherApplications(operator, argv) : undefined
    const { exit, stdout, stderr } = await execute(cluster.operatorClient, { ...step, argv })
    Object.assign(command, { exit, endMs: clock.nowMs(), output: `${stdout}${stderr}` })
    for (const line of `${stdout}${stderr}`.split('\n')) if (line !== '') log(`  | ${line}`)
    log(`  | ${name} exits with ${exit}`)
    checkBackupCommand(operator, command)
    checkAdvice(operator, argv, stderr)
    await Promise.all([checkOutcome(operator, command), checkVersions(operator, command), checkOthers?.(command)])
    return command
  }

  /** `@db` is the machine on which that unit has last started, and `@db+1` the next one, round the cluster. */
  function resolveMachine(word: string): string {
    if (!word.startsWith('@')) return word
    const [name = '', offset = 0] = word.slice(1).split('+')
    const last = cluster.processes.findLast(({ unit }) => unit.startsWith(name))?.machine ?? 'm1'
    return `m${((Number(last.slice(1)) - 1 + Number(offset)) % cluster.machines.length) + 1}`
  }

  async function wait<Value>(work: Promise<Value>): Promise<Value> {
    let isOver = false
    const ended = work.finally(() => {
      isOver = true
    })
    await cluster.advance(0)
    for (const endMs = clock.nowMs() + waitMsMax; !isOver; await cluster.advance(tickMs))
      if (clock.nowMs() > endMs)
        throw new Error(`a step does not end:\n${transcript.findLast((line) => line.includes('$'))}`)
    return await ended
  }

  const observation: Observation = {
    nowMs: clock.nowMs,
    machines: cluster.machines,
    processes: cluster.processes,
    snapshots: cluster.repository,
    hasQuorum: cluster.hasQuorum,
    detectionMs: 2 * cluster.ttlMs + 8000,
    commands,
    failures,
    foldersOf: (unit) => [...(folders.get(stemOf(unit)) ?? [])],
    query: (argv) => execute(cluster.client, { argv }),
    openConsole: () => openSession({ fleet: cluster.client, clock }),
    report(promise, cause, detail) {
      if (failures.some((each) => (each.promise === promise && each.cause === cause) || each.cause === 'livelock'))
        return
      failures.push({ promise, cause, detail })
      log(`! ${failureKey({ promise, cause })}: ${detail}`)
    },
  }
  const operator: Operator = {
    ...observation,
    wait,
    sleep: (ms) => wait(clock.sleep(ms)),
    type: (argv, origin, stdin = '') => wait(type({ argv, stdin }, origin)),
    inject: (fault, names) =>
      cluster.inject(
        fault,
        cluster.machines.filter(({ name }) => names.map(resolveMachine).includes(name)),
      ),
  }

  function setFile(path: string, content: Settings | undefined): void {
    if (content === undefined) files.delete(path)
    else files.set(path, content)
    if (path.endsWith('.compose'))
      for (const [file, text] of renderComposeProject(path, files)) computer.files.set(file, text)
    else if (content === undefined) computer.files.delete(path)
    else computer.files.set(path, renderUnitFile(path, content))
    if (content === undefined) return
    if (content['File'])
      computer.files.set(path.replace(/[^/]*$/, content['File']), renderLargeFile(content['version']))
    getOrCreate(folders, stemOf(path), () => new Set()).add(path.replace(/[^/]*$/, ''))
  }

  return { cluster, operator, files, transcript, log, type, setFile, resolveMachine }
}

async function findLeader({ machines }: Cluster, operator: Operator) {
  const engine = await operator.wait(queryJson(operator, 'engine'))
  return machines.find(({ id }) => id === engine?.machine)
}

/** A step whose file, unit or machine does not exist does nothing, so that any line can be removed from a script. */
const runStep = (
  { cluster, operator, files, log, type, setFile, resolveMachine }: ReturnType<typeof createRun>,
  step: Step,
): unknown =>
  match(step)
    .with({ kind: 'cluster' }, () => undefined)
    .with({ kind: 'write' }, ({ path, settings }) => setFile(path, settings))
    .with(
      { kind: 'edit' },
      ({ path, settings }) => files.has(path) && setFile(path, { ...files.get(path), ...settings }),
    )
    .with({ kind: 'rm' }, ({ path }) => setFile(path, undefined))
    .with({ kind: 'mv' }, ({ path, to }) => {
      setFile(to, files.get(path))
      setFile(path, undefined)
    })
    .with({ kind: 'fleetctl', isBackground: true }, (command) => void type(command, 'script'))
    .with({ kind: 'fleetctl' }, (command) => operator.wait(type(command, 'script')))
    .with({ kind: 'verify' }, ({ argv }) => verifyPrediction(operator, argv.map(resolveMachine)))
    .with({ kind: 'sleep' }, ({ seconds }) => operator.sleep(seconds * 1000))
    .with({ kind: 'fault' }, ({ fault, machines }) => operator.inject(fault, machines))
    .with({ kind: 'kill' }, ({ unit }) => {
      const process = cluster.processes.find((each) => each.unit.startsWith(unit) && each.endMs === undefined)
      cluster.machines
        .find(({ name }) => name === process?.machine)
        ?.systemd.crash(process?.unit ?? '', { kind: 'killed', signal: 9 })
    })
    .with({ kind: 'empty-disk' }, ({ machine }) => {
      const {
        directories,
        daemon,
        connectedMs = 0,
      } = cluster.machines.find(({ name }) => name === resolveMachine(machine)) ?? {}
      for (const directory of directories?.values() ?? []) {
        // The cluster promises nothing for files that it has had no time to notice.
        const isKnown = connectedMs > (directory.filledMs ?? Infinity) + noticeMs
        if (isKnown && daemon?.systemd.disk.delete(directory.place))
          Object.assign(directory, { emptiedMs: operator.nowMs(), filledMs: undefined, written: '' })
      }
    })
    .with({ kind: 'crash-leader' }, async (crash) => {
      const leader = await findLeader(cluster, operator)
      if (leader !== undefined) cluster.crashAtWrite(leader, crash, () => log(`the fleetd of ${leader.name} crashes`))
    })
    .with({ kind: 'slow-leader' }, async ({ pauseSeconds, seconds }) => {
      const leader = await findLeader(cluster, operator)
      leader?.starvation.begin(pauseSeconds * 1000, seconds * 1000)
    })
    .with({ kind: 'break-restic' }, cluster.breakRestic)
    .with({ kind: 'repair-restic' }, cluster.repairRestic)
    .with({ kind: 'spoil' }, ({ machine, defect }) => cluster.spoil(resolveMachine(machine), defect))
    .with({ kind: 'await' }, async ({ action }) => {
      const isRunning = () =>
        cluster.machines.some(({ daemon }) => [...daemon.backups.tasks].some((task) => task.action === action))
      for (let waitedMs = 0; waitedMs < awaitMsMax && !isRunning(); waitedMs += tickMs) await operator.sleep(tickMs)
    })
    .with({ kind: 'stop-store' }, () => cluster.setStoreStopped(true))
    .with({ kind: 'start-store' }, () => cluster.setStoreStopped(false))
    .with({ kind: 'check' }, () => checkAgreement(operator))
    .with({ kind: 'remedy' }, () => typeRemedies(operator))
    .with({ kind: 'settle' }, () => cluster.endFaults().then(() => checkSettles(operator)))
    .exhaustive()
