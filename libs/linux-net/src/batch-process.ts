/**
 * A long-lived `ip -force -batch -` or `bridge -force -batch -`, which avoids one process for each command.
 *
 * A batch prints nothing on success. On failure it prints the error and then `Command failed -:LINE` to its unbuffered
 * stderr. Each run therefore ends with a marker line that always fails: when its number appears, all earlier lines are
 * done.
 */
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { programMissing } from './errors.ts'
import { isMissing, type ProgramHost, startProgram, timeoutError, timeoutMsDefault } from './run-program.ts'

/** The result of one run. */
export type BatchOutcome =
  | {
      readonly kind: 'done'
      /** Error messages, by index of the line that failed. */
      readonly errors: ReadonlyMap<number, string>
      /** What was printed, one element per line of output. */
      readonly output: readonly string[]
    }
  /** The program exited during the run, as `ip` does when it cannot change a neighbour. The failing line is unknown. */
  | {
      readonly kind: 'died'
      readonly errors: ReadonlyMap<number, string>
      /** The last stderr output, which had no line number. */
      readonly stderrTail: string
    }

/** Not a valid command of either program, so it always fails. */
const marker = 'end-of-batch'

type Run = {
  readonly firstLine: number
  readonly markerLine: number
  readonly outputsExpected: boolean
  readonly errors: Map<number, string>
  readonly output: string[]
  marked: boolean
  readonly resolve: (outcome: BatchOutcome) => void
  readonly reject: (error: unknown) => void
}

/** One program in batch mode. The caller must wait for each run before it starts the next. */
export class BatchProcess implements AsyncDisposable {
  readonly #words: readonly string[]
  readonly #host: ProgramHost
  #child: ChildProcessWithoutNullStreams | undefined
  #line = 0
  #errorText = ''
  #partialOutput = ''
  #run: Run | undefined

  /** @param words the program and its options, without the batch options: `['ip', '-N', '-json']` */
  constructor(words: readonly string[], host: ProgramHost) {
    this.#words = words
    this.#host = host
  }

  /**
   * Runs the lines in order.
   * @param outputs whether each successful line prints one line; the run then waits for all of that output
   * @throws LinuxNetError `linux-net/program-missing`, `linux-net/timeout`
   */
  async run(lines: readonly string[], { outputs = false } = {}): Promise<BatchOutcome> {
    const child = this.#start()
    const ended = new AbortController()
    const timeoutMs = (this.#host.timeoutMs ?? timeoutMsDefault) + lines.length
    void this.#host.clock.sleep(timeoutMs, ended.signal).then(() => {
      if (ended.signal.aborted) return
      this.#run?.reject(timeoutError(`${this.#words[0]} -batch`, timeoutMs))
      this.stop()
    })
    try {
      return await new Promise<BatchOutcome>((resolve, reject) => {
        this.#run = {
          firstLine: this.#line + 1,
          markerLine: this.#line + lines.length + 1,
          outputsExpected: outputs,
          errors: new Map(),
          output: [],
          marked: false,
          resolve,
          reject,
        }
        this.#line += lines.length + 1
        child.stdin.write(`${lines.join('\n')}${lines.length === 0 ? '' : '\n'}${marker}\n`)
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
    return new Promise((_, reject) => {
      child.once('error', (error) => reject(isMissing(error) ? programMissing(this.#words[0] ?? '', error) : error))
    })
  }

  /** Starts the program, if it does not run; the next run reports what goes wrong. */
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

  async [Symbol.asyncDispose](): Promise<void> {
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
    child.stdin.on('error', () => undefined)
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => isCurrent() && this.#onOutput(chunk))
    child.stderr.setEncoding('utf8').on('data', (chunk: string) => isCurrent() && this.#onStderr(chunk))
    child.once('error', (error) => {
      if (isCurrent()) this.#fail(isMissing(error) ? programMissing(this.#words[0] ?? '', error) : error)
    })
    child.once('close', () => {
      if (isCurrent()) this.#onDeath()
    })
    return child
  }

  #onOutput(chunk: string): void {
    const lines = (this.#partialOutput + chunk).split('\n')
    this.#partialOutput = lines.pop() ?? ''
    this.#run?.output.push(...lines.filter((line) => line !== ''))
    this.#settle()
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
      if (line === run.markerLine) run.marked = true
      else run.errors.set(line - run.firstLine, text)
      this.#settle()
    }
  }

  #settle(): void {
    const run = this.#run
    if (run === undefined || !run.marked) return
    const expected = run.outputsExpected ? run.markerLine - run.firstLine - run.errors.size : 0
    if (run.output.length < expected) return
    this.#run = undefined
    run.resolve({ kind: 'done', errors: run.errors, output: run.output })
  }

  #onDeath(): void {
    const [run, stderrTail] = [this.#run, this.#errorText.trim()]
    this.#forget()
    if (run === undefined) return
    const missing = /^exec of ".*" failed: No such file/m.test(stderrTail)
    if (missing) run.reject(programMissing(this.#words[0] ?? ''))
    else run.resolve({ kind: 'died', errors: run.errors, stderrTail })
  }

  #fail(error: unknown): void {
    const run = this.#run
    this.#forget()
    run?.reject(error)
  }

  #forget(): void {
    this.#child = undefined
    this.#run = undefined
    this.#line = 0
    this.#errorText = ''
    this.#partialOutput = ''
  }
}
