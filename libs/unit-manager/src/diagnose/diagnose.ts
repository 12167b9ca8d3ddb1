/**
 * Explains why a unit failed or did not start. Pure functions from the unit file and systemd's state to a message, the
 * responsible line and a hint. For results and exit statuses see systemd.service(5) and systemd.exec(5).
 */

import { describeError, isClusterError } from '@cluster/prelude'
import { escapePath, evaluateUnit, parseBoolean, type UnitMessage } from '@cluster/unit-file'
import { nameTaken } from '../errors.ts'
import { unitTypeOf } from '../manageable-name.ts'
import { activityOf } from '../states.ts'
import type { UnitExit, UnitRuntime } from '../unit-manager.ts'
import { parseJobProblem } from './job-problem.ts'
import { setupFailures } from './process-setup.ts'
import { signals } from './signals.ts'
import { readUnitLines, type UnitLine, type UnitLines } from './unit-lines.ts'
import type { UnitReason, UnitReasonKind } from './unit-reason.ts'

/**
 * Explains why the unit is not running or has failed. Returns undefined if it is healthy or has a job in progress.
 *
 * @param text the unit file as it was loaded
 */
export function diagnose(unitName: string, text: string, runtime: UnitRuntime): UnitReason | undefined {
  const subject: Subject = { name: unitName, text, lines: readUnitLines(unitName, text), runtime }
  return fileReason(subject) ?? fencingReason(runtime) ?? stateReason(subject)
}

function fencingReason({ atMostOne, job }: UnitRuntime): UnitReason | undefined {
  if (atMostOne?.wasInterrupted !== true || job?.result === 'running') return undefined
  const text = 'AtMostOne=true kept it from running: its machine had lost touch with the cluster'
  return reason('no-permit', text, undefined, 'see why fleetd or the store was away: journalctl -u fleetd')
}

/**
 * Explains an error that a `UnitManager` call threw.
 *
 * @param text the unit file that was being loaded or started
 */
export function diagnoseError(unitName: string, text: string, error: unknown): UnitReason {
  const lines = readUnitLines(unitName, text)
  const message = errorChainText(error)
  const hint = isClusterError(error) ? error.hint : undefined
  const code = isClusterError(error) ? error.code : undefined
  const known = codeKinds.get(code ?? '')
  if (known !== undefined) return reason(known, message, undefined, hint)
  return refusalReason({ name: unitName, text, lines }, message) ?? reason('refused', message, undefined, hint)
}

type Unit = { readonly name: string; readonly text: string; readonly lines: UnitLines }
type Subject = Unit & { readonly runtime: UnitRuntime }

const reason = (kind: UnitReasonKind, text: string, line?: UnitLine, hint?: string): UnitReason => ({
  kind,
  text,
  line: line?.text,
  hint,
})

// Errors thrown by the unit manager

const codeKinds: ReadonlyMap<string, UnitReasonKind> = new Map([
  ['systemd/name-taken', 'name-taken'],
  ['systemd/invalid-name', 'invalid-name'],
  ['systemd/directory', 'directory'],
  ['systemd/unavailable', 'no-answer'],
  ['systemd/timeout', 'no-answer'],
])

/** The messages of an error and its causes, without the hint. */
function errorChainText(error: unknown): string {
  const hint = isClusterError(error) ? error.hint : undefined
  return describeError(error)
    .filter((line) => line !== hint)
    .join(': ')
}

