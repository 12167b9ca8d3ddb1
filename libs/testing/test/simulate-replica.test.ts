import { json } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { gunzip, gzipSync } from 'node:zlib'
import { type ReplicaSimulationError, simulateReplica } from '@cluster/testing/replica'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'

/** Records the numbers that it is given. Its snapshot has two parts. */
class Ledger {
  numbers: number[] = []
  sum = 0
  apply(number: number): number {
    this.numbers.push(number)
    this.sum += number
    return this.sum
  }
  snapshot(): Iterable<Uint8Array> {
    return [Buffer.from(`[${JSON.stringify(this.numbers)},`), Buffer.from(`${this.sum}]`)]
  }
  async restore(parts: AsyncIterable<Uint8Array>): Promise<void> {
    ;[this.numbers, this.sum] = (await json(parts)) as [number[], number]
  }
}

const run = (seed: number, Machine = Ledger, options: object = {}) =>
  simulateReplica({ seed, createMachine: () => new Machine(), nextCommand: ({ number }) => number, ...options })

async function firstFailure(Machine: typeof Ledger, options: object = {}): Promise<ReplicaSimulationError> {
  for (let seed = 1; seed <= 10; seed++) {
    const error = await run(seed, Machine, options).then(
      () => undefined,
      (error: ReplicaSimulationError) => error,
    )
    if (error !== undefined) return error
  }
  throw new Error('ten seeds have found nothing')
}

const seeds = Array.from({ length: sampleSize(50) }, (_, at) => at)

it.each(seeds)('a correct state machine passes, and has each confirmed command once (seed %d)', async (seed) => {
  const { machine, history } = await run(seed, Ledger, { members: [3, 3, 5, 1, 2][seed % 5] })
  const confirmed = history.filter(({ kind }) => kind === 'applied').map(({ command }) => command)
  expect(confirmed.length).toBeGreaterThan(5)
  const applied = new Set(machine.numbers)
  expect(confirmed.filter((number) => !applied.has(number))).toEqual([])
  expect(applied.size).toBe(machine.numbers.length)
})

it('a seed repeats its run, also if restore waits for real work', async () => {
  class Compressed extends Ledger {
    override snapshot() {
      return [gzipSync(Buffer.concat([...super.snapshot()]))]
    }
    override async restore(parts: AsyncIterable<Uint8Array>) {
      for await (const part of parts) [this.numbers, this.sum] = JSON.parse(String(await promisify(gunzip)(part)))
    }
  }
  const [first, again, other] = await Promise.all([
    run(1, Compressed),
    run(1, Compressed),
    run(2, Compressed, { durationMs: 3000 }),
  ])
  expect(again).toEqual(first)
  expect(other.transcript.slice(0, 20)).not.toEqual(first.transcript.slice(0, 20))
  for (const event of ['loses power', 'is paused', 'restores a snapshot'])
    expect(first.transcript.join()).toContain(event)
})

it('without faults, every command is confirmed', async () => {
  const { history } = await run(3, Ledger, { faults: [], durationMs: 10_000 })
  expect(new Set(history.map(({ kind }) => kind))).toEqual(new Set(['applied']))
})

it('finds an apply that is not deterministic', async () => {
  class Unstable extends Ledger {
    override apply = (number: number) => super.apply(number + Math.random())
  }
  expect(await firstFailure(Unstable)).toMatchObject({ seed: 1, hint: expect.stringContaining('only the state') })
})

it('finds state that the snapshot leaves out, with the same message each time', async () => {
  class Forgetful extends Ledger {
    count = 0
    override apply = (number: number) => super.apply(number) + this.count++
  }
  const { message, code, transcript } = await firstFailure(Forgetful)
  expect(message).toMatch(/^seed 1: m\d has another outcome after it restored a snapshot, at entry \d+/)
  expect([code, transcript.length > 0]).toEqual(['testing/simulation-failed', true])
  expect((await firstFailure(Forgetful)).message).toBe(message)
})

it('finds a snapshot that reads the state after its first part', async () => {
  class Lazy extends Ledger {
    override *snapshot() {
      yield Buffer.from(`[${JSON.stringify(this.numbers)},`)
      yield Buffer.from(`${this.sum}]`)
    }
  }
  expect((await firstFailure(Lazy)).message).toContain('after it restored a snapshot')
})

it('finds a command that is not safe to retry', async () => {
  const check = ({ numbers }: Ledger) => expect(new Set(numbers).size).toBe(numbers.length)
  expect((await firstFailure(Ledger, { check, retries: true })).message).toContain('check threw after entry')
})

it.each(['apply', 'restore'])('reports an exception of %s as the cause', async (method) => {
  const cause = new Error('broken')
  class Throwing extends Ledger {}
  Reflect.set(Throwing.prototype, method, () => {
    throw cause
  })
  expect(await firstFailure(Throwing)).toMatchObject({ message: expect.stringContaining(`${method} threw`), cause })
})

it.each([{ members: 0 }, { faults: ['flood'] }, { seed: undefined }, { duration: 5 }])('refuses %j', (options) =>
  expect(run(1, Ledger, options)).rejects.toMatchObject({ code: 'testing/invalid-argument' }),
)

it.each([
  ['false', () => false],
  ['a promise', () => Promise.reject(new Error('too late'))],
])('a check that returns %s fails the run', async (answer, check: () => unknown) => {
  const createMachine = () => ({ apply: (_: number) => 0, snapshot: () => [], restore: async () => undefined })
  const run = simulateReplica({ seed: 1, durationMs: 500, faults: [], createMachine, nextCommand: () => 1, check })
  await expect(run).rejects.toThrow(`check returned ${answer}`)
})
