/**
 * Runs the commands of `fleetctl exec` and `fleetctl run` without systemd. A command gets the user, the environment and
 * the directories of its service, and is a child of the calling process.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { constants } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { assert, createSerialQueue } from '@cluster/prelude'
import { findContainerRunCommands } from '@cluster/unit-file/internal'
import {
  createSessionOutput,
  guardCommand,
  hasEnded,
  type ServiceDefinition,
  type SessionMarks,
  SystemdError,
  sessionMarks,
  signalCommand,
  type TerminalSize,
  type UnitManager,
  type UnitSession,
  type UnitSessionRequest,
} from '@cluster/unit-manager'
import { readBaseEnvironment } from './base-environment.ts'
import { readSpecifiers } from './host-specifiers.ts'
import { dropOomProtection } from './oom-score.ts'
import { supervisorEnvironment } from './process-unit-manager.ts'
import { readUnits } from './read-units.ts'
import { defaultExecSearchPath, findExecutable, prepareProcess } from './service/spawn-command.ts'
import { readSettings } from './settings-file.ts'

type Units = Pick<UnitManager, 'list' | 'changes'>

const refusal = (message: string, hint?: string) => new SystemdError('systemd/refused', message, { hint })
const ignore = (): void => undefined

/** The helpers have the rights of this process, so they get nothing of the unit's environment. */
const helperOptions = { cwd: '/', env: { PATH: defaultExecSearchPath } }

/** Starts a session, as `OpenUnitSession` says. `directory` is that of the supervisor. */
export async function openProcessSession(
  directory: string,
  units: Units,
  request: UnitSessionRequest,
  signal: AbortSignal,
): Promise<UnitSession> {
  const { unit, mode, terminal } = request
  const { activeState = 'inactive', invocationId } = (await units.list()).get(unit) ?? {}
  const isRunning = !hasEnded(activeState)
  if (mode === 'exec' && !isRunning) throw refusal(`${unit} does not run`, 'use "fleetctl run"')
  const { service, prepared } = prepareSession(directory, unit, isRunning)
  const marks = sessionMarks(randomBytes(8).toString('hex'))
  const [program, ...args] = commandLine(request, marks, service.umask, prepared.variables.get('SHELL'))

  const [shell, ...guardArgs] = guardCommand(marks)
  // The guard has its own session, so that it outlives a signal to the process group of this process.
  const guard = spawn(shell, guardArgs, { ...helperOptions, stdio: ['pipe', 'ignore', 'ignore'], detached: true })
  await once(guard, 'spawn')
  const guardEnded = once(guard, 'close')
  const end = (): void => void guard.stdin?.destroy()
  const { child, exited, input, control, streams } = await startCommand(program, args, {
    cwd: prepared.directory,
    env: { ...Object.fromEntries(prepared.variables), ...(terminal && { TERM: terminal.name, SHELL: '/bin/sh' }) },
    uid: prepared.uid,
    gid: prepared.gid,
  }).catch((cause: unknown) => {
    end()
    throw new SystemdError('systemd/refused', `the command cannot be started in ${unit}`, { cause })
  })

  const close = (): void => {
    end()
    void guardEnded.then(() => {
      child.kill('SIGKILL')
      for (const stream of child.stdio) stream?.destroy()
      streams.output.close()
    })
  }
  if (signal.aborted) close()
  else signal.addEventListener('abort', close, { once: true })

  const over = new AbortController()
  let wasStopped = false
  async function endWithUnit(): Promise<void> {
    await untilRunHasEnded(units, unit, invocationId, over.signal)
    wasStopped = !over.signal.aborted
    end()
  }
  async function run(): Promise<number> {
    const code = await exited
    over.abort()
    end()
    await guardEnded
    control.destroy()
    streams.finish()
    if (wasStopped) throw refusal(`the command was stopped with ${unit}`)
    return code
  }
  if (mode === 'exec') void endWithUnit()
  const exitCode = run()
  exitCode.catch(ignore)

  const enqueue = createSerialQueue()
  const pending = new Set<string>()
  return {
    output: streams.output,
    exitCode,
    write: (bytes) => new Promise((resolve) => input.write(bytes, () => resolve())),
    endInput: terminal ? ignore : () => void input.end(),
    resize({ rows, columns }: TerminalSize) {
      if (terminal && control.writable && !control.writableNeedDrain) control.write(`${rows} ${columns}\n`)
    },
    kill(given) {
      // As in the kernel, a signal that is pending is not queued again.
      if (pending.has(given)) return
      pending.add(given)
      void enqueue(async () => {
        pending.delete(given)
        const [sender, ...words] = signalCommand(marks, given.slice('SIG'.length))
        await new Promise((resolve) => execFile(sender, words, helperOptions, resolve))
      })
    },
  }
}