/** Recognizes the messages with which systemd or the process supervisor rejects a job. */
function refusalReason(unit: Unit, message: string): UnitReason | undefined {
  const { name, lines } = unit
  const missing = /Unit (\S+) not found\b/.exec(message)?.[1]
  if (missing !== undefined && missing !== name) return missingDependency(lines, missing)
  if (missing !== undefined) return notFound
  const masked = /Unit (\S+) is masked\b/.exec(message)?.[1]
  if (masked !== undefined) return maskedReason(unit, masked)
  const bad = /Unit (\S+) has a bad unit file setting\b/.exec(message)?.[1]
  if (bad === name) return badSetting(unit, message)
  if (bad !== undefined) {
    const hint = `see what is wrong with ${bad}`
    return reason('dependency', `${bad}, which ${name} requires, cannot be loaded`, lines.mentioning(bad), hint)
  }
  if (/requested by dependency only/.test(message)) {
    const isStop = /\bstop of\b/.test(message)
    const key = isStop ? 'RefuseManualStop' : 'RefuseManualStart'
    return reason(
      isStop ? 'stop-refused' : 'start-refused',
      `the unit forbids to ${isStop ? 'stop' : 'start'} it by itself`,
      lines.find(key),
      `take out ${key}=, or ${isStop ? 'stop' : 'start'} the unit that it belongs to`,
    )
  }
  const cycle = /order(?:ing)? is cyclic(?:: (.*?)\.)?/.exec(message)
  if (cycle !== null) {
    const units = cycle[1] === undefined ? '' : `: ${cycle[1]}`
    return reason('order-cycle', `units wait for each other${units}`, lines.find('After', 'Before'), 'drop one After=')
  }
  if (/carries no install information/.test(message)) {
    const hint = 'give [Install] a WantedBy=, RequiredBy=, Also= or Alias=, or take the section out'
    return reason('bad-setting', 'the [Install] section does not say where the unit belongs', undefined, hint)
  }
  return unsupportedReason(lines, message)
}

/** Recognizes the process supervisor's message for options and unit types that need systemd. */
function unsupportedReason(lines: UnitLines, message: string): UnitReason | undefined {
  const pattern = /(?:^|: )(\S+= in line (\d+)\b.*|units of type \S+ need systemd.*)/
  const [, what, number] = pattern.exec(message) ?? []
  if (what === undefined) return undefined
  const line = lines.at(Number(number))
  const options = [...what.matchAll(/(\S+=) in line \d+(?: \((.*?)\))? is not supported without systemd: ([^;]*)/g)]
  const [first, ...others] = options
  if (first === undefined)
    return reason('unsupported', what, line, 'mend the unit, or run it on a machine with systemd')
  const [, key, value = '', remedy] = first
  if (others.length === 0) return reason('unsupported', `${key}${value} is not supported without systemd`, line, remedy)
  const keys = options.map(([, each]) => each).join(', ')
  const hint = 'take them out, or run the unit on a machine with systemd'
  return reason('unsupported', `${keys} are not supported without systemd`, line, hint)
}

function missingDependency(lines: UnitLines, missing: string): UnitReason {
  const line = lines.mentioning(missing)
  const without = `Wants= in place of ${line?.key ?? 'Requires'}= does without it`
  const hint = `install it there, or load it there (MachineOf= keeps units together); ${without}`
  const text = `${missing}, which it requires, is not on this machine`
  return { ...reason('missing-dependency', text, line, hint), about: missing }
}

// Problems with the unit file

const notFound = reason('not-found', 'its file is not on the machine any more', undefined, 'load the unit again')

function fileReason(subject: Subject): UnitReason | undefined {
  const { name, runtime } = subject
  const { loadState, problem = '', takenBy, hash } = runtime
  if (takenBy !== undefined) {
    const { message, hint } = nameTaken(name, takenBy)
    return reason('name-taken', message, undefined, hint)
  }
  if (hash === undefined) return reason('directory', problem === '' ? 'its file cannot be read' : problem)
  switch (loadState) {
    case 'loaded':
    case 'merged':
      return undefined
    case 'masked':
      return maskedReason(subject, name)
    case 'not-found':
      return notFound
    default:
      return badSetting(subject, problem)
  }
}

const maskedReason = ({ name, lines }: Unit, masked: string): UnitReason =>
  reason(
    'masked',
    masked === name ? 'it is masked on this machine' : `${masked}, which it requires, is masked on this machine`,
    masked === name ? undefined : lines.mentioning(masked),
    `run "systemctl unmask ${masked}" there`,
  )

