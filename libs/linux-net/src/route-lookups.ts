/** Runs `ip route get` through one long-lived batch process, and caches the results until something changes. */
import { BatchProcess } from './batch-process.ts'
import { LinuxNetError } from './errors.ts'
import { parseRouteGet } from './parse-ip.ts'
import type { ProgramHost } from './run-program.ts'
import type { RouteLookup } from './state/kernel.ts'
import { isAddress } from './state/prefix.ts'

/** The maximum size of the cache. */
const answersMax = 10_000

type Question = {
  readonly address: string
  readonly resolve: (answer: RouteLookup | undefined) => void
  readonly reject: (error: unknown) => void
}

export class RouteLookups implements AsyncDisposable {
  readonly #program: BatchProcess
  readonly #answers = new Map<string, Promise<RouteLookup | undefined>>()
  #waiting: Question[] = []
  #asking: Promise<void> | undefined
  #isStarted = false

  constructor(host: ProgramHost) {
    this.#program = new BatchProcess(['ip', '-N', '-json'], host)
  }

  /** Whether the process may have cached interface indexes. */
  get isStarted(): boolean {
    return this.#isStarted
  }

  /** Whether the cache has any results. */
  get inUse(): boolean {
    return this.#answers.size > 0
  }

  /** Clears the cached results. */
  forget(): void {
    this.#answers.clear()
  }

  /** Also restarts the process, to clear its cache of interface indexes. */
  async forgetDevices(): Promise<void> {
    this.forget()
    await this.#asking
    this.#isStarted = false
    this.#program.stop()
  }

  /**
   * The route to an address; `undefined` if there is none. Lookups in the same tick share one batch.
   * @throws LinuxNetError `linux-net/observation` for an invalid address
   */
  find(address: string): Promise<RouteLookup | undefined> {
    const known = this.#answers.get(address)
    if (known !== undefined) return known
    if (!isAddress(address)) {
      return Promise.reject(
        new LinuxNetError('linux-net/observation', `"${address}" is no address`, { hint: 'write it like 10.78.0.2' }),
      )
    }
    if (this.#answers.size >= answersMax) this.forget()
    const answer = new Promise<RouteLookup | undefined>((resolve, reject) => {
      this.#waiting.push({ address, resolve, reject })
    })
    this.#answers.set(address, answer)
    answer.catch(() => this.#answers.delete(address))
    this.#asking ??= this.#ask()
    return answer
  }

  async #ask(): Promise<void> {
    // Let other lookups of this tick join the batch.
    await Promise.resolve()
    while (this.#waiting.length > 0) {
      const questions = this.#waiting
      this.#waiting = []
      try {
        this.#isStarted = true
        const lines = questions.map(({ address }) => `route get ${address}`)
        const outcome = await this.#program.run(lines, { outputs: true })
        const errors = outcome.errors
        if (outcome.kind === 'died')
          throw new LinuxNetError('linux-net/program-died', `ip route get: ${outcome.stderrTail}`)
        const answers = outcome.output.values()
        for (const [index, { resolve }] of questions.entries()) {
          resolve(errors.has(index) ? undefined : parseRouteGet(answers.next().value ?? ''))
        }
      } catch (error) {
        for (const { reject } of questions) reject(error)
      }
    }
    this.#asking = undefined
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program[Symbol.asyncDispose]()
  }
}
