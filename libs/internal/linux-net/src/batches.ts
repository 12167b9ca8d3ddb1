/** Applies commands in order through the `ip` and `bridge` batch processes, and maps each failure to its command. */

import type { CommandFailure, Link } from '@cluster/net-state'
import { commandDeviceName, iprouteProgramFor, type NetworkCommand, renderIpBatchLine } from '@cluster/net-state'
import { IpBatchProcess } from './batch-process.ts'
import { parseCommandFailure } from './errors.ts'
import type { ProgramExecOptions } from './run-program.ts'

/** Runs commands through one `ip -batch` and one `bridge -batch` process. Only one `apply` may run at a time. */
export class IpBatchRunner {
  readonly #programs: Readonly<Record<'ip' | 'bridge', IpBatchProcess>>
  /** The device names used since `ip -batch` and `bridge -batch` started. Both cache each name's interface index. */
  readonly #named = new Set<string>()
  /** Maps device names that contain `#`, which starts a comment in a batch, to `if` plus the interface index. */
  #numbered: ReadonlyMap<string, string> = new Map()

  constructor(host: ProgramExecOptions) {
    this.#programs = { ip: new IpBatchProcess(['ip'], host), bridge: new IpBatchProcess(['bridge'], host) }
  }

  /** Starts `ip`, which every change needs, without waiting for any output. */
  async start(): Promise<void> {
    await this.#programs.ip.start()
  }

  /** Starts `ip -batch` and `bridge -batch` ahead of the first command. */
  warm(): void {
    this.#programs.ip.warm()
    this.#programs.bridge.warm()
  }