/** Finds out why systemd rejected the file, by evaluating it with our own implementation of systemd's parser. */
function badSetting({ name, text, lines }: Unit, problem: string): UnitReason {
  const refused = refusalReason({ name: '', text, lines }, problem)
  if (refused?.kind === 'unsupported') return refused
  const { loadState, messages } = evaluateUnit(text, { unitName: name })
  const message = loadState === 'loaded' ? undefined : messages.findLast(({ priority }) => priority === 'error')
  if (message === undefined) return reason('bad-setting', `systemd refuses the unit file: ${problem}`)
  const [remedy, ...keys] = remedies[message.kind] ?? []
  const named = keys.map((key) => lines.find(key)).find((found) => found !== undefined)
  // A setting that is reported as missing may be on a line that systemd ignored as invalid.
  const ignoredLine = message.line === undefined && named === undefined ? messages.findLast(hasLine) : undefined
  const line = message.line === undefined && ignoredLine === undefined ? named : lineOf(ignoredLine ?? message, lines)
  const words = [message, ...(ignoredLine ? [ignoredLine] : [])].map(plainMessageText).join('; ')
  const what = line === undefined ? 'the file' : 'that line'
  const hint = remedy?.(name, lines) ?? `mend ${what}, then load it again`
  return reason('bad-setting', `systemd refuses the unit file: ${words}`, line, hint)
}

const hasLine = ({ line }: UnitMessage): boolean => line !== undefined
const lineOf = ({ line }: UnitMessage, lines: UnitLines): UnitLine | undefined =>
  line === undefined ? undefined : lines.at(line)
const plainMessageText = ({ text }: UnitMessage): string =>
  text
    .replace(/\.? Refusing\.$/, '')
    .replace(/, (?:refusing|ignoring)\b/, '')
    .replace(/\.$/, '')

type Remedy = (name: string, lines: UnitLines) => string

const startCommand: Remedy = () => 'give [Service] an ExecStart= with the path of the program'

/** For each kind of load error: a hint, followed by the keys to point at when the error has no line number. */
const remedies: Readonly<Partial<Record<UnitMessage['kind'], readonly [Remedy, ...string[]]>>> = {
  'no-command': [startCommand, 'ExecStart', 'ExecStop', 'SuccessAction'],
  'no-start-command': [startCommand, 'ExecStart', 'Type'],
  'no-effect': [startCommand, 'ExecStart', 'SuccessAction', 'RemainAfterExit'],
  'several-start-commands': [
    () => 'write an empty ExecStart= before the one that counts, or use Type=oneshot',
    'ExecStart',
    'Type',
  ],
  'oneshot-restarts': [() => 'use Restart=on-failure, or another Type=', 'Restart', 'Type'],
  'oneshot-exit-type': [() => 'take out ExitType=, or use another Type=', 'ExitType', 'Type'],
  'no-bus-name': [() => 'say in BusName= which name it takes on the bus, or use Type=exec', 'Type'],
  'pam-kill-mode': [() => 'use KillMode=control-group, or do without PAMName=', 'KillMode'],
  'no-address': [() => 'say in ListenStream= where it is to listen', 'ListenStream', 'ListenDatagram', 'ListenFIFO'],
  'accepts-datagrams': [() => 'take out Accept=: only streams are accepted one by one', 'Accept'],
  'accepts-nobody': [() => 'raise MaxConnections=', 'MaxConnections'],
  'accepts-for-service': [() => 'take out Service=, or Accept=: one of both can name the service', 'Service'],
  'no-trigger': [
    (name) =>
      unitTypeOf(name) === 'timer'
        ? 'say when it is due, in OnCalendar= or OnActiveSec='
        : 'say what it waits for, in PathExists= or PathChanged=',
  ],
  'other-path': [
    (name, lines) => {
      const path = escapePath((lines.find('Where') ?? lines.find('What'))?.value ?? '')
      return path.ok ? `name the unit ${path.value}.${unitTypeOf(name)}` : 'name the unit after the path in Where='
    },
    'Where',
    'What',
  ],
  'no-source': [() => 'say in What= what is to be mounted', 'What'],
  'automounts-root': [() => 'name another directory in Where=', 'Where'],
  'bad-program': [() => 'write the whole path of the program, beginning with /'],
  'bad-syntax': [() => 'close the quotes'],
  'bad-specifier': [() => 'write %% for a percent sign'],
}

// Problems shown by the unit's state

function stateReason(subject: Subject): UnitReason | undefined {
  const { activeState, subState, job } = subject.runtime
  switch (activityOf(activeState)) {
    case 'running':
      return job?.kind === 'stop' && job.result === 'failed' ? stopFailedReason(subject) : undefined
    case 'starting': {
      const why = subState.startsWith('auto-restart') ? runReason(subject) : undefined
      return why && { ...why, text: `${why.text}; systemd starts it again` }
    }
    case 'failed':
      return runReason(subject) ?? reason('refused', 'it has failed', undefined, journalHint(subject.name))
    case 'ended':
      return job?.result === 'running' ? undefined : endReason(subject)
    default:
      return undefined
  }
}