/** Reads the service as the supervisor does, and prepares a process of it. */
function prepareSession(directory: string, unit: string, isRunning: boolean) {
  const settings = readSettings(directory)
  const { definition } =
    readUnits(join(directory, 'units'), [unit], readSpecifiers(settings, directory)).get(unit) ?? {}
  if (definition?.kind !== 'service') throw refusal(`${unit} is not a service that this machine has loaded`)
  const { credentials, passEnvironment, commands } = definition.service
  if (commands.ExecStart.some(({ argv }) => findContainerRunCommands(argv.map(quote).join(' ')).length > 0))
    throw refusal(`${unit} starts a container, and a command in a container needs a machine with systemd`)
  const service: ServiceDefinition = {
    ...definition.service,
    // A running service has its copies. Root must not read their sources again, which the service may have replaced.
    credentials: credentials && isRunning ? { ...credentials, files: [] } : credentials,
    // This process has variables that the supervisor has not, such as the password of the store.
    passEnvironment: passEnvironment.filter((name) => name in supervisorEnvironment()),
  }
  const prepared = prepareProcess(
    { service, baseEnvironment: readBaseEnvironment(settings), ownEnvironment: new Map() },
    [],
  )
  if (prepared.kind === 'failed') throw refusal(`the command cannot be started in ${unit}: ${prepared.message}`)
  return { service, prepared }
}

const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`

/**
 * A shell that marks itself, says so on descriptor 3, and becomes the command. Node.js cannot open a pseudo-terminal, so
 * `script` of util-linux does. A background shell then reads new sizes from descriptor 3.
 */
function commandLine(
  { command, terminal }: UnitSessionRequest,
  { variable, rssLimitKib }: SessionMarks,
  umask: number,
  shell: string | undefined,
): readonly [string, ...string[]] {
  const mark = `umask ${umask.toString(8)}; export ${variable}; ulimit -m ${rssLimitKib} 2>/dev/null`
  const become = 'echo >&3 && exec "$@" 3>&-'
  if (terminal === undefined) return ['/bin/sh', '-c', `${mark}; ${become}`, 'fleetctl', ...command]
  const script = findExecutable('script', [], new Map())
  if (script === undefined)
    throw refusal(
      'no terminal can be opened',
      'install the program "script" of util-linux on that machine, or use --no-tty',
    )
  const resize = 'command -p stty rows "$rows" cols "$columns" </dev/tty'
  const lines = [
    `set -- ${command.map(quote).join(' ')}`,
    shell === undefined ? 'unset SHELL' : `SHELL=${quote(shell)}`,
    `(rows=${terminal.rows} columns=${terminal.columns}; ${resize}`,
    `trap '' INT QUIT TSTP TTOU; while read -r rows columns <&3; do ${resize}; done >/dev/null 2>&1 &)`,
    mark,
    become,
  ]
  return [script, '--quiet', '--return', '--command', lines.join('\n'), '/dev/null']
}

/** Resolves when the command has its marks, so that the guard finds it, or when it has ended before that. */
async function startCommand(program: string, args: readonly string[], options: Parameters<typeof spawn>[2]) {
  const child = spawn(program, args, { ...options, stdio: ['pipe', 'pipe', 'pipe', 'pipe'], detached: true })
  await once(child, 'spawn')
  dropOomProtection(child.pid)
  const exited = exitCodeOf(child)
  const [input, stdout, stderr, control] = child.stdio
  assert(input !== null && stdout !== null && stderr !== null && control instanceof Duplex, 'the child has these pipes')
  for (const emitter of [child, input, control]) emitter.on('error', ignore)
  const streams = createSessionOutput()
  streams.add('stdout', stdout)
  streams.add('stderr', stderr)
  await Promise.race([new Promise((resolve) => control.on('data', resolve)), exited])
  return { child, exited, input, control, streams }
}

const exitCodeOf = (child: ChildProcess): Promise<number> =>
  new Promise((resolve) => {
    child.on('exit', (status, signal) => resolve(signal === null ? Number(status) : 128 + constants.signals[signal]))
  })

/** Resolves when this run of the unit is over, or the signal fires. A supervisor that does not answer ends nothing. */
async function untilRunHasEnded(units: Units, unit: string, invocationId: string | undefined, signal: AbortSignal) {
  const changes = units.changes(signal)
  const isOver = (): Promise<boolean> =>
    units.list().then(
      (states) => {
        const state = states.get(unit)
        return state === undefined || state.invocationId !== invocationId || hasEnded(state.activeState)
      },
      () => false,
    )
  if (await isOver()) return
  for await (const names of changes) if (names.has(unit) && (await isOver())) return
}