  async close(): Promise<void> {
    await Promise.all([this.#programs.ip.close(), this.#programs.bridge.close()])
  }

  /** Records the current links. `#` starts a comment in a batch, so a device like `a#b` must be named by its index. */
  know(links: readonly Link[]): void {
    this.#numbered = new Map(
      links.flatMap(({ name, index }) => (name.includes('#') && index !== undefined ? [[name, `if${index}`]] : [])),
    )
  }

  #lineOf(command: NetworkCommand): string {
    const line = renderIpBatchLine(command)
    if (!line.includes('#')) return line
    return line.replace(/[^ ]+/g, (word) => this.#numbered.get(word) ?? word)
  }

  /** Whether the running `ip -batch` or `bridge -batch` may have cached this device's interface index. */
  hasNamed(device: string): boolean {
    return this.#named.has(device)
  }

  /** Restarts `ip -batch` and `bridge -batch`, whose cached interface indexes go stale when a device is recreated. */
  forgetDevices(): void {
    this.#named.clear()
    this.#programs.ip.stop()
    this.#programs.bridge.stop()
  }

  /** Runs the commands in order and returns those that failed. Skips a command whose device could not be created. */
  async apply(commands: readonly NetworkCommand[]): Promise<readonly CommandFailure[]> {
    const failures: CommandFailure[] = []
    const lost = new Set<string>()
    for (const runs of stepsOf(commands)) {
      const isLost = (command: NetworkCommand): boolean => lost.has(commandDeviceName(command) ?? '')
      const tried = lost.size === 0 ? runs : runs.map((run) => run.filter((command) => !isLost(command)))
      for (const command of lost.size === 0 ? [] : runs.flat().filter(isLost)) {
        failures.push({ command, reason: 'skipped', text: 'its device could not be made' })
      }
      const failed = (await Promise.all(tried.map((run) => this.#run(run)))).flat()
      failures.push(...failed)
      for (const { command } of failed) if (command.kind === 'add-link') lost.add(command.link.name)
      // Only deleting a device makes the interface index cache of `ip -batch` stale; new names are looked up on use.
      if (runs.some((run) => run.some(({ kind }) => kind === 'delete-link'))) this.forgetDevices()
    }
    return failures
  }

  async #run(commands: readonly NetworkCommand[]): Promise<readonly CommandFailure[]> {
    const failures = await this.#runOnce(commands)
    const again = failures.filter(({ reason }) => reason === 'no-device').map(({ command }) => command)
    if (again.length === 0) return failures
    // The cached index may be stale because another program recreated the device, so restart and retry.
    const [first] = commands
    if (first !== undefined) this.#programs[iprouteProgramFor(first)].stop()
    return [...failures.filter(({ reason }) => reason !== 'no-device'), ...(await this.#runOnce(again))]
  }

  async #runOnce(commands: readonly NetworkCommand[]): Promise<readonly CommandFailure[]> {
    const [first] = commands
    if (first === undefined) return []
    for (const command of commands) this.#noteNames(command)
    const outcome = await this.#programs[iprouteProgramFor(first)].run(commands.map((command) => this.#lineOf(command)))
    if (outcome.kind === 'died') return this.#runOneByOne(commands)
    return [...outcome.errors].flatMap(([index, errorText]) => {
      const command = commands[index]
      return (command && parseCommandFailure(command, errorText)) ?? []
    })
  }

  #noteNames(command: NetworkCommand): void {
    const underlay = command.kind === 'add-link' ? command.link.vxlan?.underlay : undefined
    for (const name of [commandDeviceName(command), underlay]) if (name !== undefined) this.#named.add(name)
  }

  /**
   * Finds the command that made `ip -batch` exit, as it does at a neighbour that it cannot change. All commands run
   * again, each followed by an invalid marker line. The first command whose marker prints no error is the cause.
   * Repeating is safe: only `add-link` is not idempotent, and it runs in a batch of its own.
   */
  async #runOneByOne(commands: readonly NetworkCommand[]): Promise<readonly CommandFailure[]> {
    const failures: CommandFailure[] = []
    let rest = commands
    for (let [first] = rest; first !== undefined; [first] = rest) {
      const lines = rest.flatMap((command) => [this.#lineOf(command), 'done'])
      const outcome = await this.#programs[iprouteProgramFor(first)].run(lines)
      const doneCount = outcome.kind === 'done' ? rest.length : countMarks(outcome.errors, rest.length)
      for (const [at, command] of rest.slice(0, doneCount).entries()) {
        const errorText = outcome.errors.get(2 * at)
        const failure = errorText === undefined ? undefined : parseCommandFailure(command, errorText)
        if (failure !== undefined) failures.push(failure)
      }
      const culprit = rest[doneCount]
      rest = rest.slice(doneCount + 1)
      if (outcome.kind === 'done' || culprit === undefined) break
      const failure = parseCommandFailure(culprit, outcome.stderrTail)
      if (failure === undefined) continue
      failures.push(failure)
      // Fail all remaining commands that would hit the same error, instead of restarting `ip -batch` for each.
      const alike = rest.filter((command) => sharesFate(command, failure))
      failures.push(...alike.map((command) => ({ ...failure, command })))
      rest = rest.filter((command) => !sharesFate(command, failure))
    }
    return failures
  }
}

function sharesFate(command: NetworkCommand, { reason, command: failed }: CommandFailure): boolean {
  if (reason === 'no-permission') return true
  return (
    reason === 'no-device' &&
    !command.kind.startsWith('delete-') &&
    commandDeviceName(command) === commandDeviceName(failed)
  )
}

/** Counts the commands that ran before `ip` died. An invalid marker line follows each; its error proves that it ran. */
function countMarks(errors: ReadonlyMap<number, string>, limit: number): number {
  let count = 0
  while (count < limit && errors.has(2 * count + 1)) count += 1
  return count
}

type Run = readonly NetworkCommand[]

/**
 * Groups batches of commands into steps whose batches may run in parallel. New FDB entries and neighbours are
 * independent, so `bridge` and `ip` add them at the same time; routes need both and come later.
 */
function stepsOf(commands: readonly NetworkCommand[]): readonly (readonly Run[])[] {
  const steps: (readonly Run[])[] = []
  let entries: Run | undefined
  for (const run of runsOf(commands)) {
    if (run[0]?.kind === 'replace-forwarding-entry' && run.at(-1)?.kind === 'replace-forwarding-entry') {
      entries = run
      steps.push([run])
    } else if (entries !== undefined && run[0]?.kind === 'replace-neighbour') {
      const others = run.findIndex(({ kind }) => kind !== 'replace-neighbour')
      const neighbours = others < 0 ? run : run.slice(0, others)
      steps.splice(-1, 1, [entries, neighbours])
      if (others >= 0) steps.push([run.slice(others)])
      entries = undefined
    } else {
      entries = undefined
      steps.push([run])
    }
  }
  return steps
}

/**
 * Groups adjacent commands of the same program (`ip` or `bridge`) into batches. Commands that create or delete devices
 * get a separate batch, because both programs cache interface indexes.
 */
function runsOf(commands: readonly NetworkCommand[]): readonly Run[] {
  const runs: NetworkCommand[][] = []
  let before: NetworkCommand | undefined
  for (const command of commands) {
    const together =
      before !== undefined &&
      iprouteProgramFor(before) === iprouteProgramFor(command) &&
      makesOrDeletesDevice(before) === makesOrDeletesDevice(command)
    if (together) runs.at(-1)?.push(command)
    else runs.push([command])
    before = command
  }
  return runs
}

const makesOrDeletesDevice = ({ kind }: NetworkCommand): boolean => kind === 'add-link' || kind === 'delete-link'