const journalHint = (name: string): string => `see "journalctl -u ${name}" on the machine`

function stopFailedReason({ name, lines }: Subject): UnitReason {
  if (unitTypeOf(name) !== 'mount') return reason('busy', 'systemd could not stop it', undefined, journalHint(name))
  const where = lines.find('Where')
  const path = where?.value ?? 'the directory'
  const hint = `end what uses it ("fuser -vm ${path}" tells), then stop the unit again`
  return reason('busy', `${path} is in use and cannot be unmounted`, where, hint)
}

/** Explains why a unit is inactive. Returns undefined if that is expected, as after a stop or a finished oneshot. */
function endReason(subject: Subject): UnitReason | undefined {
  const { name, lines, runtime } = subject
  const { job, unmetCondition, result, exit, wasStopped } = runtime
  if (job?.kind === 'stop') return undefined
  if (result === 'exec-condition') {
    const line = lines.command('ExecCondition', exit?.command?.index ?? 0)?.line
    return reason('condition', 'it was skipped: the command of ExecCondition= says that it need not run', line)
  }
  if (unmetCondition !== undefined) return conditionReason(lines, unmetCondition)
  if (job !== undefined && job.result !== 'done') return jobReason(subject, job.result)
  if (job === undefined) return undefined
  if (wasStopped === true) {
    const needed = lines.find('Requires', 'BindsTo', 'Requisite', 'PartOf')
    return reason('stopped', stoppedThere, needed, 'start it again')
  }
  if (unitTypeOf(name) !== 'service' || typeOfService(lines) === 'oneshot') return undefined
  const { program, line } = commandOf(subject, exit)
  const hint = 'if it goes on in the background, tell it to stay in the foreground, or use Type=forking'
  return reason('ended', `${program} ended by itself, with success`, line, hint)
}

const stoppedThere =
  'it was stopped on the machine: by somebody, with a unit that it needs, or by one that conflicts with it'

function conditionReason(lines: UnitLines, condition: string): UnitReason {
  const [key = '', value = ''] = condition.split(/=(.*)/s)
  const line = lines.all(key).find((found) => found.value === value) ?? lines.find(key)
  return key.startsWith('Assert')
    ? reason('assertion', `what it asserts does not hold on this machine: ${condition}`, line)
    : reason('condition', `it was skipped: its condition is not met on this machine: ${condition}`, line)
}

function jobReason({ name, lines, runtime }: Subject, result: string): UnitReason {
  const problem = parseJobProblem(runtime.problem ?? '')
  if (problem?.kind === 'trigger-not-loaded') {
    const hint = `fleetctl load ${problem.unit}; if ${name} has a MachineOf= of its own, add that unit to it`
    const line = lines.find('Unit', 'Service')
    const text = `${problem.unit}, which it is to start, is not on this machine`
    return { ...reason('missing-trigger', text, line, hint), about: problem.unit }
  }
  if (problem?.kind === 'service-active') {
    const hint = `stop ${problem.unit}, then start ${name} again`
    const text = `${problem.unit} runs already, so that its socket cannot be opened`
    return { ...reason('service-runs', text, undefined, hint), about: problem.unit }
  }
  if (result === 'dependency') {
    const line = problem === undefined ? lines.find('Requires', 'BindsTo', 'Requisite') : lines.mentioning(problem.unit)
    if (problem === undefined) return reason('dependency', 'a unit that it requires did not start', line)
    const hint = `see why ${problem.unit} did not start`
    return reason('dependency', `${problem.unit}, which it requires, did not start`, line, hint)
  }
  const [kind, text, hint = journalHint(name)] = jobResults.get(result) ?? ['refused', `systemd says: ${result}`]
  return reason(kind, runtime.problem ?? text, undefined, hint)
}

