/** One kvd in its own network namespace. This process reaches it through a unix socket, even during a partition. */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Namespace, type RunningProgram, startProgram, until } from '@cluster/lab/overlay'
import { assert } from '@cluster/prelude'

/** The absolute path of a file in the repository. */
export const projectFile = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
export const kvdBuildFolder = projectFile('apps/kvd/dist')
export const memberNumbers = [1, 2, 3] as const
export const addressOf = (number: number): string => `10.79.0.${number}`
export const memberElectionTimeoutMs = 1000

/** An HTTP response with its `X-Etcd-Index`. Status 0 means that no response came. */
export type MemberResponse = { readonly status: number; readonly index: number; readonly body: string }

/** The response body of `GET /status`. */
type Status = {
  readonly member: string
  readonly leader?: string
  readonly appliedIndex: number
  readonly comparedIndex: number
  readonly problems: readonly string[]
}

type StartOptions = {
  readonly build?: string
  readonly directory?: string
  readonly flags?: readonly string[]
}

export class Member {
  readonly name: string
  readonly address: string
  readonly namespace: Namespace
  readonly folder: string
  readonly directory: string
  readonly socket: string
  /** The folder of the kvd build that this member runs. */
  build = kvdBuildFolder
  readonly #agent = new Agent({ keepAlive: true })
  #program: RunningProgram | undefined
  /** The offset in the log from which `logs` searches. */
  #logRead = 0

  constructor(number: number, namespace: Namespace, parent: string) {
    this.name = `n${number}`
    this.address = addressOf(number)
    this.namespace = namespace
    this.folder = join(parent, this.name)
    this.directory = join(this.folder, 'data')
    this.socket = join(this.folder, 'socket')
    mkdirSync(this.folder)
    this.setFaults({})
  }

  get program(): RunningProgram {
    assert(this.#program !== undefined, `${this.name} was started`)
    return this.#program
  }

  /**
   * Starts kvd. With a foreign data directory it does not listen on the unix socket, so the test clients cannot reach
   * it.
   */
  start({ build = this.build, directory = this.directory, flags = [] }: StartOptions = {}): void {
    const [clientUrl, peerUrl] = [`http://${this.address}:2379`, `http://${this.address}:2380`]
    const listen = directory === this.directory ? `${clientUrl},unix://${this.socket}` : clientUrl
    const command = [
      ...[process.execPath, join(build, 'kvd.cjs'), '--name', this.name, '--data-dir', directory],
      ...['--listen-client-urls', listen, '--advertise-client-urls', clientUrl],
      ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
      ...['--initial-cluster', memberNumbers.map((number) => `n${number}=http://${addressOf(number)}:2380`).join()],
      ...['--election-timeout', String(memberElectionTimeoutMs), ...flags],
    ]
    this.#program = startProgram(this.namespace.inside(command), join(this.folder, 'log'), {
      PATH: process.env['PATH'],
      NODE_OPTIONS: `--require ${JSON.stringify(projectFile('tools/chaos/faults.cjs'))}`,
      CHAOS_FAULTS: join(this.folder, 'faults'),
    })
  }

  async kill(): Promise<void> {
    await this.#program?.stop('SIGKILL')
  }

  async restart(options: StartOptions = {}): Promise<void> {
    await this.kill()
    this.start(options)
  }

  /** Sets the injected flush delay and wall clock offset. */
  setFaults({ flushMs = 0, clockMs = 0 }): void {
    const file = join(this.folder, 'faults')
    writeFileSync(`${file}.new`, JSON.stringify({ flushMs, clockMs }))
    renameSync(`${file}.new`, file)
  }

  ask(method: string, path: string, form = '', timeout = 30_000): Promise<MemberResponse> {
    const headers = { 'Content-Type': 'application/x-www-form-urlencoded', 'Content-Length': form.length }
    return new Promise((resolve) => {
      const fail = (): void => resolve({ status: 0, index: 0, body: '' })
      const asked = request(
        { socketPath: this.socket, agent: this.#agent, method, path, headers, timeout },
        (answer) => {
          const chunks: Buffer[] = []
          const head = { status: answer.statusCode ?? 0, index: Number(answer.headers['x-etcd-index']) }
          answer.on('data', (chunk: Buffer) => chunks.push(chunk))
          answer.on('end', () => resolve({ ...head, body: Buffer.concat(chunks).toString() }))
          answer.on('error', fail)
        },
      )
      asked.on('timeout', () => asked.destroy())
      asked.on('error', fail)
      asked.end(form)
    })
  }

  async status(): Promise<Status> {
    return JSON.parse((await this.ask('GET', '/status')).body)
  }

  /** Waits until the member acknowledges a write. */
  async takesWrites(): Promise<void> {
    await until(() => this.ask('PUT', '/v2/keys/probe'), {
      what: `a write at ${this.name}`,
      // The member may have to read a large snapshot first, which is slow on a busy machine.
      timeoutMs: 300_000,
      is: ({ status }) => {
        if (this.program.hasEnded()) throw new Error(`${this.name} has ended:\n${this.program.log().slice(-1000)}`)
        return status === 200
      },
    })
  }

  /** From now on `logs` looks at new lines only. */
  skipLog(): void {
    this.#logRead = this.program.log().length
  }

  /** Waits for a matching line in the member's log, and returns it. */
  async logs(pattern: RegExp): Promise<string> {
    const lines = await until(() => this.program.log().slice(this.#logRead).split('\n'), {
      what: `${pattern} in the log of ${this.name}`,
      is: (all) => all.some((line) => pattern.test(line)),
    })
    return `${this.name}: ${lines.find((line) => pattern.test(line))}`
  }

  /** Waits for a matching problem in the member's status and log, and returns the log line. */
  async reports(pattern: RegExp): Promise<string> {
    await until(() => this.status(), {
      what: `${pattern} in the status of ${this.name}`,
      everyMs: 200,
      is: ({ problems }) => problems.some((problem) => pattern.test(problem)),
    })
    // Searches the whole log, because the problem may have been logged before `skipLog`.
    const line = this.program
      .log()
      .split('\n')
      .findLast((one) => pattern.test(one))
    return line === undefined ? this.logs(pattern) : `${this.name}: ${line}`
  }

  /** Waits until the member logs a matching line and exits with code 1, and returns the line. */
  async failsWith(pattern: RegExp): Promise<string> {
    const line = await this.logs(pattern)
    await until(this.program.hasEnded, { what: `the end of ${this.name}`, is: Boolean })
    assert((await this.program.ended) === 1, `${this.name} ends with code 1`)
    return line
  }
}
