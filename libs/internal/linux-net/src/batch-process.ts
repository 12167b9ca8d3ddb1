/**
 * A long-lived `ip -force -batch -` or `bridge -force -batch -`, which avoids one process for each command.
 *
 * A batch prints nothing on success. On failure it prints the error and then `Command failed -:LINE` to its unbuffered
 * stderr. Each run therefore ends with a marker line that always fails: when its number appears, all earlier lines are
 * done.
 */

import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { programMissingError } from './errors.ts'
import {
  isNetnsExecNotFound,
  type ProgramExecOptions,
  spawnError,
  startProgram,
  timeoutError,
  timeoutMsDefault,
} from './run-program.ts'

/** The result of sending one list of commands to `ip -batch` or `bridge -batch`. */
export type IpBatchResult = {
  /** `died`: the program exited during the run, as `ip` does when it cannot change a neighbour. */
  readonly kind: 'done' | 'died'
  /** Error messages, by index of the line that failed. */
  readonly errors: ReadonlyMap<number, string>
  /** The last stderr output of a program that died. It has no line number, so the failing line is unknown. */
  readonly stderrTail: string
}

/** The line that marks the end of a batch. It is not a valid `ip` or `bridge` command, so it always prints an error. */
const marker = 'end-of-batch'

type Run = {
  readonly firstLine: number
  readonly markerLine: number
  readonly errors: Map<number, string>

  readonly resolve: (outcome: IpBatchResult) => void
  readonly reject: (error: unknown) => void
}

/** A long-lived `ip -batch` or `bridge -batch` process. The caller must await each `run` before it starts the next. */
export class IpBatchProcess {
  readonly #words: readonly string[]
  readonly #host: ProgramExecOptions
  #child: ChildProcessWithoutNullStreams | undefined
  #line = 0
  #errorText = ''
  #run: Run | undefined

  /** @param words the program and its options, without the batch options: `['ip', '-N', '-json']` */
  constructor(words: readonly string[], host: ProgramExecOptions) {
    this.#words = words
    this.#host = host
  }

  /**
   * Runs the lines in order.
   *
   * @throws LinuxNetError `linux-net/program-missing`, `linux-net/timeout`
   */
  async run(lines: readonly string[]): Promise<IpBatchResult> {
    const child = this.#start()
    const ended = new AbortController()
    const timeoutMs = (this.#host.timeoutMs ?? timeoutMsDefault) + lines.length
    void this.#host.clock.sleep(timeoutMs, ended.signal).then(() => {
      if (ended.signal.aborted) return
      this.#run?.reject(timeoutError(`${this.#words[0]} -batch`, timeoutMs))
      this.stop()
    })
    try {
      return await new Promise<IpBatchResult>((resolve, reject) => {
        const firstLine = this.#line + 1
        this.#line += lines.length + 1
        this.#run = { firstLine, markerLine: this.#line, errors: new Map(), resolve, reject }
        child.stdin.write(`${[...lines, marker].join('\n')}\n`)
      })
    } finally {
      ended.abort()
    }
  }

  /**
   * Starts the program, if it does not run.
   *
   * @throws LinuxNetError `linux-net/program-missing`
   */
  start(): Promise<void> {
    const child = this.#start()
    if (child.pid !== undefined) return Promise.resolve()
    return new Promise((_, reject) => child.once('error', (error) => reject(spawnError(this.#words, error))))
  }

  /** Starts the batch process ahead of time if it is not running. A failure to start is reported by the next `run`. */
  warm(): void {
    this.#start()
  }

  /**
   * Kills the program, which also clears its cache of interface indexes; the next run restarts it. A run in progress
   * resolves as `died`.
   */
  stop(): void {
    const run = this.#run
    this.#child?.kill('SIGKILL')
    this.#forget()
    run?.resolve({ kind: 'died', errors: run.errors, stderrTail: 'it was stopped' })
  }

  async close(): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    const closed = new Promise<void>((resolve) => child.once('close', () => resolve()))
    this.stop()
    await closed
  }

  #start(): ChildProcessWithoutNullStreams {
    if (this.#child !== undefined) return this.#child
    const child = startProgram([...this.#words, '-force', '-batch', '-'], this.#host)
    this.#child = child
    const isCurrent = (): boolean => this.#child === child
    child.stdout.resume()
    child.stderr.setEncoding('utf8').on('data', (chunk: string) => isCurrent() && this.#onStderr(chunk))
    child.once('error', (error) => {
      if (!isCurrent()) return
      this.#run?.reject(spawnError(this.#words, error))
      this.#forget()
    })
    child.once('close', () => isCurrent() && this.#onDeath())
    return child
  }

  #onStderr(chunk: string): void {
    this.#errorText += chunk
    for (;;) {
      const end = /Command failed -:(\d+)\n/.exec(this.#errorText)
      if (end === null) return
      const text = this.#errorText.slice(0, end.index)
      this.#errorText = this.#errorText.slice(end.index + end[0].length)
      const run = this.#run
      if (run === undefined) continue
      const line = Number(end[1])
      if (line === run.markerLine) {
        this.#run = undefined
        run.resolve({ kind: 'done', errors: run.errors, stderrTail: '' })
      } else run.errors.set(line - run.firstLine, text)
    }
  }

  #onDeath(): void {
    const [run, stderrTail] = [this.#run, this.#errorText.trim()]
    this.#forget()
    if (run === undefined) return
    if (isNetnsExecNotFound(stderrTail)) run.reject(programMissingError(this.#words[0] ?? ''))
    else run.resolve({ kind: 'died', errors: run.errors, stderrTail })
  }

  #forget(): void {
    this.#child = undefined
    this.#run = undefined
    this.#line = 0
    this.#errorText = ''
  }
}