const jobResults: ReadonlyMap<string, readonly [kind: UnitReasonKind, text: string, hint?: string]> = new Map([
  ['canceled', ['canceled', 'its start was canceled by a stop, or by a unit that conflicts with it', 'start it again']],
  ['timeout', ['start-timeout', 'it waited too long for something that it needs, such as a device']],
  ['unsupported', ['unsupported', 'units of this type do not work on this machine']],
  ['skipped', ['condition', 'it was skipped: a condition is not met on this machine']],
  ['assert', ['assertion', 'what it asserts does not hold on this machine']],
  ['failed', ['refused', 'systemd could not start it']],
])

// Failures of the last invocation

function runReason(subject: Subject): UnitReason | undefined {
  const { name, lines, runtime } = subject
  const { result = '', exit } = runtime
  const { program, line } = commandOf(subject, exit)
  switch (result) {
    case 'exit-code':
    case 'signal':
    case 'core-dump': {
      const why = exit === undefined ? withoutExit(subject) : exitReason(subject, exit)
      return hitStartLimit(subject) ? startLimitReason(why) : why
    }
    case 'timeout':
      return timeoutReason(subject)
    case 'protocol':
      return neverReady(subject, 'ended before')
    case 'watchdog': {
      const hint = 'it must call sd_notify(WATCHDOG=1) in time; look for what holds it up'
      return reason('watchdog', `${program} did not say for too long that it is alive`, lines.find('WatchdogSec'), hint)
    }
    case 'oom-kill': {
      const limit = lines.find('MemoryMax', 'MemoryLimit')
      return limit === undefined
        ? reason(
            'out-of-memory',
            'the machine ran out of memory',
            line,
            'give it a machine with more, or set MemoryMax=',
          )
        : reason('out-of-memory', 'it used more memory than it may', limit, `raise ${limit.key}=`)
    }
    case 'resources':
      return resourcesReason(subject)
    case 'success':
    case 'exec-condition':
    case '':
      return undefined
    default:
      return result.endsWith('limit-hit')
        ? startLimitReason(exit === undefined ? reason('given-up', 'it was started', line) : exitReason(subject, exit))
        : reason('refused', `it has failed: ${result}`, line, journalHint(name))
  }
}

const startLimitReason = ({ text, line, hint = 'mend the cause, then start it again' }: UnitReason): UnitReason => ({
  kind: 'given-up',
  text: `${text}, again and again; systemd has given up`,
  line,
  hint,
})

/** Whether the service hit its start limit: it is `failed` although `Restart=` covers this result. */
function hitStartLimit({ lines, runtime }: Subject): boolean {
  const { activeState, result = '', wasStopped, job } = runtime
  if (activeState !== 'failed' || wasStopped === true || job?.kind === 'stop') return false
  if (lines.find('RestartPreventExitStatus') !== undefined) return false
  const results = restartsAfter.get(lines.find('Restart')?.value ?? 'no')
  return results?.includes(result) === true
}

/** For each value of `Restart=`, the results after which systemd restarts the service. */
const restartsAfter: ReadonlyMap<string, readonly string[]> = new Map([
  ['always', ['exit-code', 'signal', 'core-dump']],
  ['on-failure', ['exit-code', 'signal', 'core-dump']],
  ['on-abnormal', ['signal', 'core-dump']],
  ['on-abort', ['signal', 'core-dump']],
])

/** The command that produced `exit`: its path, its name for messages, and its line in the unit file. */
function commandOf(
  { name, lines }: Subject,
  exit: UnitExit | undefined,
): { readonly path: string | undefined; readonly program: string; readonly line: UnitLine | undefined } {
  const { key, index } = exit?.command ?? { key: 'ExecStart', index: 0 }
  const command = lines.command(key, index)
  const path = command?.path
  const program = path === undefined ? name : key === 'ExecStart' ? path : `${path} (${key}=)`
  return { path, program, line: command?.line }
}

function exitReason(subject: Subject, exit: UnitExit): UnitReason {
  const { lines, runtime } = subject
  const { path = '', program, line } = commandOf(subject, exit)
  if (exit.kind === 'killed') return killReason(lines, exit, program, line)
  const { status } = exit
  if (status === 203) {
    const hint = 'install it there or correct the path; a script needs "chmod +x" and a first line such as #!/bin/sh'
    return reason('missing-program', `${program} is not on this machine, or cannot be executed`, line, hint)
  }
  const failure = setupFailures.get(status)
  const blamed = failure?.keys.map((key) => lines.find(key)).find((found) => found !== undefined)
  if (failure !== undefined && blamed !== undefined) {
    return reason(failure.kind, failure.text(blamed.key, blamed.value), blamed, failure.hint)
  }
  if (runtime.wasStopped === true && exit.command === undefined) {
    const hint = `if that is how it ends when all is well, add SuccessExitStatus=${status}`
    return reason('exited', `${program} exited with status ${status} when it was stopped`, line, hint)
  }
  const meaning = meaningOf(path, status)
  const text = `${program} exited with status ${status}`
  return reason('exited', meaning === undefined ? text : `${text}: ${meaning}`, line)
}

/** The conventional meaning of an exit status of docker, podman, a shell or sysexits.h. */
function meaningOf(path: string, status: number): string | undefined {
  if (/\/(?:docker|podman)$/.test(path)) {
    if (status === 125) return 'the container could not be made; is its name in use, or its image missing?'
    if (status === 126 || status === 127) return 'the command of the container is missing, or cannot be executed'
    if (status === 137) return 'the container was killed, often for want of memory'
  }
  if (status === 126) return 'a command in it cannot be executed'
  if (status === 127) return 'a command in it is not on this machine'
  // sysexits.h
  return new Map([
    [64, 'it was called in a wrong way'],
    [69, 'a service that it needs is away'],
    [77, 'it lacks rights'],
    [78, 'its configuration is wrong'],
  ]).get(status)
}

const signalName = (signal: number): string =>
  Object.entries(signals).find(([, number]) => number === signal)?.[0] ?? `signal ${signal}`

function killReason(
  lines: UnitLines,
  { signal, dumpedCore }: Extract<UnitExit, { kind: 'killed' }>,
  program: string,
  line: UnitLine | undefined,
): UnitReason {
  const { SIGKILL, SIGSYS, SIGXCPU, SIGXFSZ, SIGILL, SIGSEGV, SIGBUS, SIGFPE, SIGABRT, SIGTRAP } = signals
  const text = `${program} was killed by ${signalName(signal)}`
  const limit = new Map([
    [SIGSYS, 'SystemCallFilter'],
    [SIGXCPU, 'LimitCPU'],
    [SIGXFSZ, 'LimitFSIZE'],
  ]).get(signal)
  const limitLine = limit === undefined ? undefined : lines.find(limit)
  if (limitLine !== undefined) {
    return reason('killed', `${text}: it did what ${limit}= does not allow`, limitLine, `allow more in ${limit}=`)
  }
  if (signal === SIGKILL) {
    return reason('killed', text, line, 'if nobody did that by hand, the machine may have run out of memory: see dmesg')
  }
  const isCrash = [SIGILL, SIGSEGV, SIGBUS, SIGFPE, SIGABRT, SIGTRAP].some((fault) => fault === signal)
  if (!isCrash && dumpedCore !== true) return reason('killed', text, line)
  const hint =
    signal === SIGILL
      ? 'it may be built for another processor than that of the machine'
      : 'the fault is in the program; "coredumpctl info" on the machine may tell more'
  return reason('killed', `${program} crashed (${signalName(signal)})`, line, hint)
}

/** Explains a failure without an exit status: systemd ran its own command (mount), or the exit was not observed. */
function withoutExit(subject: Subject): UnitReason {
  const { name, lines } = subject
  if (unitTypeOf(name) !== 'mount') {
    const { program, line } = commandOf(subject, undefined)
    return reason('exited', `${program} ended with a failure`, line, journalHint(name))
  }
  const [what, where] = [lines.find('What'), lines.find('Where')]
  const text = `${what?.value ?? 'it'} could not be mounted on ${where?.value ?? 'its directory'}`
  return reason('exited', text, what, 'check that the device or server is there, and that the machine knows Type=')
}

const typeOfService = (lines: UnitLines): string =>
  lines.find('Type')?.value ??
  (lines.find('BusName') !== undefined ? 'dbus' : lines.find('ExecStart') === undefined ? 'oneshot' : 'simple')

function timeoutReason(subject: Subject): UnitReason {
  const { name, lines, runtime } = subject
  const { job, wasStopped } = runtime
  const { program, line } = commandOf(subject, undefined)
  const runtimeLimit = lines.find('RuntimeMaxSec')
  if (runtimeLimit !== undefined && job?.kind !== 'stop' && job?.result === 'done') {
    return reason('run-timeout', `${program} ran longer than it may`, runtimeLimit, 'raise RuntimeMaxSec=')
  }
  if (job?.kind === 'stop' || (wasStopped === true && job?.result !== 'failed')) {
    const limit = lines.find('TimeoutStopSec', 'TimeoutSec')
    const hint = 'give it more time with TimeoutStopSec=, or let ExecStop= end it'
    return reason('stop-timeout', `${program} did not end in time when it was stopped, and was killed`, limit, hint)
  }
  if (unitTypeOf(name) === 'service') {
    const type = typeOfService(lines)
    if (type === 'notify' || type === 'notify-reload' || type === 'dbus' || type === 'forking') {
      return { ...neverReady(subject, 'ran, but'), kind: 'start-timeout' }
    }
  }
  const limit = lines.find('TimeoutStartSec', 'TimeoutSec') ?? line
  return reason('start-timeout', 'its start took too long', limit, 'give it more time with TimeoutStartSec=')
}

/** Explains a `Type=notify`, `dbus` or `forking` service that never signalled readiness. */
function neverReady(subject: Subject, how: 'ended before' | 'ran, but'): UnitReason {
  const { lines } = subject
  const { program, line } = commandOf(subject, undefined)
  const type = lines.find('Type')
  const ended = how === 'ended before'
  switch (typeOfService(lines)) {
    case 'dbus': {
      const busName = lines.find('BusName')
      const name = busName?.value ?? 'its name'
      const text = ended
        ? `${program} ended before it took the name ${name}`
        : `${program} did not take the name ${name}`
      return reason('never-ready', `${text} on the bus`, busName, 'check BusName=, or use Type=exec')
    }
    case 'forking': {
      const text = ended
        ? 'left no process that systemd can follow'
        : 'stayed in the foreground, which Type=forking does not expect'
      return reason(
        'never-ready',
        `${program} ${text}`,
        type,
        'use Type=exec, and let the program stay in the foreground',
      )
    }
    default: {
      const text = ended ? 'ended before it said that it is ready' : 'did not say in time that it is ready'
      return reason(
        'never-ready',
        `${program} ${text}`,
        type ?? line,
        'it must call sd_notify(READY=1); else use Type=exec',
      )
    }
  }
}

/** Explains a socket that failed because its service could not be started on an incoming connection. */
function socketActivationReason(name: string, lines: UnitLines): UnitReason {
  const stem = name.slice(0, -'.socket'.length)
  const accept = lines.find('Accept')
  if (accept === undefined || parseBoolean(accept.value) !== true) {
    const service = lines.find('Service')
    const text = `somebody connected, and ${service?.value ?? `${stem}.service`} could not be started`
    return reason('missing-trigger', text, service, journalHint(name))
  }
  const hint = `install ${stem}@.service on the machine, as fleet puts no templates there, or take out Accept=`
  return reason('missing-trigger', `somebody connected, and ${stem}@.service is not on this machine`, accept, hint)
}

function resourcesReason({ name, lines, runtime }: Subject): UnitReason {
  switch (unitTypeOf(name)) {
    case 'service': {
      const files = lines.all('EnvironmentFile').filter(({ value }) => !value.startsWith('-'))
      const [first] = files
      if (first === undefined) break
      const names = files.map(({ value }) => value).join(' or ')
      const hint = `put it there, or write EnvironmentFile=-${first.value} to do without it`
      return reason('missing-file', `${names} is not on this machine, or cannot be read`, first, hint)
    }
    case 'socket': {
      if (runtime.job?.kind !== 'stop' && runtime.job?.result === 'done') return socketActivationReason(name, lines)
      const listen = lines.find(
        'ListenStream',
        'ListenDatagram',
        'ListenSequentialPacket',
        'ListenFIFO',
        'ListenNetlink',
      )
      const text = `systemd cannot listen on ${listen?.value ?? 'its address'}`
      return reason('resources', text, listen, 'another program may use that address: see "ss -lptn" on the machine')
    }
    case 'timer':
      return reason('resources', 'it could not start its unit', lines.find('Unit'), journalHint(name))
    default:
  }
  return reason('resources', 'systemd lacked something that it needs to start it', undefined, journalHint(name))
}
